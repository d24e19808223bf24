# Alert rules for Klamm. Each says what to do; docs/operate/monitoring.md says more. `promtool check rules alerts.yaml`
groups:
  - name: klamm-records
    rules:
      - alert: KlammPartitionOffline
        expr: max by (topic, partition) (kafka_topic_partition_leader) < 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.topic }}-{{ $labels.partition }} has no leader: nobody can read or write it"
          action: "Start the brokers that have its replicas; `klamm topic describe {{ $labels.topic }}` names them."
      - alert: KlammProducesRefused
        expr: kafka_server_replicamanager_underminisrpartitioncount > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} take no produce with acks=all"
          action: "Bring back the brokers that are down. Lowering min.insync.replicas gives up what it promises."
      - alert: KlammUnderReplicated
        expr: kafka_server_replicamanager_underreplicatedpartitions > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} lack a replica in sync"
          action: "See whether a broker is down, or its disk or network is slow: `klamm cluster status`."
      - alert: KlammUncleanElection
        expr: increase(klamm_events_total{event="unclean_election"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "A leader was elected that may lack acknowledged records"
          action: "The log of {{ $labels.instance }} names the partitions. Compare them with what producers have sent."
      - alert: KlammRecordsLost
        expr: increase(klamm_events_total{event="synced_records_lost"}[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "A disk of {{ $labels.instance }} has lost records that it had synced"
          action: "The replica is copied from others by itself. Replace the disk. The broker's log names the partitions."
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
          summary: "{{ $labels.instance }} does not answer"
          action: "Look at its log, and start it again: what was acknowledged is recovered."
      - alert: KlammNotReady
        expr: klamm_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs and does not serve clients"
          action: "Ask it what it waits for: `curl http://{{ $labels.instance }}/readyz`."
      - alert: KlammNoController
        expr: sum(kafka_controller_kafkacontroller_activecontrollercount) < 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Nobody decides about topics, leaders and brokers"
          action: "A majority of the voters has to run and reach one another: `klamm cluster status`."
      - alert: KlammLogDirectoryFailed
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels: {severity: critical}
        annotations:
          summary: "A log directory of {{ $labels.instance }} has failed"
          action: "`klamm cluster log-dirs` names the error. Mend or replace the disk, then start the broker again."
      - alert: KlammLogicBusy
        expr: kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent < 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The logic of {{ $labels.instance }} has hardly any time left"
          action: "Give partitions it leads to other brokers, or have clients send larger batches."
      - alert: KlammSyncsSlow
        expr: kafka_log_logflushstats_logflushrateandtimems{quantile="0.99"} > 500
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Syncs of {{ $labels.instance }} take {{ $value }} ms"
          action: "Produces wait for them. See what else uses the disk, and how full it is."
  - name: klamm-groups
    rules:
      - alert: KlammGroupFallsBehind
        expr: >-
          sum by (consumergroup, topic) (kafka_consumergroup_lag_sum) > 10000
          and sum by (consumergroup, topic) (deriv(kafka_consumergroup_lag_sum[10m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.consumergroup }} has {{ $value }} records of {{ $labels.topic }} left, and more all the time"
          action: "Add members, up to one for each partition, or see what holds them up: `klamm group describe {{ $labels.consumergroup }}`."
      - alert: KlammGroupEmpty
        expr: >-
          sum by (consumergroup) (kafka_consumergroup_members) == 0
          and sum by (consumergroup) (kafka_consumergroup_lag_sum) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "Nobody is in {{ $labels.consumergroup }}, which has records left to read"
          action: "Start its members, or delete it: `klamm group delete {{ $labels.consumergroup }}`."
