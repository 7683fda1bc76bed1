//! The rules of `rule_files` that sites may change, that get the labels of sites, and that the sites of other tenants get.

use model::Matcher;
use rules::Group;

use crate::flags::ServerFlags;
use crate::rule_sources::Source;

/// Chooses these rules by the paths of their files.
pub(super) struct DefaultRules {
    site_label: String,
    changeable: Option<Matcher>,
    with_site_labels: Option<Matcher>,
    for_all_tenants: Option<Matcher>,
}

impl DefaultRules {
    pub(super) fn new(flags: &ServerFlags) -> Self {
        Self {
            site_label: flags.rules.site_label.clone(),
            changeable: flags.rules.sites_may_change.clone(),
            with_site_labels: flags.rules.with_site_labels.clone(),
            for_all_tenants: flags.rules.for_all_tenants.clone(),
        }
    }

    /// Those of the configured groups that another tenant with sites gets.
    pub(super) fn of_other_tenant(&self, configured: &[Group]) -> Vec<Group> {
        configured.iter().filter(|group| is_in(self.for_all_tenants.as_ref(), group)).cloned().collect()
    }

    /// Marks the configured rules whose recorded series get the external labels of their site.
    pub(super) fn add_site_labels(&self, configured: &mut [Group]) {
        let groups = configured.iter_mut().filter(|group| is_in(self.with_site_labels.as_ref(), group));
        groups.flat_map(|group| &mut group.rules).for_each(|rule| rule.gets_site_labels = rule.alerting().is_none());
    }

    /// Applies the changes of sites to configured groups. Returns why some are not applied.
    pub(super) fn change<'a>(
        &self,
        configured: &mut [Group],
        sources: impl Iterator<Item = &'a Source>,
    ) -> Vec<String> {
        let mut refusals = Vec::new();
        for source in sources {
            let Source::AlertChanges { site, changes } = source else { continue };
            let groups = configured.iter_mut().filter(|group| is_in(self.changeable.as_ref(), group));
            for rule in groups.flat_map(|group| &mut group.rules).filter(|rule| rule.alerting().is_some()) {
                if let Some(change) = changes.get(&rule.name)
                    && let Err(why) = rule.change_for_site(&self.site_label, site.as_str(), change)
                {
                    refusals.push(format!("ring {site} can't change the alert {}: {why}", rule.name));
                }
            }
        }
        refusals.dedup();
        refusals
    }
}

fn is_in(files: Option<&Matcher>, group: &Group) -> bool {
    files.is_some_and(|files| files.matches(&group.file))
}
