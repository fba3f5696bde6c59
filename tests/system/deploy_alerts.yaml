# For `promtool test rules`: each alert of proxy/deploy/alerts.yaml fires for a series that it is about,
# and none fires for a sizegate that has no problem. cluster_alerts.yaml has the cases with several targets.
rule_files: [../../proxy/deploy/alerts.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series: [{series: 'sizegate_upstream_up', values: 0x90}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateBrokerUnreachable"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateBrokerUnreachable"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_upstream_connect_errors_total{reason="refused"}', values: 0+1x90}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateBrokerConnectErrors"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateBrokerConnectErrors"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_malformed_total{protocol="mqtt",side="broker"}', values: 0x85 1x5}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateBrokerMalformed"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateBrokerMalformed"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_messages_denied_total{vhost="shop"}', values: 0x85 1x5}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateMessagesRefused"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateMessagesRefused"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_rule_oversize_total{rule="default",verdict="denied"}', values: 0+90x90}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateRefusedMessagesRepeated"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateRefusedMessagesRepeated"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_rule_oversize_total{rule="default",verdict="would-deny"}', values: 0x85 1x5}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateMessagesWouldBeRefused"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateMessagesWouldBeRefused"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_presettled_rejected_total', values: 0x85 1x5}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegatePresettledRejected"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegatePresettledRejected"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_connections_closed_total{reason="too-many-connections"}', values: 0x87 1x3}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateTooManyConnections"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateTooManyConnections"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_throttled_total{event="delayed"}', values: 0+1x90}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateClientsThrottled"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateClientsThrottled"}', value: 1}]
  - interval: 1m
    input_series: [{series: sizegate_memory_evictions_total, values: 0x87 1x3}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateMemoryShort"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateMemoryShort"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sizegate_memory_pressure{instance="a"}', values: 2x10}
      - {series: 'sizegate_memory_fitting_clients{instance="a"}', values: 3911x10}
      - {series: 'sizegate_memory_fitting_clients{instance="b"}', values: 19890x10}
    alert_rule_test:
      - alertname: SizegateMemoryShort
        eval_time: 10m
        exp_alerts:
          - exp_labels: {instance: a, severity: critical}
            exp_annotations:
              summary: sizegate is close to its memory limit
              description: >-
                New clients are turned away, or stalled connections are closed. 3911 clients fit.
                Raise the memory limit of sizegate's container, as docs/reference/memory.md shows.
  - interval: 1m
    input_series: [{series: 'sizegate_connections_closed_total{reason="panic"}', values: 0x85 1x5}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegatePanicked"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegatePanicked"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_connections_closed_total{reason="handshake-timeout"}', values: 0+90x90}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateHandshakesTimeOut"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateHandshakesTimeOut"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_malformed_total{protocol="mqtt",side="client"}', values: 0+10x90}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateClientsMalformed"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateClientsMalformed"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_upstream_up', values: 1x90}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateMissing"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateMissing"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_draining', values: 1x90}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateDrainHangs"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateDrainHangs"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_certificate_urgent_expiry_timestamp_seconds{role="server"}', values: 518400x90}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateCertificateExpires"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateCertificateExpires"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sizegate_certificate_expiry_timestamp_seconds{role="client-crl"}', values: 9000x90}
      - {series: 'sizegate_certificate_expires_soon_timestamp_seconds{role="client-crl"}', values: 7200x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", role="client-crl"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateCertificateExpires"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_certificate_urgent_expiry_timestamp_seconds{role="server"}', values: 80000x90}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateCertificateExpiresToday"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateCertificateExpiresToday"}', value: 1}]
  # A certificate that lives for 24 hours.
  - interval: 1m
    input_series:
      - {series: 'sizegate_certificate_urgent_expiry_timestamp_seconds{role="server"}', values: 86400x1260}
      - {series: 'sizegate_certificate_expires_soon_timestamp_seconds{role="server"}', values: 69120x1260}
    promql_expr_test:
      - {expr: 'ALERTS{role="server"}', eval_time: 19h, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing", role="server"})', eval_time: 21h, exp_samples: [{labels: '{}', value: 2}]}
  # Beside such a certificate, another has 6 of 90 days left. Neither is renewed.
  - interval: 1m
    input_series:
      - {series: 'sizegate_certificate_expiry_timestamp_seconds{role="server"}', values: 86400x1260}
      - {series: 'sizegate_certificate_expires_soon_timestamp_seconds{role="server"}', values: -86400x1260}
      - {series: 'sizegate_certificate_urgent_expiry_timestamp_seconds{role="server"}', values: 518400x1151 86400x108}
    alert_rule_test:
      - {alertname: SizegateCertificateExpiresToday, eval_time: 19h, exp_alerts: []}
      - alertname: SizegateCertificateExpires
        eval_time: 19h
        exp_alerts:
          - exp_labels: {role: server, severity: warning}
            exp_annotations:
              summary: the certificate or revocation list for server expires soon
              description: >-
                It expires in 5d 5h 0m 0s and has not been renewed. Replace the file; sizegate reloads it without a restart.
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing", role="server"})', eval_time: 20h, exp_samples: [{labels: '{}', value: 2}]}
  - interval: 1m
    input_series: [{series: 'sizegate_certificate_last_reload_successful', values: 1x5 0x85}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateCertificateNotReloaded"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateCertificateNotReloaded"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_limits_last_reload_successful', values: 1x5 0x85}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateLimitsNotReloaded"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateLimitsNotReloaded"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_state_usable', values: 1x5 0x85}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateStateNotSaved"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateStateNotSaved"}', value: 1}]
  - interval: 1m
    input_series: [{series: 'sizegate_log_lines_dropped_total', values: 0x85 1x5}]
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname="SizegateLogLinesDropped"})
        eval_time: 90m
        exp_samples: [{labels: '{alertname="SizegateLogLinesDropped"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sizegate_build_info', values: 1x90}
      - {series: 'sizegate_upstream_up', values: 1x90}
      - {series: 'sizegate_upstream_connect_errors_total{reason="refused"}', values: 3x90}
      - {series: 'sizegate_malformed_total{side="client"}', values: 3x90}
      - {series: 'sizegate_malformed_total{side="broker"}', values: 3x90}
      - {series: 'sizegate_rule_oversize_total{verdict="denied"}', values: 3x90}
      - {series: 'sizegate_rule_oversize_total{verdict="would-deny"}', values: 3x90}
      - {series: 'sizegate_messages_total{verdict="allowed"}', values: 0+5000x90}
      - {series: 'sizegate_connections_closed_total{reason="closed"}', values: 0+5000x90}
      - {series: 'sizegate_draining', values: 0x90}
      - {series: 'sizegate_state_usable', values: 1x85 0x5}
      - {series: 'sizegate_limits_last_reload_successful', values: 0x85 1x5}
      - {series: 'sizegate_certificate_last_reload_successful', values: 0x85 1x5}
      - {series: 'sizegate_certificate_expiry_timestamp_seconds{role="server"}', values: 691200x90}
      - {series: 'sizegate_certificate_expiry_timestamp_seconds{role="client-crl"}', values: 80000x90}
      - {series: 'sizegate_certificate_reloads_total{result="success"}', values: 0+1x90}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 90m, exp_samples: []}
