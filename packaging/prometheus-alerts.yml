# Alert rules for Tessera nodes. Add this file to rule_files in prometheus.yml, and name the scrape job "tessera".
groups:
  - name: tessera
    rules:
      - alert: TesseraDown
        expr: up{job="tessera"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot scrape the node
          description: Check that it runs, then run `tessera doctor`.
      - alert: TesseraRestarting
        expr: changes(tessera_start_time_seconds[30m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: The node keeps restarting
          description: Its log names the cause.
      - alert: TesseraWorkerCrashed
        expr: increase(tessera_worker_crashes_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: A background task crashed and was restarted
          description: This is a bug; report it with the node's log.
      - alert: TesseraDiskFull
        expr: tessera_disk_free_bytes <= tessera_disk_reserve_bytes
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The node has stopped writing to its {{ $labels.volume }} volume"
          description: Free up space; the node resumes by itself.
      - alert: TesseraDiskFilling
        expr: |
          tessera_disk_free_bytes > tessera_disk_reserve_bytes
          and tessera_disk_free_bytes < 0.2 * tessera_disk_size_bytes + tessera_disk_reserve_bytes
          and predict_linear(tessera_disk_free_bytes[1d], 14 * 86400) < tessera_disk_reserve_bytes
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.volume }} volume will be full within two weeks"
          description: Add space.
      - alert: TesseraDataAtRisk
        expr: tessera_warnings{kind=~"damage|divergence"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The node reports {{ $labels.kind }}"
          description: "`tessera status` names the data and the remedy."
      - alert: TesseraIngestFailing
        expr: increase(tessera_dicom_objects_total{outcome=~"failed|out_of_resources"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "Images are being refused ({{ $labels.outcome }})"
          description: Run `tessera doctor`. Senders keep the images.
      - alert: TesseraHttpErrors
        expr: |
          sum without (status) (increase(tessera_http_requests_total{status="5xx"}[10m]))
          > 5 + 0.05 * sum without (status) (increase(tessera_http_requests_total[10m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Many {{ $labels.service }} requests fail"
          description: See the node's log.
      - alert: TesseraLedgerStale
        expr: tessera_ready{check="ledger"} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The node has no current ledger, so registration is paused
          description: "`tessera status` says why. Ingest and reads continue."
      - alert: TesseraClockWrong
        expr: tessera_ready{check="clock"} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The node does not trust its clock, and sends no images
          description: Synchronise it with a time server.
      - alert: TesseraOutboxStuck
        expr: min_over_time(tessera_outbox_commands[15m]) > 0 and deriv(tessera_outbox_commands[15m]) >= 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Commands do not reach the ledger as fast as they are queued
          description: See `tessera status`. Nothing is lost.
      - alert: TesseraLookupBudgetLow
        expr: tessera_lookup_budget_used_keys{pool="live"} > 0.8 * tessera_lookup_budget_allowed_keys
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Over 80% of today's lookup budget is used
          description: Ask the core for a larger allowance.
      - alert: TesseraLookupsRefused
        expr: increase(tessera_lookup_budget_refusals_total[15m]) > 0
        labels: {severity: critical}
        annotations:
          summary: Lookups fail because the lookup budget is spent
          description: Ask the core for a larger allowance.
      - alert: TesseraCoreNodeCannotVote
        expr: tessera_core_can_vote == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Core node {{ $labels.node }} cannot vote"
          description: Ask its operator to run `tessera doctor`.
      - alert: TesseraCoreQuorumLost
        expr: tessera_core_voters < tessera_core_quorum
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Too few core nodes can vote, so nothing is certified
          description: "`tessera status` names the missing ones."
      - alert: TesseraAuditExportFailing
        expr: tessera_audit_export_failing == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Audit records do not reach the syslog server
          description: "`tessera status` says why. The records are kept."
      - alert: TesseraAuditExportBehind
        expr: tessera_audit_export_backlog_records > 10000
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The audit export has a large backlog
          description: Check the syslog server and the link to it.
      - alert: TesseraBackupFailing
        expr: tessera_backup_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The last backup failed
          description: "`tessera status` says why."
      - alert: TesseraKeyFileFailing
        expr: tessera_key_file_failing == 1
        labels: {severity: critical}
        annotations:
          summary: A key file is missing or has changed
          description: Restore it before the node stops. `tessera status` names it.
      - alert: TesseraBackupStale
        expr: time() - tessera_backup_last_success_timestamp_seconds > 2 * 86400
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: No backup has succeeded for two days
          description: Check the backup schedule and its destination.
      - alert: TesseraOffSiteBehind
        expr: tessera_off_site_unprotected_seconds > 900 or tessera_off_site_failing == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The continuous copy {{ $labels.copy }} is behind or failing"
          description: "`tessera off-site status` says why. Check the store, the link and the bandwidth limit."
      - alert: TesseraResultsUndelivered
        expr: tessera_warnings{kind="results"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Results have not reached the HIS"
          description: "`tessera results list` says why. For a critical finding, telephone the doctor."
      - alert: TesseraNeedsAttention
        expr: tessera_warnings{kind!~"audit_export|backup|clock|core|damage|disk|divergence|ledger|lookup_budget|results|worker"} > 0
        for: 30m
        labels: {severity: info}
        annotations:
          summary: "The node has {{ $labels.kind }} warnings"
          description: "`tessera status` shows them."
      - alert: TesseraCheckError
        expr: tessera_findings{level="error"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The node reports the error {{ $labels.code }}"
          description: "`tessera doctor` names the cause and the remedy."
      - alert: TesseraCheckWarning
        expr: tessera_findings{level="warning"} > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The warning {{ $labels.code }} has lasted for an hour"
          description: "`tessera doctor` names the cause and the remedy."
