//! What `ringwood ctl tenant set` does to the settings.

use std::collections::BTreeSet;

use model::{Matcher, TenantId};

use crate::document::{InvalidSettings, Layer};
use crate::store::Stored;
use crate::values::SelectorKey;

const SELECTOR_LIMITS: &str = "max_global_series_per_selector";

impl Stored {
    /// Sets settings by command, for a tenant or else among the defaults.
    ///
    /// Each setting replaces the former value, except that limits by selector join those in effect. The limit 0 removes its
    /// selector, and an empty mapping removes all.
    ///
    /// # Errors
    /// If there would be too many selectors. Nothing is changed then.
    #[expect(
        clippy::mutable_key_type,
        reason = "selectors are ordered by their texts, not by their regular expressions"
    )]
    pub fn set_by_command(&mut self, tenant: Option<&TenantId>, settings: &Layer) -> Result<(), InvalidSettings> {
        let mut settings = settings.clone();
        let added = settings.only(&[SELECTOR_LIMITS]).settings().max_global_series_per_selector;
        if !added.is_empty() {
            let mut in_effect = Layer::default();
            self.layers(tenant).for_each(|(_, _, layer)| in_effect.extend(&layer.only(&[SELECTOR_LIMITS])));
            let mut limits = in_effect.settings().max_global_series_per_selector;
            let replaced: BTreeSet<_> = added.keys().map(matchers_of).collect();
            limits.retain(|selector, _| !replaced.contains(&matchers_of(selector)));
            limits.extend(added);
            limits.retain(|_, limit| *limit > 0);
            let mut joined = Layer::default();
            joined.set_yaml(SELECTOR_LIMITS, &yaml::to_text(&limits));
            settings.extend(&Layer::parse(&yaml::to_text(&joined))?);
        }
        self.command.edit(tenant, |layer| layer.extend(&settings));
        Ok(())
    }
}

/// Is the same for all spellings of a selector, whatever their quotes, spaces and order.
fn matchers_of(selector: &SelectorKey) -> BTreeSet<String> {
    selector.parsed.0.iter().map(Matcher::to_string).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Document;

    fn set(stored: &mut Stored, limits: &str) -> Result<Vec<String>, InvalidSettings> {
        let tenant = TenantId::new("team").unwrap();
        stored.set_by_command(Some(&tenant), &Layer::parse(&format!("{SELECTOR_LIMITS}: {limits}")).unwrap())?;
        let settings = stored.command.layer(Some(&tenant)).unwrap().settings();
        let limits = settings.max_global_series_per_selector.iter();
        Ok(limits.map(|(selector, limit)| format!("{} {limit}", selector.text)).collect())
    }

    #[test]
    fn a_limit_for_a_further_selector_keeps_those_in_effect() {
        let file = Document::parse(format!("defaults: {{{SELECTOR_LIMITS}: {{a: 1}}}}").as_bytes()).unwrap();
        let mut stored = Stored { file, command: Document::default() };
        assert_eq!(set(&mut stored, r#"{'{b="x: y"}': 2}"#).unwrap(), ["a 1", r#"{b="x: y"} 2"#]);
        assert_eq!(set(&mut stored, "{a: 5, c: 3}").unwrap(), ["a 5", "c 3", r#"{b="x: y"} 2"#]);
        assert_eq!(set(&mut stored, r#"{a: 0, '{b="x: y"}': 0}"#).unwrap(), ["c 3"]);
        assert!(set(&mut stored, "{c: 0}").unwrap().is_empty());
        assert_eq!(set(&mut stored, "{d: 4}").unwrap(), ["d 4"]);
        assert!(set(&mut stored, "{}").unwrap().is_empty());
    }

    #[test]
    fn another_spelling_of_a_selector_replaces_its_limit() {
        let mut stored = Stored { file: Document::default(), command: Document::default() };
        set(&mut stored, r#"{'up{a="1", b="2"}': 3}"#).unwrap();
        assert_eq!(set(&mut stored, r#"{"up{b = '2',a='1'}": 9}"#).unwrap(), ["up{b = '2',a='1'} 9"]);
        assert!(set(&mut stored, r#"{'{__name__="up", a="1", b="2"}': 0}"#).unwrap().is_empty());
    }

    #[test]
    fn commands_do_not_add_up_to_too_many_selectors() {
        let mut stored = Stored { file: Document::default(), command: Document::default() };
        let most = Vec::from_iter((0..1000).map(|number| format!("m{number}: 1"))).join(", ");
        assert_eq!(set(&mut stored, &format!("{{{most}}}")).unwrap().len(), 1000);
        let before = stored.command.clone();
        let error = set(&mut stored, "{further: 1}").unwrap_err().to_string();
        assert!(error.contains("there are more than 1000 selectors"), "{error}");
        assert_eq!(stored.command, before);
    }
}
