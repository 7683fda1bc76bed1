route: {receiver: none}
receivers: [{name: none}]
inhibit_rules:
- {source_matchers: [alertname="TooHot", service="db"], target_matchers: [alertname="TooCold"], equal: [service]}
