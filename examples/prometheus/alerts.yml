# Alert rules for the /metrics of phub's nodes. List this file under rule_files in prometheus.yml. PhubNodeDown
# assumes that the scrape job is called phub. Adapt the thresholds of error rate and latency to your service.
groups:
  - name: phub
    rules:
      - alert: PhubNodeDown
        expr: up{job="phub"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer: the node is down, or its Lua code is blocked."

      - alert: PhubNodeWithoutHub
        expr: phub_hubs == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} runs no hub."

      # phub_hub_problems is the list that `phub status` prints, so these two rules also cover future kinds.
      - alert: PhubCriticalProblem
        expr: phub_hub_problems{severity="critical"} > 0
        for: 1m
        annotations:
          summary: "Hub {{ $labels.hub }} on {{ $labels.instance }}: {{ $labels.kind }}. `phub status` says what to do."

      - alert: PhubProblem
        expr: >
          phub_hub_problems{severity="warning",
            kind!~"single_copies|waiting_children|hanging|late_archive|stuck_callback|growing_mailbox"} > 0
        for: 5m
        annotations:
          summary: "Hub {{ $labels.hub }} on {{ $labels.instance }}: {{ $labels.kind }}. `phub status` says what to do."

      # These two fire for an hour. increase() would miss a loss that precedes the first scrape of a node.
      - alert: PhubStatesLost
        expr: phub_hub_lost_states_total > 0 unless phub_hub_lost_states_total == phub_hub_lost_states_total offset 1h
        labels: { severity: critical }
        annotations:
          summary: "Children of hub {{ $labels.hub }} may have lost acknowledged writes. The log of {{ $labels.instance }} has details."

      - alert: PhubStatesDropped
        expr: phub_hub_dropped_states_total > 0 unless phub_hub_dropped_states_total == phub_hub_dropped_states_total offset 1h
        labels: { severity: critical }
        annotations:
          summary: "Hub {{ $labels.hub }} dropped saved states in a conflict. The log of {{ $labels.instance }} has details."

      # A repair may be over before the next scrape, but the disk needs attention all the same.
      - alert: PhubStorageDamaged
        expr: phub_hub_storage_damage_total > 0 unless phub_hub_storage_damage_total == phub_hub_storage_damage_total offset 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has found damage in the storage of hub {{ $labels.hub }}. Check its disk."

      - alert: PhubVerificationOld
        expr: phub_hub_verification_age_seconds > 10 * 24 * 3600
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not verified the storage of hub {{ $labels.hub }} for 10 days. Run `phub verify`."

      # Every node reports these two problems for the whole hub, so the largest value counts, not the sum.
      - alert: PhubSingleCopies
        expr: max by (job, hub) (phub_hub_single_copy_states) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "States of hub {{ $labels.hub }} have only one copy. Replace no node until `phub ready` succeeds."

      - alert: PhubChildrenWaiting
        expr: max by (job, hub, reason) (phub_hub_waiting_children) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Children of hub {{ $labels.hub }} do not run ({{ $labels.reason }}). `phub why ID` says more."

      # For a daily `phub backup`. Remove this rule if you back up PostgreSQL by other means.
      - alert: PhubBackupOld
        expr: time() - max by (job, hub) (phub_hub_last_backup_timestamp_seconds) > 25 * 3600
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "Hub {{ $labels.hub }} has no backup from the last 26 hours."

      - alert: PhubArchiveLate
        expr: max by (job, hub) (phub_hub_problems{kind="late_archive"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The archive of hub {{ $labels.hub }} gets no new points. See the log of its archiver."

      # PhubProblem has warned earlier. The problem keeps short-lived certificates quiet that are renewed in time.
      - alert: PhubCertificateExpires
        expr: >
          phub_certificate_expiry_timestamp_seconds - time() < 3 * 24 * 3600
          and on (job, instance) phub_hub_problems{kind="certificate_expires"} > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "A certificate or CA of {{ $labels.instance }} ends within three days. `phub status` names it."

      - alert: PhubChildrenRestarting
        expr: sum by (job, hub) (increase(phub_hub_child_restarts_total[5m])) > 10
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Children of hub {{ $labels.hub }} keep failing and restarting."

      # A node has watched these two for a while before it reports them.
      - alert: PhubCallbackStuck
        expr: phub_hub_problems{kind="stuck_callback"} > 0
        for: 1m
        annotations:
          summary: "A callback in hub {{ $labels.hub }} on {{ $labels.instance }} seems to be stuck. `phub status` names its line."

      - alert: PhubMailboxGrowing
        expr: phub_hub_problems{kind="growing_mailbox"} > 0
        for: 1m
        annotations:
          summary: "A mailbox in hub {{ $labels.hub }} on {{ $labels.instance }} keeps growing. `phub status` names its process."

      - alert: PhubMethodHangs
        expr: phub_oldest_callback_seconds > 300
        labels: { severity: warning }
        annotations:
          summary: "A method on {{ $labels.instance }} has run for over 5 minutes. `phub status` names its actor."

      - alert: PhubCallsFailing
        expr: >
          sum by (job, hub) (rate(phub_hub_call_errors_total[5m]))
          / sum by (job, hub) (rate(phub_hub_calls_total[5m])) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "More than 5 % of the calls to hub {{ $labels.hub }} fail."

      - alert: PhubCallsSlow
        expr: histogram_quantile(0.99, sum by (job, hub, le) (rate(phub_hub_call_duration_seconds_bucket[5m]))) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "More than 1 % of the calls to hub {{ $labels.hub }} take over a second."

      - alert: PhubCommitsSlow
        expr: histogram_quantile(0.99, rate(phub_hub_commit_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Commits of hub {{ $labels.hub }} on {{ $labels.instance }} are slow: check disks and network."
