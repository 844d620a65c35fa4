# For `promtool test rules`. The instance "bad" has every fault, and "good" is just short of each threshold.
rule_files: [../packaging/prometheus-alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="tessera",instance="bad"}', values: 0x90}
      - {series: 'up{job="tessera",instance="good"}', values: 1x88 0 0}
      - {series: 'tessera_start_time_seconds{instance="bad"}', values: 0+60x90}
      - {series: 'tessera_start_time_seconds{instance="good"}', values: 0x80 4800x9}
      - {series: 'tessera_worker_crashes_total{instance="bad"}', values: 0x85 1x4}
      - {series: 'tessera_worker_crashes_total{instance="good"}', values: 0x10 1x79}
      - {series: 'tessera_disk_free_bytes{instance="bad",volume="images"}', values: 9x90}
      - {series: 'tessera_disk_free_bytes{instance="bad",volume="ledger"}', values: 200-1x90}
      - {series: 'tessera_disk_free_bytes{instance="good",volume="images"}', values: 11x90}
      - {series: 'tessera_disk_reserve_bytes{instance="bad",volume="images"}', values: 10x90}
      - {series: 'tessera_disk_reserve_bytes{instance="bad",volume="ledger"}', values: 10x90}
      - {series: 'tessera_disk_reserve_bytes{instance="good",volume="images"}', values: 10x90}
      - {series: 'tessera_disk_size_bytes{instance="bad",volume="ledger"}', values: 1000x90}
      - {series: 'tessera_disk_size_bytes{instance="good",volume="images"}', values: 1000x90}
      - {series: 'tessera_warnings{instance="bad",kind="damage"}', values: 1x90}
      - {series: 'tessera_warnings{instance="bad",kind="quarantine"}', values: 1x90}
      - {series: 'tessera_warnings{instance="good",kind="quarantine"}', values: 0x70 1x19}
      - {series: 'tessera_dicom_objects_total{instance="bad",outcome="failed"}', values: 0+1x90}
      - {series: 'tessera_dicom_objects_total{instance="good",outcome="stored"}', values: 0+1x90}
      - {series: 'tessera_http_requests_total{instance="bad",status="5xx"}', values: 0+2x90}
      - {series: 'tessera_http_requests_total{instance="good",status="5xx"}', values: 0+2x90}
      - {series: 'tessera_http_requests_total{instance="good",status="2xx"}', values: 0+40x90}
      - {series: 'tessera_ready{instance="bad",check="ledger"}', values: 0x90}
      - {series: 'tessera_ready{instance="bad",check="clock"}', values: 0x90}
      - {series: 'tessera_ready{instance="good",check="ledger"}', values: 1x87 0x2}
      - {series: 'tessera_outbox_commands{instance="bad"}', values: 5+1x90}
      - {series: 'tessera_outbox_commands{instance="good"}', values: 500-1x90}
      - {series: 'tessera_lookup_budget_used_keys{instance="bad",pool="live"}', values: 81x90}
      - {series: 'tessera_lookup_budget_used_keys{instance="good",pool="live"}', values: 80x90}
      - {series: 'tessera_lookup_budget_used_keys{instance="good",pool="backfill"}', values: 100x90}
      - {series: 'tessera_lookup_budget_allowed_keys{instance="bad",pool="live"}', values: 100x90}
      - {series: 'tessera_lookup_budget_allowed_keys{instance="good",pool="live"}', values: 100x90}
      - {series: 'tessera_lookup_budget_allowed_keys{instance="good",pool="backfill"}', values: 100x90}
      - {series: 'tessera_lookup_budget_refusals_total{instance="bad"}', values: 0+1x90}
      - {series: 'tessera_lookup_budget_refusals_total{instance="good"}', values: 3x90}
      - {series: 'tessera_core_can_vote{instance="bad",node="b"}', values: 0x90}
      - {series: 'tessera_core_can_vote{instance="good",node="b"}', values: 0x85 1x4}
      - {series: 'tessera_core_voters{instance="bad"}', values: 1x90}
      - {series: 'tessera_core_voters{instance="good"}', values: 2x90}
      - {series: 'tessera_core_quorum{instance="bad"}', values: 2x90}
      - {series: 'tessera_core_quorum{instance="good"}', values: 2x90}
      - {series: 'tessera_audit_export_failing{instance="bad"}', values: 1x90}
      - {series: 'tessera_audit_export_failing{instance="good"}', values: 0x80 1x9}
      - {series: 'tessera_audit_export_backlog_records{instance="bad"}', values: 10001x90}
      - {series: 'tessera_audit_export_backlog_records{instance="good"}', values: 10000x90}
      - {series: 'tessera_backup_failing{instance="bad"}', values: 1x90}
      - {series: 'tessera_backup_failing{instance="good"}', values: 0x90}
      - {series: 'tessera_backup_last_success_timestamp_seconds{instance="bad"}', values: -172800x90}
      - {series: 'tessera_backup_last_success_timestamp_seconds{instance="good"}', values: -86400x90}
    promql_expr_test:
      - expr: count by (instance, alertname) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{instance="bad",alertname="TesseraDown"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraRestarting"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraWorkerCrashed"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraDiskFull"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraDiskFilling"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraDataAtRisk"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraIngestFailing"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraHttpErrors"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraLedgerStale"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraClockWrong"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraOutboxStuck"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraCoreNodeCannotVote"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraCoreQuorumLost"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraAuditExportFailing"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraAuditExportBehind"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraBackupFailing"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraBackupStale"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraNeedsAttention"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraLookupBudgetLow"}', value: 1}
          - {labels: '{instance="bad",alertname="TesseraLookupsRefused"}', value: 1}
