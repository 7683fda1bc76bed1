# For docker-compose.yml and `make cluster`. The Helm chart has this alert in rules/kubernetes/alert-monitoring.yml.
groups:
  - name: watchdog
    rules:
      - alert: Watchdog
        expr: vector(1)
        labels: {severity: none}
        annotations:
          summary: "This alert always fires. A receiver that stops getting it knows that no alert arrives."
          runbook: docs/kubernetes-runbooks/monitoring.md#watchdog
          runbook_url: "{{ $externalURL }}/docs/kubernetes-runbooks/monitoring.md#watchdog"
