# The alerts of sizegate for prometheus-operator. Add the labels that your Prometheus selects rules by.
# make-prometheusrule writes this file from alerts.yaml, so make changes there.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: sizegate
spec:
  groups:
    - name: sizegate
      rules:
        # The broker.

        - alert: SizegateBrokerUnreachable
          expr: sizegate_upstream_up == 0
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: sizegate cannot reach its broker
            description: >-
              The last connection attempt failed, and clients are disconnected. The metric
              sizegate_upstream_connect_errors_total shows the reason, and the log line `broker
              unreachable` the error.

        - alert: SizegateBrokerConnectErrors
          expr: sum without (reason) (rate(sizegate_upstream_connect_errors_total[5m])) > 0
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: some connections to the broker fail
            description: >-
              {{ $value | humanize }} connection attempts per second have failed for ten minutes.

        - alert: SizegateBrokerMalformed
          expr: increase(sizegate_malformed_total{side="broker"}[15m]) > 0
          labels:
            severity: warning
          annotations:
            summary: the broker sends malformed {{ $labels.protocol }} data
            description: >-
              The affected connections are closed. The log line `malformed data received` has the
              details. If the data is valid, please report a bug in sizegate.

        # Messages.

        - alert: SizegateLimitApproached
          # The last part has no vhost. It finds the messages that a reload has brought near a limit.
          expr: >-
            sizegate_rule_near_limit_bytes / ignoring (vhost) group_left () (sizegate_rule_limit_bytes > 0) >= 0.8
            or ignoring (vhost) sizegate_rule_largest_bytes / (sizegate_rule_limit_bytes > 0) >= 0.8
          labels:
            severity: warning
          annotations:
            summary: messages are close to the limit of the rule {{ $labels.rule }}
            description: >-
              In the last hour, a message has reached {{ $value | humanizePercentage }} of this limit
              (direction {{ $labels.direction }}). Find its sender with sizegate top, then change it or
              raise the limit. Clients that hold back a larger message themselves cause no further alert.

        - alert: SizegateMessagesRefused
          # increase() misses refusals before a series is first scraped. The first part finds those of a vhost or group that
          # has fewer samples than its process, and so is new. The last part finds those of a new process.
          expr: >-
            sum without (protocol, action) (
              sizegate_messages_denied_total > 0
              and count_over_time(sizegate_messages_denied_total[15m])
              < on (job, instance) group_left min by (job, instance) (count_over_time(process_start_time_seconds[15m]))
              or increase(sizegate_messages_denied_total[15m]) > 0
              or sizegate_messages_denied_total > 0
              and on (job, instance) time() - process_start_time_seconds < 900
            )
          labels:
            severity: info
          annotations:
            summary: messages over their limit are refused in the vhost {{ $labels.vhost }}
            description: >-
              {{ $value | humanize }} messages in 15 minutes (group {{ $labels.group }}, direction {{ $labels.direction }}).
              The log shows user, client, address, size and rule, and the ids of AMQP messages.

        - alert: SizegateRefusedMessagesRepeated
          expr: rate(sizegate_rule_oversize_total{verdict="denied"}[5m]) > 1
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: a client may be resending messages that the rule {{ $labels.rule }} refuses
            description: >-
              {{ $value | humanize }} messages per second have been refused for 15 minutes. Some clients
              treat the refusal as a temporary error and retry at once. Find the client with sizegate top,
              then change it or raise its limit.

        - alert: SizegateMessagesWouldBeRefused
          expr: >-
            increase(sizegate_rule_oversize_total{verdict="would-deny"}[1h]) > 0
            or sizegate_rule_oversize_total{verdict="would-deny"} > 0
            and on (job, instance) time() - process_start_time_seconds < 3600
            or (sizegate_rule_oversize_total{verdict="would-deny"} > 0 unless sizegate_rule_oversize_total offset 1h)
            and on (job, instance) time() - sizegate_limits_last_reload_timestamp_seconds < 3600
          labels:
            severity: info
          annotations:
            summary: without --dry-run, the rule {{ $labels.rule }} would refuse messages
            description: >-
              {{ $value | humanize }} messages in an hour (direction {{ $labels.direction }}).
              The log shows user, client, address and size.

        - alert: SizegatePresettledRejected
          expr: increase(sizegate_presettled_rejected_total[15m]) > 0
          labels:
            severity: warning
          annotations:
            summary: the broker rejects pre-settled messages
            description: >-
              {{ $value | humanize }} messages in 15 minutes. Their senders are not informed, because
              they sent the messages settled. sizegate detects this because of --presettled unsettled.

        # Connections.

        - alert: SizegateTooManyConnections
          expr: >-
            sum without (protocol, side)
            (increase(sizegate_connections_closed_total{reason="too-many-connections"}[5m])) > 0
          labels:
            severity: warning
          annotations:
            summary: clients are rejected because of --max-connections or --connections
            description: >-
              {{ $value | humanize }} connections were closed in five minutes, because there are too
              many clients, or too many that have not finished their handshake. The log shows their
              addresses. If sizegate_memory_evictions_total has risen too, raise the memory limit instead.

        - alert: SizegateClientsThrottled
          expr: increase(sizegate_throttled_total{event=~"delayed|refused|held"}[5m]) > 0
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: clients keep exceeding a rate or a connection limit
            description: >-
              For ten minutes, clients have been {{ $labels.event }} by {{ $labels.rule }}. The log and
              sizegate top show which ones.

        - alert: SizegateMemoryShort
          expr: sizegate_memory_pressure > 1 or increase(sizegate_memory_evictions_total[5m]) > 0
          labels:
            severity: critical
          annotations:
            summary: sizegate is close to its memory limit
            description: >-
              New clients are turned away, or stalled connections are closed.
              {{ with printf "sizegate_memory_fitting_clients{instance=%q}" $labels.instance | query }}{{ . | first | value }}
              clients fit.{{ end }} Raise the memory limit of sizegate's container, as docs/reference/memory.md shows.

        - alert: SizegateDescriptorsShort
          expr: process_open_fds / process_max_fds >= 0.8 and on (job, instance) sizegate_build_info
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: sizegate is close to its limit of open files
            description: >-
              {{ $value | humanizePercentage }} of the descriptors are in use. Each client needs two, and
              further clients cannot connect once they are used up. Raise the hard limit of open files.

        - alert: SizegatePanicked
          expr: >-
            sum without (side)
            (increase(sizegate_connections_closed_total{reason="panic"}[15m])) > 0
          labels:
            severity: warning
          annotations:
            summary: sizegate had an internal error
            description: >-
              {{ $value | humanize }} connections with protocol {{ $labels.protocol }} were closed in
              15 minutes. Other connections are not affected. Please report the log line `connection
              panicked`.

        - alert: SizegateHandshakesTimeOut
          expr: >-
            sum without (protocol, side)
            (rate(sizegate_connections_closed_total{reason="handshake-timeout"}[5m])) > 1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: clients connect but do not finish their handshake
            description: >-
              {{ $value | humanize }} connections per second are closed after --handshake-timeout.
              Possible causes are load balancer probes, clients that expect TLS, and attacks.

        - alert: SizegateClientsMalformed
          expr: >-
            sum without (protocol) (rate(sizegate_malformed_total{side="client"}[5m])) > 0.1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: clients send malformed data
            description: >-
              {{ $value | humanize }} connections per second are closed for this reason. The log shows
              the addresses and the errors.

        # sizegate.

        - alert: SizegateMissing
          expr: absent(sizegate_build_info)
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: Prometheus scrapes no sizegate
            description: >-
              sizegate is not running, or Prometheus cannot reach its admin port. In a container, the
              port needs --admin 0.0.0.0:9090.

        - alert: SizegateDown
          # A target is a sizegate if its job has that name, as with podmonitor.yaml, or if it has served sizegate's
          # metrics in the last day. A pod keeps its name, but not its address, and may have a second endpoint.
          expr: >-
            up{job=~"(.*/)?sizegate"} == 0
            or up{pod=""} == 0 and on (job, instance) last_over_time(sizegate_build_info[1d])
            or up{pod!=""} == 0 and on (job, namespace, pod, endpoint) last_over_time(sizegate_build_info[1d])
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: Prometheus cannot scrape one sizegate
            description: >-
              This sizegate has not answered for five minutes. If it is not running, no client reaches its broker.

        - alert: SizegateLimitsDiffer
          # The nodes of one broker agree in the labels after `by`. The workload is a pod's name without its number
          # or its hashes, which have no vowels. If two brokers agree in all these labels, give their targets a label
          # `broker`.
          expr: >-
            count by (job, cluster, namespace, service, broker, workload) (
              count by (job, cluster, namespace, service, broker, workload, digest, dry_run) (
                label_replace(sizegate_limits_info, "workload", "$1", "pod", "(.+?)-([0-9]+|([^aeiou-]{6,10}-)?[^aeiou-]{5})")
              )
            ) > 1
          # Longer than a rollout takes.
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: the nodes of one broker have different limits
            description: >-
              There are {{ $value }} versions, so a message may pass one node and be refused by another.
              The metric sizegate_limits_info shows which node has which digest, and which is in a dry run.

        - alert: SizegateLimitsGone
          # A sizegate that has only observed so far is no cause for an alert.
          expr: >-
            max by (job, instance) (sizegate_rule_limit_bytes) == 0
            and on (job, instance) max_over_time((
              max by (job, instance) (sizegate_rule_limit_bytes) > 0
              and on (job, instance) sizegate_limits_info{dry_run="false"}
            )[1d:1m])
          for: 2m
          labels:
            severity: warning
          annotations:
            summary: sizegate no longer has any size limit
            description: >-
              It has enforced a limit within the last day, and now forwards messages of any size. Check whether its
              limits file has been emptied. If that is intended, this alert ends after a day.

        - alert: SizegateDrainHangs
          # Longer than --drain-timeout and --linger together. Raise it if you have raised these for long jobs.
          expr: sizegate_draining == 1
          for: 2m
          labels:
            severity: warning
          annotations:
            summary: sizegate is still shutting down
            description: >-
              The shutdown takes longer than --drain-timeout and --linger allow.

        - alert: SizegateCertificateExpires
          # Many revocation lists are valid for only a day. Both alerts wait for the last fifth of a certificate's life.
          expr: >-
            (sizegate_certificate_urgent_expiry_timestamp_seconds - time() < 7 * 86400
            unless sizegate_certificate_expires_soon_timestamp_seconds > time())
            or sizegate_certificate_expiry_timestamp_seconds{role="client-crl"} - time() < 4 * 3600
          for: 1h
          labels:
            severity: warning
          annotations:
            summary: the certificate or revocation list for {{ $labels.role }} expires soon
            description: >-
              It expires in {{ $value | humanizeDuration }} and has not been renewed. Replace the
              file; sizegate reloads it without a restart.

        - alert: SizegateCertificateExpiresToday
          expr: >-
            sizegate_certificate_urgent_expiry_timestamp_seconds - time() < 86400
            unless sizegate_certificate_expires_soon_timestamp_seconds > time()
          labels:
            severity: critical
          annotations:
            summary: the certificate for {{ $labels.role }} expires in less than a day
            description: >-
              It expires in {{ $value | humanizeDuration }}. After that, connections fail.

        - alert: SizegateCertificateNotReloaded
          expr: sizegate_certificate_last_reload_successful == 0
          labels:
            severity: warning
          annotations:
            summary: sizegate cannot use a new certificate and keeps the old one
            description: >-
              The log line `certificates not reloaded` shows the error. The certificate and the key
              may not match. With these files, the next start fails.

        - alert: SizegateLimitsNotReloaded
          expr: sizegate_limits_last_reload_successful == 0
          labels:
            severity: warning
          annotations:
            summary: sizegate can't use the new limits file and keeps the old limits
            description: >-
              The log line "limits not reloaded" names each faulty line of the file. With this file,
              the next start fails, and the broker of a new pod does not start either.

        - alert: SizegateStateNotSaved
          expr: sizegate_state_usable == 0
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: sizegate cannot load or save the observed sizes
            description: >-
              The log line "state not saved" shows the error. Clients are not affected, but
              `sizegate suggest` and `sizegate plan` may miss the messages from before a restart.

        - alert: SizegateLogLinesDropped
          expr: increase(sizegate_log_lines_dropped_total[15m]) > 0
          labels:
            severity: info
          annotations:
            summary: the log is incomplete
            description: >-
              {{ $value | humanize }} lines were dropped in 15 minutes, because standard error is read
              too slowly or clients cause too many lines. Traffic is not affected.
