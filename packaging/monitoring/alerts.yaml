# Alert rules for Prometheus. docs/monitoring.md says how to install them.
# Scrape all nodes of a cluster in one job, whose name begins with "regent". Use one job for each cluster.
#
# The severity of an alert is the level that "regent notify" gives the same trouble.
# One cause fires one alert. For example, a lost quorum stops all apps, but only RegentNoQuorum fires.
# Several rules ask only the nodes with a quorum, because a node that is cut off sees too little.
# If a target has its own label app or node, Prometheus renames that of regent to exported_app or exported_node. The rules undo that.
groups:
  - name: regent
    rules:
      - alert: RegentUnreachable
        expr: max by (job) (up{job=~"regent.*"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Prometheus reaches no node of {{ $labels.job }}
          description: "All nodes are down, or Prometheus is cut off from them. On a node, run: regent status"

      - alert: RegentStoreStalls
        expr: max by (job) (regent_store_stall_seconds) > 5
        labels: {severity: warning}
        annotations:
          summary: "The store of {{ $labels.job }} has not answered for {{ $value | humanizeDuration }}: apps run on, but nothing can move"
          description: "Check the disks of the voters, or of the NATS servers. To see how long the apps can run on, run: regent status"

      - alert: RegentNoQuorum
        expr: max by (job) (regent_quorum) == 0 unless max by (job) (regent_store_stall_seconds) > 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no quorum, so all distributed apps stop"
          description: "Start the voters that are down. To see which, run: regent status"

      - alert: RegentAppDown
        expr: min by (job, app) (label_replace(regent_app_down_seconds, "app", "$1", "exported_app", "(.+)") and on (job, instance) regent_quorum == 1) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.app }} should run, but has been down for {{ $value | humanizeDuration }}"
          description: "Run: regent why {{ $labels.app }}"

      - alert: RegentTwoOwners
        expr: max by (job, app) (label_replace(increase(regent_double_owner_total[1h]), "app", "$1", "exported_app", "(.+)")) > 0
        labels: {severity: critical}
        annotations:
          summary: A node has seen two owners of {{ $labels.app }}
          description: "Somebody may have changed the records by hand. Run: regent verify"

      - alert: RegentAppCrashes
        expr: |
          max by (job, app) (label_replace(regent_app_restarts, "app", "$1", "exported_app", "(.+)")) >= 2
          and on (job, app) label_replace(regent_app_wanted, "app", "$1", "exported_app", "(.+)") == 1
          unless on (job, app) label_replace(min_over_time(regent_app_down_seconds[1m]) > 0 or regent_local_app_down, "app", "$1", "exported_app", "(.+)")
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.app }} runs, but it has crashed {{ $value }} times in a row"
          description: "Run: regent logs {{ $labels.app }} --tail 50"

      - alert: RegentAppEnded
        expr: |
          min by (job, app) (label_replace(regent_app_ended, "app", "$1", "exported_app", "(.+)") and on (job, instance) regent_quorum == 1) == 1
          unless on (job, app) label_replace(regent_app_wanted, "app", "$1", "exported_app", "(.+)") == 1
        for: 1m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.app }} has ended by itself, and stays stopped"
          description: "Run: regent start {{ $labels.app }}. If its work is done, run: regent stop {{ $labels.app }}"

      - alert: RegentLocalAppDown
        expr: max by (job, app, node) (label_replace(label_replace(regent_local_app_down, "app", "$1", "exported_app", "(.+)"), "node", "$1", "exported_node", "(.+)"))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.app }} should also run on {{ $labels.node }}, but does not"
          description: "Run: regent why {{ $labels.app }}"

      - alert: RegentNodeDown
        expr: max by (job, node) (label_replace(regent_node_down, "node", "$1", "exported_node", "(.+)") and on (job, instance) regent_quorum == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is down"
          description: "Start regent there. To see what the loss of another node would do, run: regent status"

      # The reasons that are left out have another alert, or an operator wants them.
      - alert: RegentStandbyUnable
        expr: |
          max by (job, app, node, reason) (
            label_replace(label_replace(regent_standby_unable{reason!~"absent|syncing|drained|not_permitted|hidden"}, "app", "$1", "exported_app", "(.+)"), "node", "$1", "exported_node", "(.+)")
            and on (job, instance) regent_quorum == 1
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} can't take over {{ $labels.app }} now ({{ $labels.reason }})"
          description: "Run: regent why {{ $labels.app }}"

      # RegentTroubleNotice fires for files that only differ.
      - alert: RegentOldFile
        expr: |
          max by (job, node, kind) (label_replace(regent_old_file, "node", "$1", "exported_node", "(.+)"))
          and on (job, node) label_replace(regent_trouble{kind="files_wrong"}, "node", "$1", "exported_node", "(.+)")
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The configuration files of {{ $labels.node }} need attention ({{ $labels.kind }})
          description: "Run: regent apply --dry-run"

      - alert: RegentCloseToLimit
        expr: |
          max by (job, instance, limit) (
            regent_limit_used_ratio
            or label_replace(process_open_fds / process_max_fds and regent_session, "limit", "open_files", "", "")
          ) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its limit: {{ $labels.limit }}"
          description: "lease: use faster disks or a longer lease. specification: split the cluster. open_files: raise LimitNOFILE."

      # RegentStandbyUnable fires for a standby that fails the check.
      - alert: RegentOwnerNotEligible
        expr: max by (job, app, node) (label_replace(label_replace(regent_owner_not_eligible, "app", "$1", "exported_app", "(.+)"), "node", "$1", "exported_node", "(.+)"))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} fails the check eligible of {{ $labels.app }}, and can't hand the app over"
          description: "Run: regent why {{ $labels.app }}"

      # The metric is 0 during each new run, so three failures in ten minutes count too.
      - alert: RegentSingletonFailed
        expr: |
          min by (job, app) (
            label_replace(regent_singleton_failed + (changes(regent_singleton_failed[10m]) >= bool 5), "app", "$1", "exported_app", "(.+)")
            and on (job, instance) regent_quorum == 1
          ) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.app }} has failed under regent run"
          description: "Run: regent why {{ $labels.app }}. If you no longer need it, run: regent forget {{ $labels.app }}"

      # It fires for at least five minutes, because the next run may succeed before the next scrape.
      - alert: RegentJobFailed
        expr: |
          max by (job, app, outcome) (
            label_replace(regent_job_failed == 1 or abs(time() - (regent_job_last_failure_timestamp_seconds > 0)) < 300, "app", "$1", "exported_app", "(.+)")
            and on (job, instance) regent_quorum == 1
          )
          and on (job, app) label_replace(regent_app_wanted, "app", "$1", "exported_app", "(.+)") == 1
        labels: {severity: warning}
        annotations:
          summary: "A run of {{ $labels.app }} has not succeeded ({{ $labels.outcome }})"
          description: "Run: regent why {{ $labels.app }}"

      # RegentAppDown fires for a job that no node runs.
      - alert: RegentJobOverdue
        expr: |
          max by (job, app) (label_replace(regent_job_overdue, "app", "$1", "exported_app", "(.+)") and on (job, instance) regent_quorum == 1) == 1
          unless on (job, app) label_replace(regent_app_down_seconds > 0 and on (job, instance) regent_quorum == 1, "app", "$1", "exported_app", "(.+)")
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A run of {{ $labels.app }} is overdue"
          description: "Run: regent why {{ $labels.app }}"

      # One alert for each level of troubles. The kinds that are left out have an alert above, or an operator wants them.
      # If a trouble has no app or no node, its alert keeps the target's own label of that name.
      - alert: RegentTroubleDown
        expr: |
          max by (job, kind, app, node) (
            label_replace(label_replace(
              regent_trouble{level="down", kind!~"app_down|app_changing|interrupted|lease_ends|singleton_failed|required"},
            "app", "$1", "exported_app", "(.+)"), "node", "$1", "exported_node", "(.+)")
            and on (job, instance) regent_quorum == 1
          )
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "An app does not serve its clients: {{ $labels.kind }} {{ $labels.app }} {{ $labels.node }}"
          description: "Run: regent status --check"

      - alert: RegentTroubleDegraded
        expr: |
          max by (job, kind, app, node) (
            label_replace(label_replace(
              regent_trouble{level="degraded", kind!~"no_quorum|voters_down|node_down|drained|files_wrong|crashing|owner_not_eligible|local_app_down|job_failed|job_overdue|standby_unable"},
            "app", "$1", "exported_app", "(.+)"), "node", "$1", "exported_node", "(.+)")
            and on (job, instance) regent_quorum == 1
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster needs attention: {{ $labels.kind }} {{ $labels.app }} {{ $labels.node }}"
          description: "Run: regent status --check"

      - alert: RegentTroubleNotice
        expr: |
          max by (job, kind, app, node) (
            label_replace(label_replace(
              regent_trouble{level="notice", kind!~"ended"},
            "app", "$1", "exported_app", "(.+)"), "node", "$1", "exported_node", "(.+)")
            and on (job, instance) regent_quorum == 1
          )
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "A notice has lasted for an hour: {{ $labels.kind }} {{ $labels.app }} {{ $labels.node }}"
          description: "Run: regent status --check"
