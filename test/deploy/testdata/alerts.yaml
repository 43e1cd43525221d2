# For promtool test rules.
rule_files: [../../../deploy/monitoring/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a node is lost, and another one is busy, holds a replica that differs and answers errors
    interval: 1m
    input_series:
      - { series: 'up{job="katakv",instance="a"}', values: "1x20" }
      - { series: 'up{job="katakv",instance="b"}', values: "1x5 0x15" }
      - { series: 'katakv_shards_down{instance="a"}', values: "0x20" }
      - { series: 'katakv_node_info{instance="a",cluster="k",node="1"}', values: "1x20" }
      - { series: 'katakv_node_info{instance="b",cluster="k",node="7"}', values: "1x2 _x18" } # an earlier node on its machine
      - { series: 'katakv_node_info{instance="b",cluster="k",node="2"}', values: "_x3 1x2 _x15" }
      - { series: 'katakv_member{instance="a",cluster="k",node="1"}', values: "1x20" }
      - { series: 'katakv_member{instance="a",cluster="k",node="2"}', values: "1x20" }
      - { series: 'katakv_delay_seconds{instance="a"}', values: "0.3x20" }
      - { series: 'katakv_shards_locked{instance="a"}', values: "0x5 2x15" }
      - { series: 'katakv_audit_differences_total{instance="a"}', values: "0x10 1x10" }
      - { series: 'katakv_command_calls_total{instance="a",port="plain",command="get"}', values: "0+600x20" }
      - { series: 'katakv_command_failures_total{instance="a",port="plain",command="get"}', values: "0+60x20" }
      - { series: 'process_resident_memory_bytes{job="katakv",instance="a"}', values: "1000x20" }
      - { series: 'katakv_memory_setting_bytes{job="katakv",instance="a"}', values: "900x20" }
    alert_rule_test:
      - { alertname: KatakvNodeDown, eval_time: 5m, exp_alerts: [] }
      - alertname: KatakvNodeDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: page, job: katakv, instance: b }
            exp_annotations:
              summary: b does not answer
              action: Start the node. After five minutes its replicas are rebuilt on others.
      - { alertname: KatakvKeysUnavailable, eval_time: 20m, exp_alerts: [] }
      - { alertname: KatakvMemoryHigh, eval_time: 20m, exp_alerts: [] }
      - alertname: KatakvProcessorBusy
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a }
            exp_annotations:
              summary: a waits for a processor up to 300ms
              action: Leases are lost, and failures are noticed late. Give the machine less to do.
      - { alertname: KatakvKeysLocked, eval_time: 5m, exp_alerts: [] }
      - alertname: KatakvKeysLocked
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a }
            exp_annotations:
              summary: "Transactions have locked keys for long, says a: clients that use these get -TRYAGAIN"
              action: katakv status names the shards. Check the network between the nodes.
      - alertname: KatakvReplicasDiffer
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a }
            exp_annotations:
              summary: An audit led by a found a replica that differs
              action: It is replaced without your help. Check the memory and the disk of its machine.
      - alertname: KatakvCommandsFail
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a }
            exp_annotations:
              summary: More than one in twenty commands fails at a
              action: Run INFO errorstats on its Redis ports.
  - name: of three nodes one was removed, another one joins no cluster, and then all others are lost
    interval: 1m
    input_series:
      - { series: 'up{job="katakv",instance="a"}', values: "1x30 0x30" }
      - { series: 'up{job="katakv",instance="removed"}', values: "1x5 0x55" }
      - { series: 'up{job="katakv",instance="alone"}', values: "1x30 0x30" }
      - { series: 'katakv_node_info{instance="a",cluster="k",node="1"}', values: "1x30 _x30" }
      - { series: 'katakv_node_info{instance="removed",cluster="k",node="2"}', values: "1x5 _x55" }
      - { series: 'katakv_node_info{instance="alone",cluster="",node="0"}', values: "1x30 _x30" }
      - { series: 'katakv_member{instance="a",cluster="k",node="1"}', values: "1x30 _x30" }
      - { series: 'katakv_member{instance="a",cluster="k",node="2"}', values: "1x5 _x55" }
      - { series: 'katakv_shards_down{instance="a"}', values: "0x20 3x10 _x30" }
      - { series: 'katakv_shards_down{instance="alone"}', values: "0x30 _x30" }
      - { series: 'katakv_ready{instance="alone"}', values: "0x30 _x30" }
    alert_rule_test:
      - { alertname: KatakvNodeDown, eval_time: 20m, exp_alerts: [] }
      - { alertname: KatakvKeysUnavailable, eval_time: 20m, exp_alerts: [] }
      - alertname: KatakvKeysUnavailable
        eval_time: 25m
        exp_alerts:
          - exp_labels: { severity: page, instance: a }
            exp_annotations:
              summary: Some shards take no writes, says a
              action: Run katakv status. Start the nodes that do not answer.
      - alertname: KatakvNodeDown
        eval_time: 50m
        exp_alerts:
          - exp_labels: { severity: page, job: katakv, instance: a }
            exp_annotations:
              summary: a does not answer
              action: Start the node. After five minutes its replicas are rebuilt on others.
          - exp_labels: { severity: page, job: katakv, instance: removed }
            exp_annotations:
              summary: removed does not answer
              action: Start the node. After five minutes its replicas are rebuilt on others.
          - exp_labels: { severity: page, job: katakv, instance: alone }
            exp_annotations:
              summary: alone does not answer
              action: Start the node. After five minutes its replicas are rebuilt on others.
  - name: replicas move for two hours as a node joins, and later for a whole day
    interval: 5m
    input_series:
      - { series: 'katakv_moves{job="katakv",instance="a"}', values: "0x12 4x24 0x60 2x288" }
      - { series: 'katakv_moves{job="katakv",instance="new"}', values: "_x12 4x24 0x60 2x20 _x5 2x262" }
    alert_rule_test:
      - { alertname: KatakvMovesLast, eval_time: 1h10m, exp_alerts: [] }
      - { alertname: KatakvMovesLast, eval_time: 3h, exp_alerts: [] }
      - { alertname: KatakvMovesLast, eval_time: 13h, exp_alerts: [] }
      - alertname: KatakvMovesLast
        eval_time: 16h
        exp_alerts:
          - exp_labels: { severity: ticket, job: katakv }
            exp_annotations:
              summary: Replicas have been moving for six hours
              action: Run katakv status. The settings copy-rate and moves say how fast they may.
  - name: of 1,000 GB a new node gets 500 within five hours, and another node 200 within two hours after two days
    interval: 5m
    input_series:
      - { series: 'katakv_data_free_bytes{instance="new"}', values: "1000e9-8.333e9x60 500e9x900" }
      - { series: 'katakv_data_free_bytes{instance="rebuilds"}', values: "1000e9x576 1000e9-8.333e9x24 800e9x300" }
    alert_rule_test:
      - { alertname: KatakvDiskFillsUp, eval_time: 1h30m, exp_alerts: [] }
      - { alertname: KatakvDiskFillsUp, eval_time: 5h, exp_alerts: [] }
      - { alertname: KatakvDiskFillsUp, eval_time: 8h, exp_alerts: [] }
      - { alertname: KatakvDiskFillsUp, eval_time: 25h30m, exp_alerts: [] }
      - { alertname: KatakvDiskFillsUp, eval_time: 30h, exp_alerts: [] }
      - { alertname: KatakvDiskFillsUp, eval_time: 50h, exp_alerts: [] }
      - { alertname: KatakvDiskFillsUp, eval_time: 53h, exp_alerts: [] }
      - { alertname: KatakvDiskFillsUp, eval_time: 60h, exp_alerts: [] }
  - name: one disk loses 10 GB an hour, another is nearly full after six hours
    interval: 5m
    input_series:
      - { series: 'katakv_data_free_bytes{instance="slow"}', values: "1000e9-0.8333e9x1000" }
      - { series: 'katakv_data_free_bytes{instance="fast"}', values: "1000e9-13.33e9x70" }
    alert_rule_test:
      - alertname: KatakvDiskFillsUp
        eval_time: 5h
        exp_alerts:
          - exp_labels: { severity: ticket, instance: fast }
            exp_annotations:
              summary: The disk of fast is full within three days if it goes on like this
              action: Add a node, or a larger disk.
      - alertname: KatakvDiskFillsUp
        eval_time: 30h
        exp_alerts:
          - exp_labels: { severity: ticket, instance: slow }
            exp_annotations:
              summary: The disk of slow is full within three days if it goes on like this
              action: Add a node, or a larger disk.
  - name: a slow node raises an alert
    interval: 1m
    input_series:
      - { series: 'katakv_problem{instance="a", kind="slow-node", severity="warning"}', values: 1x10 }
    alert_rule_test:
      - alertname: KatakvProblem
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: ticket, kind: slow-node }
            exp_annotations:
              summary: "The cluster reports a problem: slow-node"
              action: Run katakv status for the cause and the remedy.
  - name: a problem that all nodes report raises one alert
    interval: 1m
    input_series:
      - { series: 'katakv_problem{instance="a", kind="read-only", severity="critical"}', values: 1x10 }
      - { series: 'katakv_problem{instance="b", kind="read-only", severity="critical"}', values: 1x10 }
      - { series: 'katakv_problem{instance="a", kind="clock-skew", severity="warning"}', values: 0x10 }
    alert_rule_test:
      - alertname: KatakvProblem
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: ticket, kind: read-only }
            exp_annotations:
              summary: "The cluster reports a problem: read-only"
              action: Run katakv status for the cause and the remedy.
  - name: a pod crashes and becomes Pending, then all pods of its cluster disappear, then those of another cluster
    interval: 1m
    input_series:
      - { series: 'up{job="katakv",namespace="shop",instance="a"}', values: "1x30 stale" }
      - { series: 'up{job="katakv",namespace="shop",instance="b"}', values: "1x4 0x5 stale" }
      - { series: 'up{job="katakv",namespace="blog",instance="c"}', values: "1x40 stale" }
      - { series: 'katakv_problem{job="katakv",namespace="shop",instance="a",kind="node-down"}', values: "0x4 1x25 stale" }
      - { series: 'kube_pod_status_phase{namespace="shop",pod="db-katakv-1",phase="Pending"}', values: "0x10 1x20" }
      - { series: 'kube_pod_status_phase{namespace="shop",pod="other-1",phase="Pending"}', values: "1x30" }
    promql_expr_test:
      - { expr: &pages 'count by (alertname, namespace) (ALERTS{alertstate="firing", severity="page"})', eval_time: 4m }
      - expr: *pages
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="KatakvNodeDown",namespace="shop"}', value: 1 }]
      - expr: *pages
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="KatakvMemberMissing",namespace="shop"}', value: 1 }
          - { labels: '{alertname="KatakvPodPending",namespace="shop"}', value: 1 }
      - expr: *pages
        eval_time: 39m
        exp_samples: [{ labels: '{alertname="KatakvClusterMissing",namespace="shop"}', value: 1 }]
      - expr: *pages
        eval_time: 25h
        exp_samples: [{ labels: '{alertname="KatakvClusterMissing"}', value: 1 }]
