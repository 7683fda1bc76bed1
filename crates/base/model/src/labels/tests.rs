use proptest::prelude::*;

use super::*;

#[test]
fn pairs_are_sorted_the_last_wins_and_empty_values_are_removed() {
    let labels = Labels::from_pairs([("b", "2"), ("a", "1"), ("c", ""), ("b", "3")]);
    assert_eq!(labels.iter().collect::<Vec<_>>(), [("a", "1"), ("b", "3")]);
    assert_eq!((labels.get("b"), labels.get("c"), labels.value("c")), (Some("3"), None, ""));
    assert_eq!(labels.without(&["a"]).to_string(), r#"{b="3"}"#);
    assert_eq!(labels.only(&["a", "z"]).to_string(), r#"{a="1"}"#);
}

#[test]
fn the_hash_is_that_of_the_real_prometheus() {
    // `labels.FromStrings(…).Hash()` of 3.15.
    assert_eq!(prometheus_hash([("trace", "t")]), 13_967_926_055_089_561_233);
    let long = "x".repeat(300);
    assert_eq!(prometheus_hash([("a", "b"), ("long", &long)]), 8_031_129_678_983_388_780);
}

#[test]
fn sets_are_formatted_like_in_prometheus() {
    for (pairs, text) in [
        (&[][..], "{}"),
        (&[("__name__", "up")], "up"),
        (&[("__name__", "up"), ("job", "a\"b")], r#"up{job="a\"b"}"#),
        (&[("job", "x"), ("a.b", "y")], r#"{"a.b"="y", job="x"}"#),
        (&[("__name__", "my.metric"), ("job", "x")], r#"{"my.metric", job="x"}"#),
    ] {
        assert_eq!(Labels::from_pairs(pairs.iter().copied()).to_string(), text);
    }
}

#[test]
fn a_prefix_sorts_first_and_names_before_values() {
    let sets = [&[][..], &[("a", "1")], &[("a", "1"), ("b", "1")], &[("a", "2")], &[("b", "0")]]
        .map(|pairs| Labels::from_pairs(pairs.iter().copied()));
    assert!(sets.is_sorted());
}

#[test]
fn the_series_hash_never_changes() {
    let labels = Labels::from_pairs([("__name__", "up"), ("instance", "localhost:9090")]);
    assert_eq!(labels.series_hash(), SeriesHash(14_946_683_345_297_323_357));
}

proptest! {
    #[test]
    fn a_set_is_the_map_of_its_pairs(map in prop::collection::btree_map(".{0,40}", ".{1,300}", 0..12)) {
        let labels = Labels::from_pairs(map.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        let pairs: Vec<_> = labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        prop_assert_eq!(&pairs, &map.clone().into_iter().collect::<Vec<_>>());
        prop_assert_eq!(LabelsBuilder::from(&labels).build(), labels.clone());
        prop_assert_eq!(Labels::from_canonical_bytes(labels.canonical_bytes()), Some(labels.clone()));
        let mut dictionary = PairDictionary::new(labels.iter());
        let numbers: Vec<u32> = (0..labels.len() as u32).collect();
        let even: Vec<u32> = numbers.iter().copied().step_by(2).collect();
        prop_assert_eq!(dictionary.labels(&even), labels.iter().step_by(2).collect());
        prop_assert_eq!(dictionary.labels(&numbers), labels.clone());
        for (name, value) in &map {
            prop_assert_eq!(labels.get(name), Some(value.as_str()));
        }
    }

    #[test]
    fn a_builder_is_a_map(
        start in prop::collection::btree_map("[a-e]", "[xy]", 0..5),
        changes in prop::collection::vec(("[a-e]", "[xy]?"), 0..6),
        changes_at_once in prop::collection::vec(("[a-e]", "[xy]?"), 0..6),
        refused in "[a-e]",
    ) {
        let mut map = start.clone();
        let mut builder = LabelsBuilder::from(Labels::from_pairs(start.iter().map(|(n, v)| (n.as_str(), v.as_str()))));
        for (name, value) in &changes {
            builder.set(name, value);
            map.insert(name.clone(), value.clone());
            map.retain(|_, value| !value.is_empty());
        }
        builder.set_all(changes_at_once.clone());
        map.extend(changes_at_once);
        map.retain(|_, value| !value.is_empty());
        builder.retain(|name, _| name != refused);
        map.remove(&refused);
        prop_assert_eq!(builder.is_empty(), map.is_empty());
        prop_assert_eq!(builder.build(), Labels::from_pairs(map.iter().map(|(n, v)| (n.as_str(), v.as_str()))));
        for name in ["a", "b", "c", "d", "e"] {
            prop_assert_eq!(builder.get(name), map.get(name).map(String::as_str));
        }
    }

    #[test]
    fn order_is_that_of_the_pairs(
        a in prop::collection::btree_map("[ab]{1,2}", "[ab]{1,2}", 0..4),
        b in prop::collection::btree_map("[ab]{1,2}", "[ab]{1,2}", 0..4),
    ) {
        let [x, y] = [&a, &b].map(|map| Labels::from_pairs(map.iter().map(|(n, v)| (n.as_str(), v.as_str()))));
        prop_assert_eq!(x.cmp(&y), a.into_iter().collect::<Vec<_>>().cmp(&b.into_iter().collect::<Vec<_>>()));
    }

    #[test]
    fn arbitrary_bytes_are_rejected_or_decoded(bytes in prop::collection::vec(any::<u8>(), 0..64)) {
        if let Some(labels) = Labels::from_canonical_bytes(&bytes) {
            prop_assert_eq!(labels.canonical_bytes(), &bytes[..]);
        }
    }

    #[test]
    fn long_values_round_trip(length in 0usize..100_000) {
        let value = "é".repeat(length / 2);
        let labels = Labels::from_pairs([("a", value.as_str())]);
        prop_assert_eq!(labels.value("a"), value);
    }
}
