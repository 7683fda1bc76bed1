# The configuration of the Alertmanagers of docker-compose.yml and `make cluster`. Its receivers have no addresses yet, so no
# notification is sent.
route:
  receiver: default
  group_by: [alertname]
  routes:
    - {receiver: watchdog, matchers: [alertname=Watchdog], group_interval: 1m, repeat_interval: 1m}
receivers:
  - name: default
  # For an outside service that raises an alarm when these notifications stop.
  - name: watchdog
