//! An alert from a target that is down to a message in Slack, with a real Alertmanager.

use std::fs;

use processes::free_ports;
use serde_json::{Value, json};

use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{delete, get_json, post, query};
use crate::receiver::Receiver;
use crate::running::{Running, alertmanager_flags};

/// The titles of the messages that Slack got.
fn titles(slack: &Receiver) -> Vec<String> {
    let title = |message: &Value| message["attachments"][0]["title"].as_str().unwrap().to_owned();
    slack.documents().iter().map(title).collect()
}

#[test]
fn slack_hears_once_that_a_target_is_down_and_once_that_it_is_up() {
    let Some(alertmanager) = testkit::tool("alertmanager") else {
        return testkit::skip("alerts in Slack", "there is no Alertmanager: `make real-parts` builds it");
    };
    let slack = Receiver::start();
    let folders = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let own = folders[0].path();
    let [port, alerting, target, absent] = free_ports(4)[..] else { unreachable!("four ports") };
    let config = format!(
        "route: {{receiver: slack, group_by: [alertname], group_wait: 1s, group_interval: 1s, repeat_interval: 1h}}\n\
         receivers:\n- name: slack\n  slack_configs:\n  \
         - {{api_url: 'http://127.0.0.1:{}/hook', channel: '#alerts', send_resolved: true}}\n",
        slack.port
    );
    for folder in &folders[1..] {
        fs::write(folder.path().join("alertmanager.yml"), &config).unwrap();
    }
    let _alertmanager = Running::start(&alertmanager, folders[1].path(), &alertmanager_flags(alerting));

    let config = format!(
        "global: {{scrape_interval: 1s, evaluation_interval: 1s}}\nrule_files: [rules.yml]\n\
         alerting: {{alertmanagers: [{{static_configs: [{{targets: ['127.0.0.1:{alerting}', '127.0.0.1:{absent}']}}]}}]}}\n\
         scrape_configs:\n- {{job_name: shop, static_configs: [{{targets: ['127.0.0.1:{target}']}}]}}\n"
    );
    fs::write(own.join("prometheus.yml"), config).unwrap();
    let rule = "{alert: ShopDown, expr: 'up{job=\"shop\"} == 0', for: 2s}";
    fs::write(own.join("rules.yml"), format!("groups: [{{name: shop, rules: [{rule}]}}]\n")).unwrap();
    let listening = format!("--web.listen-address=127.0.0.1:{port}");
    let flags = [
        "--config.file=prometheus.yml",
        "--storage.path=data",
        // Alertmanager resolves an alert by itself after four times this delay.
        "--rules.alert.resend-delay=2s",
        "--alertmanager.renew-silences",
    ];
    let flags: Vec<String> = flags.map(str::to_owned).into_iter().chain([listening]).collect();
    let _ringwood = Running::ringwood(own, &flags);

    let state = || Some(get_json(port, "/api/v1/alerts")?["data"]["alerts"][0]["state"].as_str()?.to_owned());
    let (early, first_state) = wait_until("the alert is active", TIMEOUT, || Some((titles(&slack), state()?)));
    assert!(first_state == "firing" || early.is_empty(), "a pending alert sends no message: {early:?}");
    wait_until("the alert was pending", TIMEOUT, || {
        query(port, "ALERTS{alertstate='pending'}[1h]")["data"]["result"][0].is_object().then_some(())
    });
    wait_until("a message", TIMEOUT, || (!titles(&slack).is_empty()).then_some(()));
    wait_until("the alert fires", TIMEOUT, || (state()? == "firing").then_some(()));

    let of_alertmanager = || get_json(alerting, "/api/v2/alerts")?.get(0).cloned();
    let sent_first = wait_until("Alertmanager has the alert", TIMEOUT, of_alertmanager);
    wait_until("the absent Alertmanager is reported", TIMEOUT, || {
        let warning = format!("{absent}/api/v2/alerts did not accept alerts");
        get_json(port, "/api/v1/rules")?["warnings"].to_string().contains(&warning).then_some(())
    });
    let in_minutes = |minutes: i64| api::rfc3339(model::Timestamp(stdx::Clock::system().wall_ms() + minutes * 60_000));
    let silence = json!({
        "matchers": [{"name": "alertname", "value": "ShopDown", "isRegex": false}],
        "startsAt": sent_first["startsAt"], "endsAt": in_minutes(4), "createdBy": "me", "comment": "[until resolved]",
    });
    assert_eq!(post(alerting, "/api/v2/silences", &silence).unwrap().0, 200);
    wait_until("the alert is sent again, and silenced", TIMEOUT, || {
        let alert = of_alertmanager()?;
        let is_newer = alert["updatedAt"].as_str()? > sent_first["updatedAt"].as_str()?;
        (is_newer && alert["status"]["state"] == "suppressed").then_some(())
    });
    let silences = wait_until("the silence is renewed", TIMEOUT, || {
        get_json(alerting, "/api/v2/silences").filter(|silences| silences[0]["endsAt"].as_str() > Some(&in_minutes(5)))
    });
    let silence = silences[0]["id"].as_str().unwrap();
    assert_eq!(delete(alerting, &format!("/api/v2/silence/{silence}")).unwrap().0, 200);

    // Any server with metrics can be the target: here, it is another Alertmanager.
    let _target = Running::start(&alertmanager, folders[2].path(), &alertmanager_flags(target));
    wait_until("the second message", TIMEOUT, || (titles(&slack).len() > 1).then_some(()));
    let titles = titles(&slack);
    assert!(titles.len() == 2 && titles[0].starts_with("[FIRING:1] ShopDown"), "{titles:?}");
    assert!(titles[1].starts_with("[RESOLVED] ShopDown"), "{titles:?}");
}
