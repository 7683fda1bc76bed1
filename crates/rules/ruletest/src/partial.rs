//! Expected alerts that name only some of their labels and annotations.

use crate::item::{Content, Item, Pairs};

/// Replaces as many expected alerts as possible by different actual ones that have all their labels and annotations.
pub(crate) fn complete(expected: &mut [Item], actual: &[Item]) {
    let mut partners = vec![None; actual.len()];
    for wanted in 0..expected.len() {
        assign(wanted, expected, actual, &mut partners, &mut vec![false; actual.len()]);
    }
    for (alert, partner) in actual.iter().zip(partners) {
        if let Some(wanted) = partner {
            expected[wanted] = alert.clone();
        }
    }
}

/// Finds an augmenting path: a vague expectation gives up its alert if another one needs it.
fn assign(
    wanted: usize,
    expected: &[Item],
    actual: &[Item],
    partners: &mut [Option<usize>],
    tried: &mut [bool],
) -> bool {
    for at in (0..actual.len()).filter(|at| is_part(&expected[wanted], &actual[*at])) {
        if !std::mem::replace(&mut tried[at], true)
            && partners[at].is_none_or(|other| assign(other, expected, actual, partners, tried))
        {
            partners[at] = Some(wanted);
            return true;
        }
    }
    false
}

fn is_part(part: &Item, whole: &Item) -> bool {
    let within = |part: &Pairs, whole: &Pairs| part.iter().all(|(name, value)| whole.get(name) == Some(value));
    within(&part.labels, &whole.labels)
        && matches!((&part.content, &whole.content), (Content::Annotations(a), Content::Annotations(b)) if within(a, b))
}
