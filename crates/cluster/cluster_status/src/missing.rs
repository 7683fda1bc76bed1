//! What the doctor says about something that has worked, and is missing.

use meta::activity_id;
use proto::health::{Activity, ActivityKind, Check};

/// The failed check, and its text.
pub(crate) fn problem_of(activity: &Activity) -> (Check, String) {
    let Activity { scope, name, idle_seconds, error, .. } = activity;
    let ring = if scope.is_empty() { "the ring without a name".to_owned() } else { format!("ring {scope}") };
    let (check, text) = match activity.kind() {
        ActivityKind::Cluster => (
            Check::ClusterReplaced,
            format!(
                "This cluster is new and has replaced cluster {name}, as when ingesters start with empty disks, so queries lack \
                 all earlier samples. Bring those disks back, or adopt what was shipped with `ringwood ctl recover bucket`"
            ),
        ),
        ActivityKind::Role => (
            Check::RoleMissing,
            format!("No {name} runs any more, so {}. Start a process with --role={name}", effect_of(name)),
        ),
        ActivityKind::Job => {
            (Check::WorkMissing, format!("Job {name} of {ring} delivers no samples any more: {error}"))
        }
        ActivityKind::Tenant => {
            (Check::WorkMissing, format!("Tenant {name} gets no samples from {ring} any more: {error}"))
        }
        ActivityKind::Site => {
            let who = if name.is_empty() {
                "Each sender without the label of sites".to_owned()
            } else {
                format!("Site {name:?}")
            };
            let idle = model::format_duration(i64::try_from(idle_seconds.saturating_mul(1000)).unwrap_or(i64::MAX));
            (Check::PushesStopped, format!("{who} of tenant {scope} has pushed regularly, and nothing for {idle}"))
        }
        ActivityKind::Rules | ActivityKind::Other => {
            (Check::WorkMissing, format!("The rules of {name} are gone: {error}"))
        }
    };
    let intended = if check == Check::RoleMissing { "If none is needed" } else { "If that is intended" };
    (check, format!("{text}. {intended}, run `ringwood ctl forget {}`.", quoted(&activity_id(activity))))
}

/// The text of the problem that no gateway runs, if the gateways are among the missing activities.
pub(crate) fn missing_gateway(missing: &[Activity]) -> Option<String> {
    let gateway = missing.iter().find(|it| it.kind() == ActivityKind::Role && it.name == "gateway")?;
    Some(problem_of(gateway).1)
}

fn effect_of(role: &str) -> &'static str {
    match role {
        "scraper" => "the targets of the ring without a name are not scraped",
        "ruler" => "no rule is evaluated, and no alert is sent",
        "querier" => "no query is answered",
        "receiver" => "all pushes fail",
        "gateway" => "no edge site can deliver",
        "compactor" => "ingesters have to merge the blocks",
        _ => "its work is not done",
    }
}

/// A word for a shell. Senders choose the names of their sites.
fn quoted(word: &str) -> String {
    let is_plain = word.chars().all(|it| it.is_ascii_alphanumeric() || "/-_.:".contains(it));
    if is_plain { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_site_can_not_end_its_quotes() {
        let name = "a'; b".to_owned();
        let (_, text) = problem_of(&Activity {
            kind: ActivityKind::Site.into(),
            scope: "t".to_owned(),
            name,
            ..Activity::default()
        });
        assert!(text.ends_with(r"`ringwood ctl forget 'site/t/a'\''; b'`."), "{text}");
    }
}
