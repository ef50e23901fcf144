# For `promtool test rules`: a passing fault raises no alert, and a lasting one raises the right alert.
rule_files: [../../monitoring/alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'geolru_problem{instance="a", code="refused"}', values: 0 1 0 1x20}
      - {series: 'geolru_problem{instance="a", code="catching_up"}', values: 1x23}
      - {series: 'geolru_problem{instance="a", code="source_behind"}', values: 0 1 0 1x20}
      - {series: 'geolru_problem{instance="a", code="reserve_low"}', values: 0 1 0 1x20}
      - {series: 'geolru_problem{instance="a", code="stands_aside"}', values: 0 0 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1}
      - {series: 'geolru_staleness_seconds{instance="a", region="west"}', values: 0 90 0 120x20}
      - {series: 'geolru_kept_percent{instance="a"}', values: 70 90 70 85x20}
      - {series: 'geolru_loads_total{instance="a"}', values: 0+100x23}
      - {series: 'geolru_loads_failed_total{instance="a"}', values: 0+1x3 53+50x19}
      - {series: 'geolru_verify_mismatches_total{instance="a"}', values: 0x9 1x13}
      - {series: 'geolru_verify_mismatches_total{instance="b"}', values: 3x23}
      - {series: 'geolru_confirmations_skipped_total{instance="a"}', values: 0+1x23}
      - {series: 'geolru_atomic_calls_unanswered_total{instance="a"}', values: 0+1x23}
      - {series: 'geolru_atomic_calls_unanswered_total{instance="b"}', values: 0x16 9x6}
      - {series: 'geolru_server_connections_rejected_total{instance="a"}', values: 0+1x23}
      - {series: 'geolru_server_clients_over_limit_total{instance="b"}', values: 0+1x23}
      - {series: 'geolru_server_loading{instance="a"}', values: 1 0 0 1x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="GeolruProblem"}', value: 1}
          - {labels: '{alertname="GeolruRegionStale"}', value: 1}
          - {labels: '{alertname="GeolruStandsAside"}', value: 1}
          - {labels: '{alertname="GeolruReserveLow"}', value: 1}
          - {labels: '{alertname="GeolruKeptKeysFilling"}', value: 1}
          - {labels: '{alertname="GeolruSourceBehind"}', value: 1}
          - {labels: '{alertname="GeolruLoadsFailing"}', value: 1}
          - {labels: '{alertname="GeolruEntriesDifferFromSource"}', value: 1}
          - {labels: '{alertname="GeolruConfirmationsSkipped"}', value: 1}
          - {labels: '{alertname="GeolruAtomicCallsUnanswered"}', value: 1}
          - {labels: '{alertname="GeolruServerRefusesClients"}', value: 2}
          - {labels: '{alertname="GeolruServerLoading"}', value: 1}
    alert_rule_test:
      - alertname: GeolruRegionStale
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: a, region: west, severity: critical}
            exp_annotations:
              summary: a is 2m 0s behind west
              description: The node may serve values that the other region has changed or erased. Check the link between the regions.
  - interval: 1m
    input_series:
      - {series: 'geolru_server_clients{job="dead", instance="a"}', values: 1 1 stale}
      - {series: 'geolru_server_clients{job="alive", instance="b"}', values: 1 1 stale}
      - {series: 'geolru_server_clients{job="alive", instance="c"}', values: 0x10}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="GeolruServersDown", job="dead"}', value: 1}
