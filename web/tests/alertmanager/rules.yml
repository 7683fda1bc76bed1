# The value of a condition identifies its alert, both on the page and in Alertmanager.
groups:
- name: climate
  rules:
  - alert: TooHot
    expr: max without (job, instance, rule) (condition{rule="TooHot"})
    annotations: {id: '{{ $value }}'}
  - alert: TooCold
    expr: max without (job, instance, rule) (condition{rule="TooCold"})
    annotations: {id: '{{ $value }}'}
  - alert: Brief
    expr: max without (job, instance, rule) (condition{rule="Brief"})
    labels: {severity: warning}
    annotations: {id: '{{ $value }}'}
  - alert: Brief
    expr: max without (job, instance, rule) (condition{rule="Never"})
    labels: {severity: critical}
