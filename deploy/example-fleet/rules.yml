groups:
  - name: shop
    rules:
      # The result keeps the label `cluster`, so the rule is evaluated by site, and waits for a site that is cut off.
      - alert: OrdersFailing
        expr: rate(shop_failed_orders_total[30s]) / rate(shop_orders_total[30s]) > 0.1
        for: 6s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the orders in {{ $labels.cluster }} fail."
