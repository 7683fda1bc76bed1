//! Claims and service accounts that a release uses now, and would not use after the upgrade.

use std::collections::BTreeMap;

use super::Options;
use super::release::{Release, Workload, items, text};

/// Objects that would be left behind together.
struct Loss {
    /// The objects, as `--leave-behind` takes them.
    objects: Vec<String>,
    /// The values that keep them.
    values: String,
}

/// A reason for each loss that `--leave-behind` does not allow.
pub(super) fn check(release: &Release, options: &Options) -> Vec<String> {
    reasons(&release.workloads, &release.bound_claims, options)
}

fn reasons(workloads: &[Workload], bound_claims: &[String], options: &Options) -> Vec<String> {
    let losses = workloads.iter().flat_map(|workload| {
        [
            claims_of_pods(workload, bound_claims, options),
            claim_of_grafana(workload, bound_claims, options),
            account(workload, options),
        ]
    });
    // Several workloads share an account.
    let mut values_by_objects = BTreeMap::new();
    for Loss { mut objects, values } in losses.flatten() {
        objects.retain(|object| !options.leave_behind.contains(object));
        if !objects.is_empty() {
            values_by_objects.insert(objects.join(", "), values);
        }
    }
    let reasons = values_by_objects.into_iter().map(|(objects, values)| {
        format!(
            "The release would leave {objects} behind.\n  To prevent that, set {values}.\n  \
             To accept it, set upgradeJob.leaveBehind: [{objects}]."
        )
    });
    reasons.collect()
}

/// The claims of a StatefulSet that would vanish, or lose its claim template.
fn claims_of_pods(workload: &Workload, bound_claims: &[String], options: &Options) -> Option<Loss> {
    let volume = workload.object["spec"]["volumeClaimTemplates"][0]["metadata"]["name"].as_str()?;
    let other_end = ["pv-scraper", "alertmgr"].into_iter().find(|end| workload.name().ends_with(&format!("-{end}")));
    let set = other_end.unwrap_or(workload.component());
    let prefix = workload.name().strip_suffix(&format!("-{set}"))?;
    let has_template =
        |set: &str| options.claims.iter().any(|(name, spec)| name == set && !spec["resources"].is_null());
    let is_copied = set == "store" && options.bucket_url.is_some();
    let values = match set {
        _ if prefix != options.prefix => format!("fullnameOverride: {prefix}"),
        _ if has_template(set) || is_copied => return None,
        "alertmanager" if has_template("alertmgr") => "alertmanager.allowLongName: true".to_owned(),
        "alertmgr" if has_template("alertmanager") => "alertmanager.allowLongName: false".to_owned(),
        "alertmanager" | "alertmgr" => {
            "alertmanager.enabled: true and alertmanager.alertmanagerSpec.storage".to_owned()
        }
        "pv-scraper" => "mode: cluster and scraper.buffer.persistentVolume: true".to_owned(),
        "scraper" => "mode: edge".to_owned(),
        _ => "mode: cluster".to_owned(),
    };
    let start = format!("{volume}-{}-", workload.name());
    let is_own = |claim: &&String| claim.strip_prefix(&start).is_some_and(|ordinal| ordinal.parse::<u32>().is_ok());
    Some(Loss { objects: bound_claims.iter().filter(is_own).map(|claim| format!("pvc/{claim}")).collect(), values })
}

/// The claim of Grafana's database, if Grafana would use another claim, another folder on it, or none. Helm deletes the chart's own claim then.
fn claim_of_grafana(workload: &Workload, bound_claims: &[String], options: &Options) -> Option<Loss> {
    if workload.component() != "grafana" {
        return None;
    }
    let pod = workload.pod_spec();
    let container = items(&pod["containers"]).find(|container| container["name"] == "grafana")?;
    let mount = items(&container["volumeMounts"]).find(|mount| mount["mountPath"] == "/var/lib/grafana")?;
    let volume = items(&pod["volumes"]).find(|volume| volume["name"] == mount["name"])?;
    let claim = volume["persistentVolumeClaim"]["claimName"].as_str()?;
    let sub_path = text(&mount["subPath"]);
    let is_kept = options.grafana_claim.as_deref() == Some(claim)
        && options.grafana_sub_path.as_deref().unwrap_or_default() == sub_path;
    if is_kept || !bound_claims.iter().any(|bound| bound == claim) {
        return None;
    }
    let existing = if claim == workload.name() { "" } else { claim };
    let persistence = format!("{{enabled: true, existingClaim: {existing:?}, subPath: {sub_path:?}}}");
    Some(Loss {
        objects: vec![format!("pvc/{claim}")],
        values: format!("grafana: {{enabled: true, persistence: {persistence}}}"),
    })
}

/// The service account of a process, if it would get another one. A bucket may trust the account by its name.
fn account(workload: &Workload, options: &Options) -> Option<Loss> {
    let (_, wanted) = options.accounts.iter().find(|(component, _)| component == workload.component())?;
    let present = workload.pod_spec()["serviceAccountName"].as_str().filter(|present| present != wanted)?;
    // Scrapers have an account of their own if the chart creates the accounts.
    let values = match present.strip_suffix("-scraper").filter(|_| workload.component() == "scraper") {
        Some(prefix) if prefix != options.prefix => format!("fullnameOverride: {prefix}"),
        Some(_) => "serviceAccount.create: true and a serviceAccount.name".to_owned(),
        None if workload.component() == "scraper" => format!("serviceAccount: {{create: false, name: {present}}}"),
        None => format!("serviceAccount.name: {present}"),
    };
    Some(Loss { objects: vec![format!("serviceaccount/{present}")], values })
}

#[cfg(test)]
mod tests {
    use clap::{Args, Command, FromArgMatches};
    use serde_json::{Value, json};

    use super::*;

    fn workload(name: &str, component: &str, pod: &Value, volume: Option<&str>) -> Workload {
        let spec = json!({
            "selector": {"matchLabels": {"app.kubernetes.io/component": component}},
            "template": {"spec": pod},
            "volumeClaimTemplates": Vec::from_iter(volume.map(|name| json!({"metadata": {"name": name}}))),
        });
        Workload { kind: "statefulset", object: json!({"metadata": {"name": name}, "spec": spec}) }
    }

    /// The reasons against an upgrade with these flags.
    fn refusal(workloads: &[Workload], flags: &str) -> String {
        let arguments = ["upgrade", "--namespace=ops", "--label=a=b"].into_iter().chain(flags.split(' '));
        let matches = Options::augment_args(Command::new("upgrade")).try_get_matches_from(arguments).unwrap();
        let claims = [
            "data-r-store-0",
            "data-r-store-old",
            "buffer-r-pv-scraper-0",
            "buffer-r-pv-scraper-1",
            "r-grafana",
            "data-long-alertmanager-0",
            "data-long-alertmgr-0",
        ];
        reasons(workloads, &claims.map(str::to_owned), &Options::from_arg_matches(&matches).unwrap()).join("\n")
    }

    #[test]
    fn the_claims_of_a_stateful_set_need_its_name_and_its_template() {
        let store = [workload("r-store", "store", &json!({}), Some("data"))];
        assert_eq!(refusal(&store, r#"--prefix=r --claim=store={"resources":{}}"#), "");
        assert_eq!(refusal(&store, "--prefix=r --bucket.url=s3://a"), "");
        let renamed = refusal(&store, "--prefix=other --bucket.url=s3://a");
        assert!(renamed.contains("leave pvc/data-r-store-0 behind") && renamed.contains("fullnameOverride: r."));

        let scrapers = [workload("r-pv-scraper", "scraper", &json!({}), Some("buffer"))];
        let one_allowed = refusal(&scrapers, "--prefix=r --leave-behind=pvc/buffer-r-pv-scraper-0");
        assert!(one_allowed.contains("[pvc/buffer-r-pv-scraper-1]") && one_allowed.contains("persistentVolume: true"));
        let pending = [workload("r-alertmanager", "alertmanager", &json!({}), Some("data"))];
        assert_eq!(refusal(&pending, "--prefix=r --claim=alertmanager={}"), "");
    }

    #[test]
    fn alertmanager_needs_the_end_of_its_name() {
        for (present, other, is_long) in [("alertmanager", "alertmgr", true), ("alertmgr", "alertmanager", false)] {
            let set = [workload(&format!("long-{present}"), "alertmanager", &json!({}), Some("data"))];
            let with_claims = |end| refusal(&set, &format!(r#"--prefix=long --claim={end}={{"resources":{{}}}}"#));
            assert_eq!(with_claims(present), "");
            assert!(with_claims(other).contains(&format!("alertmanager.allowLongName: {is_long}.")), "{present}");
        }
    }

    #[test]
    fn grafana_needs_its_claim_and_its_folder() {
        let pod = json!({
            "containers": [{"name": "grafana", "volumeMounts": [{"name": "data", "mountPath": "/var/lib/grafana"}]}],
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "r-grafana"}}],
        });
        let grafana = [workload("r-grafana", "grafana", &pod, None)];
        for flags in ["--prefix=r --grafana-claim=r-grafana", "--prefix=r --leave-behind=pvc/r-grafana"] {
            assert_eq!(refusal(&grafana, flags), "");
        }
        for flags in ["", " --grafana-claim=other", " --grafana-claim=r-grafana --grafana-sub-path=db"] {
            let refusal = refusal(&grafana, &format!("--prefix=r{flags}"));
            assert!(refusal.contains(r#"existingClaim: "", subPath: """#), "{flags}: {refusal}");
        }
    }

    #[test]
    fn an_account_is_named_once() {
        let pod = json!({"serviceAccountName": "r"});
        let workloads = [workload("r-ingester", "ingester", &pod, None), workload("r", "querier", &pod, None)];
        assert_eq!(refusal(&workloads, "--prefix=r --account=ingester=r --account=querier=r"), "");
        let changed = refusal(&workloads, "--prefix=r --account=ingester=new --account=querier=new");
        assert_eq!(changed.matches("set serviceAccount.name: r.").count(), 1, "{changed}");
    }
}
