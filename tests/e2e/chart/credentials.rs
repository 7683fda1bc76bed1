//! Who gets which token, key and password, and what a client without them may do.

use serde_json::{Value, json};

use crate::accepted::check;
use crate::release::{Release, items, with};

/// Whether a role that is bound to a service account has a rule for Secrets.
fn reads_secrets(release: &Release, account: &Value) -> bool {
    let bindings = release.objects.iter().filter(|object| items(&object["subjects"]).any(|it| it["name"] == *account));
    let mut rules = bindings.flat_map(|binding| {
        let role = &binding["roleRef"];
        let is_role = |object: &&Value| object["kind"] == role["kind"] && object["metadata"]["name"] == role["name"];
        items(&release.objects.iter().find(is_role).unwrap()["rules"])
    });
    rules.any(|rule| items(&rule["resources"]).any(|resource| resource == "secrets"))
}

#[test]
fn the_token_that_targets_get_reads_no_secrets() {
    let edge = "{mode: edge, clusterName: a, edge: {gateway: 'centre:9095'}}";
    for values in ["", "serviceAccount: {create: false, name: shared}", edge] {
        let Some(release) = Release::new(values) else { return };
        assert!(!reads_secrets(&release, &release.pod("-scraper")["serviceAccountName"]), "{values}");
        assert_eq!(release.variable("-scraper", "RINGWOOD_KUBERNETES_SECRETS_TOKEN_FILE"), "/etc/secret-reader/token");
        let token = &release.object("Secret", "-secret-reader")["metadata"];
        assert_eq!(release.volume_at("-scraper", "/etc/secret-reader")["secret"]["secretName"], token["name"]);
        assert!(reads_secrets(&release, &token["annotations"]["kubernetes.io/service-account.name"]), "{values}");
    }
    assert!(!Release::new("scraper: {readSecrets: false}").unwrap().manifest.contains("secret-reader"));
}

#[test]
fn passwords_are_generated_with_every_provider_of_certificates() {
    for provider in ["ringwood", "cert-manager", "none"] {
        let Some(release) = Release::new(&format!("tls: {{provider: {provider}}}")) else { return };
        check(&release);
        let flags = &release.container("-certificates")["args"];
        assert_eq!(items(flags).any(|flag| flag == "ingester"), provider == "ringwood");
        for (pod, variable, flag) in [
            ("-store", "ROOT_SECRET_KEY", "--store-key"),
            ("-grafana", "GF_SECURITY_ADMIN_PASSWORD", "--grafana-password"),
        ] {
            let secret = &with(&release.container(pod)["env"], "name", variable)["valueFrom"]["secretKeyRef"]["name"];
            let allowed = &release.object("Role", "-certificates")["rules"][1]["resourceNames"];
            assert!(
                items(allowed).any(|name| name == secret) && items(flags).any(|it| it == flag),
                "{provider}: {pod}"
            );
        }
        assert!(release.notes.contains("get secret r-ringwood-grafana-admin"), "{}", release.notes);
    }
}

/// The API server refuses a variable that has gained a source and kept its value.
#[test]
fn variables_that_had_a_published_password_replace_it_with_an_empty_value() {
    let Some(release) = Release::new("") else { return };
    let sidecar = with(&release.pod("-grafana")["containers"], "name", "watch-datasources");
    for (container, variable) in [
        (release.container("-store"), "ROOT_ACCESS_KEY"),
        (release.container("-store"), "ROOT_SECRET_KEY"),
        (release.container("-ingester"), "AWS_SECRET_ACCESS_KEY"),
        (sidecar, "REQ_PASSWORD"),
    ] {
        assert_eq!(with(&container["env"], "name", variable)["value"], "", "{variable}");
    }
}

#[test]
fn a_given_password_of_grafana_takes_precedence() {
    for grafana in [
        "adminPassword: a",
        "admin: {existingSecret: a}",
        "env: {GF_SECURITY_ADMIN_PASSWORD__FILE: /a}",
        "grafana.ini: {security: {admin_password: a}}",
    ] {
        let Some(release) = Release::new(&format!("grafana: {{{grafana}}}")) else { return };
        assert!(!release.manifest.contains("grafana-admin") && !release.notes.contains("grafana-admin"), "{grafana}");
    }
    let release = Release::new("grafana: {envFromSecret: own}").unwrap();
    let container = release.container("-grafana");
    let sources = ["r-ringwood-grafana-admin", "own"].map(|name| json!({"secretRef": {"name": name}}));
    assert_eq!(container["envFrom"], json!(sources));
    assert!(!container["env"].to_string().contains("ADMIN_PASSWORD"));
}

#[test]
fn clients_without_credentials_change_nothing_unless_values_allow_it() {
    let Some(closed) = Release::new("") else { return };
    let values = "
tls: {provider: none}
gateway: {enabled: true}
querier: {enableSilences: true, enableLifecycle: true, enableLogLevels: true, enableEndingQueries: true}";
    let open = Release::new(values).unwrap();
    let routes = ["SILENCES", "LIFECYCLE", "LOG_LEVELS", "ENDING_QUERIES"];
    let routes = routes.map(|route| ("", format!("RINGWOOD_WEB_ENABLE_{route}")));
    let ports = ["-ingester", "-gateway"].map(|pod| (pod, "RINGWOOD_CLUSTER_INSECURE_FULL_ACCESS".to_owned()));
    for (pod, variable) in routes.into_iter().chain(ports) {
        assert!(!closed.manifest.contains(&variable), "{variable}");
        assert_eq!(open.variable(pod, &variable), "true", "{variable}");
    }
    let introducing = Release::new("ingester: {extraArgs: [--cluster.tls=optional]}").unwrap();
    assert_eq!(introducing.variable("-ingester", "RINGWOOD_CLUSTER_INSECURE_FULL_ACCESS"), "true");
}
