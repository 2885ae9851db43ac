# promtool test rules alerts_test.yml
#
# In each test the cluster is healthy for ten minutes, and then has the fault.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="phub",instance="a"}', values: 1x10 0x30 }
    alert_rule_test:
      - { alertname: PhubNodeDown, eval_time: 11m, exp_alerts: [] }
      - alertname: PhubNodeDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: phub, instance: a, severity: warning }
            exp_annotations:
              summary: "a does not answer: the node is down, or its Lua code is blocked."

  - interval: 1m
    input_series:
      - { series: 'phub_hubs{job="phub",instance="a"}', values: 1x10 0x30 }
    alert_rule_test:
      - { alertname: PhubNodeWithoutHub, eval_time: 11m, exp_alerts: [] }
      - alertname: PhubNodeWithoutHub
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: phub, instance: a, severity: warning }
            exp_annotations:
              summary: "a runs no hub."

  - interval: 1m
    input_series:
      - { series: 'phub_hub_problems{job="phub",instance="a",hub="h",kind="no_quorum",severity="critical"}', values: 0x10 1x30 }
      - { series: 'phub_hub_problems{job="phub",instance="a",hub="h",kind="slow_disk",severity="warning"}', values: 0x10 1x30 }
    alert_rule_test:
      - { alertname: PhubCriticalProblem, eval_time: 11m, exp_alerts: [] }
      - alertname: PhubCriticalProblem
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: phub, instance: a, hub: h, kind: no_quorum, severity: critical }
            exp_annotations:
              summary: "Hub h on a: no_quorum. `phub status` says what to do."

  - interval: 1m
    input_series:
      - { series: 'phub_hub_problems{job="phub",instance="a",hub="h",kind="no_quorum",severity="critical"}', values: 0x10 1x30 }
      - { series: 'phub_hub_problems{job="phub",instance="a",hub="h",kind="slow_disk",severity="warning"}', values: 0x10 1x30 }
      - { series: 'phub_hub_problems{job="phub",instance="a",hub="h",kind="single_copies",severity="warning"}', values: 0x10 1x30 }
    alert_rule_test:
      - { alertname: PhubProblem, eval_time: 11m, exp_alerts: [] }
      - alertname: PhubProblem
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: phub, instance: a, hub: h, kind: slow_disk, severity: warning }
            exp_annotations:
              summary: "Hub h on a: slow_disk. `phub status` says what to do."

  - interval: 1m
    input_series:
      - { series: 'phub_hub_single_copy_states{job="phub",instance="a",hub="h"}', values: 0x10 1x30 }
      - { series: 'phub_hub_single_copy_states{job="phub",instance="b",hub="h"}', values: 0x10 1x30 }
    alert_rule_test:
      - { alertname: PhubSingleCopies, eval_time: 11m, exp_alerts: [] }
      - alertname: PhubSingleCopies
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: phub, hub: h, severity: warning }
            exp_annotations:
              summary: "States of hub h have only one copy. Replace no node until `phub ready` succeeds."

  - interval: 1m
    input_series:
      - { series: 'phub_hub_waiting_children{job="phub",instance="a",hub="h",reason="state"}', values: 0x10 1x30 }
      - { series: 'phub_hub_waiting_children{job="phub",instance="b",hub="h",reason="state"}', values: 0x10 1x30 }
      - { series: 'phub_hub_waiting_children{job="phub",instance="a",hub="h",reason="moving"}', values: 0x8 5 5 0x30 }
    alert_rule_test:
      - { alertname: PhubChildrenWaiting, eval_time: 11m, exp_alerts: [] }
      - alertname: PhubChildrenWaiting
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: phub, hub: h, reason: state, severity: warning }
            exp_annotations:
              summary: "Children of hub h do not run (state). `phub why ID` says more."

  - interval: 1m
    input_series:
      - { series: 'phub_hub_child_restarts_total{job="phub",instance="a",hub="h"}', values: 0+1x10 20+10x30 }
    alert_rule_test:
      - { alertname: PhubChildrenRestarting, eval_time: 11m, exp_alerts: [] }
      - alertname: PhubChildrenRestarting
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: phub, hub: h, severity: warning }
            exp_annotations:
              summary: "Children of hub h keep failing and restarting."

  - interval: 1m
    input_series:
      - { series: 'phub_hub_calls_total{job="phub",instance="a",hub="h"}', values: 0+100x40 }
      - { series: 'phub_hub_call_errors_total{job="phub",instance="a",hub="h",code="timeout"}', values: 0+1x10 30+20x30 }
    alert_rule_test:
      - { alertname: PhubCallsFailing, eval_time: 11m, exp_alerts: [] }
      - alertname: PhubCallsFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: phub, hub: h, severity: critical }
            exp_annotations:
              summary: "More than 5 % of the calls to hub h fail."

  - interval: 1m
    input_series:
      - { series: 'phub_hub_call_duration_seconds_bucket{job="phub",instance="a",hub="h",le="1"}', values: 0+100x10 1000x30 }
      - { series: 'phub_hub_call_duration_seconds_bucket{job="phub",instance="a",hub="h",le="2.5"}', values: 0+100x40 }
      - { series: 'phub_hub_call_duration_seconds_bucket{job="phub",instance="a",hub="h",le="+Inf"}', values: 0+100x40 }
    alert_rule_test:
      - { alertname: PhubCallsSlow, eval_time: 11m, exp_alerts: [] }
      - alertname: PhubCallsSlow
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: phub, hub: h, severity: warning }
            exp_annotations:
              summary: "More than 1 % of the calls to hub h take over a second."

  - interval: 1m
    input_series:
      - { series: 'phub_hub_commit_duration_seconds_bucket{job="phub",instance="a",hub="h",le="0.5"}', values: 0+100x10 1000x30 }
      - { series: 'phub_hub_commit_duration_seconds_bucket{job="phub",instance="a",hub="h",le="1"}', values: 0+100x40 }
      - { series: 'phub_hub_commit_duration_seconds_bucket{job="phub",instance="a",hub="h",le="+Inf"}', values: 0+100x40 }
    alert_rule_test:
      - { alertname: PhubCommitsSlow, eval_time: 11m, exp_alerts: [] }
      - alertname: PhubCommitsSlow
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: phub, instance: a, hub: h, severity: warning }
            exp_annotations:
              summary: "Commits of hub h on a are slow: check disks and network."

  - interval: 1m
    input_series:
      - { series: 'phub_hub_lost_states_total{job="phub",instance="a",hub="h"}', values: 0x10 1x90 }
      - { series: 'phub_hub_lost_states_total{job="phub",instance="b",hub="h"}', values: _x20 1x80 }
    alert_rule_test:
      - { alertname: PhubStatesLost, eval_time: 10m, exp_alerts: [] }
      - alertname: PhubStatesLost
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: phub, instance: a, hub: h, severity: critical }
            exp_annotations:
              summary: "Children of hub h may have lost acknowledged writes. The log of a has details."
          - exp_labels: { job: phub, instance: b, hub: h, severity: critical }
            exp_annotations:
              summary: "Children of hub h may have lost acknowledged writes. The log of b has details."
      - { alertname: PhubStatesLost, eval_time: 90m, exp_alerts: [] }

  - interval: 1m
    input_series:
      - { series: 'phub_hub_dropped_states_total{job="phub",instance="a",hub="h"}', values: 0x10 1x90 }
      - { series: 'phub_hub_dropped_states_total{job="phub",instance="b",hub="h"}', values: _x20 1x80 }
    alert_rule_test:
      - { alertname: PhubStatesDropped, eval_time: 10m, exp_alerts: [] }
      - alertname: PhubStatesDropped
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: phub, instance: a, hub: h, severity: critical }
            exp_annotations:
              summary: "Hub h dropped saved states in a conflict. The log of a has details."
          - exp_labels: { job: phub, instance: b, hub: h, severity: critical }
            exp_annotations:
              summary: "Hub h dropped saved states in a conflict. The log of b has details."
      - { alertname: PhubStatesDropped, eval_time: 90m, exp_alerts: [] }

  - interval: 1m
    input_series:
      - { series: 'phub_oldest_callback_seconds{job="phub",instance="a"}', values: 0x10 60+60x30 }
      - { series: 'phub_oldest_callback_seconds{job="phub",instance="b"}', values: 20x40 }
    alert_rule_test:
      - { alertname: PhubMethodHangs, eval_time: 14m, exp_alerts: [] }
      - alertname: PhubMethodHangs
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: phub, instance: a, severity: warning }
            exp_annotations:
              summary: "A method on a has run for over 5 minutes. `phub status` names its actor."

  - interval: 1m
    input_series:
      - { series: 'phub_hub_problems{job="phub",instance="a",hub="h",kind="late_archive",severity="warning"}', values: 0x5 1x20 }
    alert_rule_test:
      - { alertname: PhubArchiveLate, eval_time: 7m, exp_alerts: [] }
      - { alertname: PhubProblem, eval_time: 20m, exp_alerts: [] }
      - alertname: PhubArchiveLate
        eval_time: 9m
        exp_alerts:
          - exp_labels: { job: phub, hub: h, severity: warning }
            exp_annotations:
              summary: "The archive of hub h gets no new points. See the log of its archiver."

  - interval: 1m
    input_series:
      - { series: 'phub_hub_problems{job="phub",instance="a",hub="h",kind="stuck_callback",severity="warning"}', values: 0x10 2x30 }
      - { series: 'phub_hub_problems{job="phub",instance="b",hub="h",kind="growing_mailbox",severity="warning"}', values: 0x10 1x30 }
    alert_rule_test:
      - { alertname: PhubCallbackStuck, eval_time: 11m, exp_alerts: [] }
      - { alertname: PhubMailboxGrowing, eval_time: 11m, exp_alerts: [] }
      - { alertname: PhubProblem, eval_time: 30m, exp_alerts: [] }
      - alertname: PhubCallbackStuck
        eval_time: 13m
        exp_alerts:
          - exp_labels: { job: phub, instance: a, hub: h, kind: stuck_callback, severity: warning }
            exp_annotations:
              summary: "A callback in hub h on a seems to be stuck. `phub status` names its line."
      - alertname: PhubMailboxGrowing
        eval_time: 13m
        exp_alerts:
          - exp_labels: { job: phub, instance: b, hub: h, kind: growing_mailbox, severity: warning }
            exp_annotations:
              summary: "A mailbox in hub h on b keeps growing. `phub status` names its process."

  # Node b was down during the backup, which is from the second hour.
  - interval: 4m
    input_series:
      - { series: 'phub_hub_last_backup_timestamp_seconds{job="phub",instance="a",hub="h"}', values: 0x30 7200x420 }
      - { series: 'phub_hub_last_backup_timestamp_seconds{job="phub",instance="b",hub="h"}', values: 0x450 }
    alert_rule_test:
      - { alertname: PhubBackupOld, eval_time: 27h, exp_alerts: [] }
      - alertname: PhubBackupOld
        eval_time: 29h
        exp_alerts:
          - exp_labels: { job: phub, hub: h, severity: warning }
            exp_annotations:
              summary: "Hub h has no backup from the last 26 hours."

  - interval: 1m
    input_series:
      - { series: 'phub_hub_verification_age_seconds{job="phub",instance="a",hub="h"}', values: 864000+60x420 }
      - { series: 'phub_hub_verification_age_seconds{job="phub",instance="b",hub="h"}', values: 604800+60x420 }
      - { series: 'phub_hub_storage_damage_total{job="phub",instance="a",hub="h"}', values: 0x10 3x100 }
    alert_rule_test:
      - { alertname: PhubVerificationOld, eval_time: 5h, exp_alerts: [] }
      - alertname: PhubVerificationOld
        eval_time: 7h
        exp_alerts:
          - exp_labels: { job: phub, instance: a, hub: h, severity: warning }
            exp_annotations:
              summary: "a has not verified the storage of hub h for 10 days. Run `phub verify`."
      - { alertname: PhubStorageDamaged, eval_time: 100m, exp_alerts: [] }
      - alertname: PhubStorageDamaged
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: phub, instance: a, hub: h, severity: warning }
            exp_annotations:
              summary: "a has found damage in the storage of hub h. Check its disk."

  # The clock of the test begins at 0. Node b has a short-lived certificate, and c has a week left.
  - interval: 1m
    input_series:
      - { series: 'phub_certificate_expiry_timestamp_seconds{job="phub",instance="a"}', values: 86400x40 }
      - { series: 'phub_certificate_expiry_timestamp_seconds{job="phub",instance="b"}', values: 86400x40 }
      - { series: 'phub_certificate_expiry_timestamp_seconds{job="phub",instance="c"}', values: 604800x40 }
      - { series: 'phub_hub_problems{job="phub",instance="a",hub="h",kind="certificate_expires",severity="warning"}', values: 0x10 1x30 }
      - { series: 'phub_hub_problems{job="phub",instance="b",hub="h",kind="certificate_expires",severity="warning"}', values: 0x40 }
      - { series: 'phub_hub_problems{job="phub",instance="c",hub="h",kind="certificate_expires",severity="warning"}', values: 1x40 }
    alert_rule_test:
      - { alertname: PhubCertificateExpires, eval_time: 11m, exp_alerts: [] }
      - alertname: PhubCertificateExpires
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: phub, instance: a, severity: critical }
            exp_annotations:
              summary: "A certificate or CA of a ends within three days. `phub status` names it."
