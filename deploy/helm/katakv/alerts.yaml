# What somebody should look at. severity: page, now; ticket, in the next days. docs/reference/metrics.md explains the figures.
groups:
  - name: katakv
    rules:
      - alert: KatakvNodeDown
        # Not for nodes that were removed from their cluster: the others do not know them any more.
        expr: |
          up{job="katakv"} == 0
          unless on (instance) (
            last_over_time(katakv_node_info[15d])
            unless on (instance) (last_over_time(katakv_node_info[15d]) and on (cluster, node) katakv_member)
            and on () katakv_member
          )
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          action: Start the node. After five minutes its replicas are rebuilt on others.
      - alert: KatakvMemberMissing
        # A pod that is Pending or deleted is no scrape target, so only its peers report it.
        expr: |
          max by (job, namespace, service) (katakv_problem{kind="node-down"}) == 1
          unless on (job, namespace, service) ALERTS{alertname="KatakvNodeDown", alertstate="firing"}
        for: 3m
        labels: { severity: page }
        annotations:
          summary: A cluster member is down
          action: Run katakv status. On Kubernetes, look for a pod that is Pending or missing.
      - alert: KatakvPodPending
        # Also for a pod that has never been a member. It needs kube-state-metrics.
        expr: max by (namespace, pod) (kube_pod_status_phase{phase="Pending", pod=~".*katakv.*-[0-9]+"}) == 1
        for: 10m
        labels: { severity: page }
        annotations:
          summary: "Pod {{ $labels.pod }} is Pending"
          action: Run kubectl describe pod. Check free hosts, the volume claim and the image. With local volumes, a surplus pod may have taken its host.
      - alert: KatakvClusterMissing
        # The first part finds one of several clusters, for a day after it has disappeared.
        expr: |
          (group by (job, namespace, service) (last_over_time(up{job="katakv"}[1d]))
            unless on (job, namespace, service) up{job="katakv"})
          or on (job) absent(up{job="katakv"})
        for: 2m
        labels: { severity: page }
        annotations:
          summary: Prometheus finds no node of a cluster
          action: Check the pods and the scrape configuration. Silence this alert if the cluster was uninstalled.
      - alert: KatakvKeysUnavailable
        expr: katakv_shards_down > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "Some shards take no writes, says {{ $labels.instance }}"
          action: Run katakv status. Start the nodes that do not answer.
      - alert: KatakvProblem
        # The problems that have no rule of their own.
        expr: max by (job, kind) (katakv_problem{kind=~"read-only|database-full|limit-refusals|under-replicated|critical-zone|copy-stalled|moves-lack-space|replica-lag|slow-node|clock-skew|clock-step|standby-.*|certificate-.*"}) == 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "The cluster reports a problem: {{ $labels.kind }}"
          action: Run katakv status for the cause and the remedy.
      - alert: KatakvWritesRefused
        expr: katakv_writes_refused == 1
        labels: { severity: page }
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full: shards without space on most replicas accept only deletions"
          action: Free space, or add a node.
      - alert: KatakvKeysLocked
        expr: katakv_shards_locked > 0
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "Transactions have locked keys for long, says {{ $labels.instance }}: clients that use these get -TRYAGAIN"
          action: katakv status names the shards. Check the network between the nodes.
      - alert: KatakvArchiveBehind
        expr: katakv_archive_age_seconds > 300
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "The archive lacks the changes of {{ $value | humanizeDuration }} of shards that {{ $labels.instance }} leads"
          action: katakv status says why. See docs/guides/point-in-time-recovery.md.
      - alert: KatakvArchiveLostObjects
        expr: increase(katakv_archive_losses_total[1h]) > 0
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} found that objects have disappeared from the archive; earlier restore points may be lost"
          action: New base copies are taken automatically. Find out what deletes the objects. See docs/reference/archive.md.
      - alert: KatakvReplicasUndecided
        expr: increase(katakv_audits_undecided_total[1h]) > 0
        labels: { severity: page }
        annotations:
          summary: "An audit led by {{ $labels.instance }} found no majority of equal replicas"
          action: Run katakv status, then see docs/guides/recovery.md.
      - alert: KatakvReplicasDiffer
        expr: increase(katakv_audit_differences_total[1h]) > 0
        labels: { severity: ticket }
        annotations:
          summary: "An audit led by {{ $labels.instance }} found a replica that differs"
          action: It is replaced without your help. Check the memory and the disk of its machine.
      - alert: KatakvDiskFillsUp
        # A node that joins, or rebuilds replicas, fills fast for some hours. So the day before counts, too, unless the last hour says that
        # the disk is full within four.
        expr: |
          (predict_linear(katakv_data_free_bytes[1d], 3 * 24 * 3600) < 0
            and predict_linear(katakv_data_free_bytes[6h], 3 * 24 * 3600) < 0
            and katakv_data_free_bytes offset 1d)
          or predict_linear(katakv_data_free_bytes[1h], 4 * 3600) < 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full within three days if it goes on like this"
          action: Add a node, or a larger disk.
      - alert: KatakvCommandsFail
        expr: sum by (instance) (rate(katakv_command_failures_total[5m])) > 0.05 * sum by (instance) (rate(katakv_command_calls_total[5m]))
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "More than one in twenty commands fails at {{ $labels.instance }}"
          action: Run INFO errorstats on its Redis ports.
      - alert: KatakvWritesSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(katakv_operation_seconds_bucket{kind="write"}[5m]))) > 0.25
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "One in a hundred writes takes {{ $value | humanizeDuration }} at {{ $labels.instance }}"
          action: The dashboard tells whether disks, processors or the network take the time.
      - alert: KatakvOverloaded
        expr: rate(katakv_requests_refused_total[5m]) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} refuses requests, since more is asked than the cluster can do"
          action: Look for clients that ask too much, or add nodes. See docs/reference/failures.md, Overload.
      - alert: KatakvDiskSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(katakv_log_write_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "One in a hundred syncs takes {{ $value | humanizeDuration }} at {{ $labels.instance }}"
          action: See what else uses the disk.
      - alert: KatakvProcessorBusy
        expr: katakv_delay_seconds > 0.2
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} waits for a processor up to {{ $value | humanizeDuration }}"
          action: Leases are lost, and failures are noticed late. Give the machine less to do.
      - alert: KatakvMemoryHigh
        expr: process_resident_memory_bytes{job="katakv"} > on (instance) 1.2 * katakv_memory_setting_bytes
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanize1024 }}B, a fifth more than its memory setting"
          action: Look for clients that read slowly or write large values in parallel, or raise the setting.
      - alert: KatakvClientsRefused
        expr: increase(katakv_connections_refused_total[5m]) > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} refuses clients, since too many are connected"
          action: Look for clients that leak connections, or allow more open files.
      - alert: KatakvMovesLast
        expr: max without (instance) (katakv_moves) > 0
        for: 6h
        labels: { severity: ticket }
        annotations:
          summary: Replicas have been moving for six hours
          action: Run katakv status. The settings copy-rate and moves say how fast they may.
      - alert: KatakvVersionsDiffer
        expr: count(count by (version) (katakv_node_info)) > 1
        for: 1d
        labels: { severity: ticket }
        annotations:
          summary: The nodes have run different releases for a day
          action: Finish the upgrade.
