# Alert rules for Klamm. Each has an action; see docs/operate/monitoring.md. Validate with `promtool check rules alerts.yaml`
groups:
  - name: klamm-records
    rules:
      - alert: KlammPartitionOffline
        expr: max by (topic, partition) (kafka_topic_partition_leader) < 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.topic }}-{{ $labels.partition }} is offline: it has no leader"
          action: "Start the brokers that host its replicas; `klamm topic describe {{ $labels.topic }}` lists them."
      - alert: KlammProducesRefused
        expr: kafka_server_replicamanager_underminisrpartitioncount > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} are below min.insync.replicas and reject acks=all"
          action: "Restart the brokers that are down. Lowering min.insync.replicas weakens durability."
      - alert: KlammUnderReplicated
        expr: kafka_server_replicamanager_underreplicatedpartitions > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} are under-replicated"
          action: "Check whether a broker is down, or its disk or network is slow: `klamm cluster status`."
      - alert: KlammUncleanElection
        expr: increase(klamm_events_total{event="unclean_election"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "Unclean leader election: acknowledged records may be lost"
          action: "The log of {{ $labels.instance }} names the partitions. Compare them with what producers have sent."
      - alert: KlammRecordsLost
        expr: increase(klamm_events_total{event="synced_records_lost"}[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "A disk of {{ $labels.instance }} has lost synced records"
          action: "The records are recovered from other replicas automatically. Replace the disk. The broker's log names the partitions."
      - alert: KlammCorruptSegment
        expr: increase(klamm_events_total{event="corrupt_segment"}[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The scrubber of {{ $labels.instance }} has found a corrupt segment"
          action: "The broker's log names the file and says whether it is repaired automatically. Check the disk."
  - name: klamm-brokers
    rules:
      - alert: KlammDown
        expr: up{job="klamm"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          action: "Check its log and restart it. It recovers its logs automatically."
      - alert: KlammNotReady
        expr: klamm_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running but not ready for clients"
          action: "Get the reason with `curl http://{{ $labels.instance }}/readyz`."
      - alert: KlammNoController
        expr: sum(kafka_controller_kafkacontroller_activecontrollercount) < 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No active controller"
          action: "A majority of the voters must be running and able to reach each other. Check `klamm cluster status`."
      - alert: KlammLogDirectoryFailed
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels: {severity: critical}
        annotations:
          summary: "A log directory of {{ $labels.instance }} has failed"
          action: "`klamm cluster log-dirs` shows the error. Repair or replace the disk, then restart the broker."
      - alert: KlammDiskAlmostFull
        expr: klamm_log_directory_free_bytes / klamm_log_directory_total_bytes < 0.1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Only {{ $value | humanizePercentage }} of the volume of {{ $labels.directory }} on {{ $labels.instance }} is free"
          action: "A log directory fails when it is full. Enlarge the volume, lower the retention, or run `klamm cluster balance`."
      - alert: KlammLogicBusy
        expr: kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent < 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The request thread on {{ $labels.instance }} is over 90% busy"
          action: "Move partition leaders to other brokers, or configure clients to send larger batches."
      - alert: KlammSyncsSlow
        expr: kafka_log_logflushstats_logflushrateandtimems{quantile="0.99"} > 500
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Log syncs on {{ $labels.instance }} take {{ $value }} ms (99th percentile)"
          action: "Produce requests wait for syncs. Check the disk's other load and its free space."
  - name: klamm-groups
    rules:
      - alert: KlammGroupFallsBehind
        expr: >-
          sum by (consumergroup, topic) (kafka_consumergroup_lag_sum) > 10000
          and sum by (consumergroup, topic) (deriv(kafka_consumergroup_lag_sum[10m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Consumer lag of {{ $labels.consumergroup }} on {{ $labels.topic }} is {{ $value }} and growing"
          action: "Add consumers, up to one per partition, or find the slow ones with `klamm group describe GROUP`."
      - alert: KlammGroupEmpty
        expr: >-
          sum by (consumergroup) (kafka_consumergroup_members) == 0
          and sum by (consumergroup) (kafka_consumergroup_lag_sum) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "Group {{ $labels.consumergroup }} has consumer lag but no members"
          action: "Start its consumers, or delete the group with `klamm group delete GROUP`."
