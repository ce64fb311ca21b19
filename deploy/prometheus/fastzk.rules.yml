# Alarms for an ensemble of fastzk that is scraped as the job `fastzk`.  docs/monitoring.md says what to do about each.
groups:
  - name: fastzk
    rules:
      - alert: FastzkNoLeader
        expr: sum by (job) (fastzk_state{state=~"leader|standalone"}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader: nothing can be written"

      - alert: FastzkNodeDown
        expr: up{job="fastzk"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"

      - alert: FastzkNotServing
        expr: fastzk_is_serving == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} runs and serves nobody; its /health/ready says why"

      - alert: FastzkNoSpareNode
        expr: quorum_size > 2 and synced_followers + 1 <= floor(quorum_size / 2) + 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} stops when one more node is lost"

      - alert: FastzkMemberMissing
        expr: sum by (job, member, address) (fastzk_member_heard) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "nobody hears of node {{ $labels.member }} at {{ $labels.address }}"

      - alert: FastzkElections
        expr: increase(election_time_count[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has seen {{ $value | printf \"%.0f\" }} elections in 15 minutes"

      - alert: FastzkBehind
        expr: max by (job) (fastzk_applied_index) - on (job) group_right () fastzk_applied_index > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | printf \"%.0f\" }} writes behind"

      - alert: FastzkSlowWrites
        expr: rate(updatelatency_sum[5m]) / rate(updatelatency_count[5m]) > 100
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "writes at {{ $labels.instance }} take {{ $value | printf \"%.0f\" }} ms"

      - alert: FastzkSlowDisk
        expr: rate(fsynctime_sum[5m]) / rate(fsynctime_count[5m]) > 100
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a sync of the log at {{ $labels.instance }} takes {{ $value | printf \"%.0f\" }} ms"

      - alert: FastzkDiskFull
        expr: fastzk_disk_free_bytes / fastzk_disk_bytes < 0.1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} left"

      - alert: FastzkSnapshotFailed
        expr: fastzk_snapshot_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has given up its last snapshot, and its log grows; the node's log says why"

      - alert: FastzkTreeFull
        expr: fastzk_tree_bytes / fastzk_tree_bytes_max > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the tree of {{ $labels.instance }} is {{ $value | humanizePercentage }} full; then nothing can be created"

      - alert: FastzkConnectionsRefused
        expr: rate(connection_rejected[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} turns clients away; its log says why"

      - alert: FastzkDescriptors
        expr: open_file_descriptor_count / max_file_descriptor_count > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its file descriptors open"

      - alert: FastzkCertificateExpires
        expr: fastzk_tls_certificate_days_left >= 0 and fastzk_tls_certificate_days_left < 14
        labels: {severity: warning}
        annotations:
          summary: "a certificate of {{ $labels.instance }} expires in {{ $value }} days"

      - alert: FastzkCertificateRefused
        expr: fastzk_peer_tls_refusals > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} can make no new connection to {{ $value }} of the other nodes; its log says why"

      - alert: FastzkCertificateUnused
        expr: fastzk_tls_files_unused == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not use its new certificate files, and a restart would meet them; its log says why"
