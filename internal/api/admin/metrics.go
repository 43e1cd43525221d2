package admin

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
)

// maxScrapes bounds concurrent scrapes: each asks every core.
const maxScrapes = 4

// newMetricsHandler returns the handler of /metrics, with the Prometheus series of the node, the HTTP port and the Go
// runtime. It uses its own registry instead of the global one, since one process may run several servers.
func newMetricsHandler(h *handler) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		&collector{backend: h.backend, observer: h.observer},
		h.requests.count, h.requests.seconds,
	)
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{
		MaxRequestsInFlight: maxScrapes,
		ErrorHandling:       promhttp.HTTPErrorOnError,
	})
}

// collector reads the metrics from the backend when it is scraped. Their names are not known in advance.
type collector struct {
	backend  Backend
	observer *observer
}

// Describe sends nothing. For Prometheus that means that the metrics are not known in advance.
func (*collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector: at each scrape, it reads the current metrics of the node, the cluster and
// the local replicas from the backend. Metrics of the cluster map are omitted while the node is in no cluster.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	info := c.backend.NodeInfo()
	send := func(m Metric) {
		kind := prometheus.GaugeValue
		if m.Counter {
			kind = prometheus.CounterValue
		}
		names, values := splitLabels(m.Labels)
		desc := prometheus.NewDesc(m.Name, m.Help, names, nil)
		var metric prometheus.Metric
		var err error
		if h := m.Histogram; h != nil {
			metric, err = prometheus.NewConstHistogram(desc, h.Count, h.Sum, h.Buckets, values...)
		} else {
			metric, err = prometheus.NewConstMetric(desc, kind, m.Value, values...)
		}
		if err != nil {
			metric = prometheus.NewInvalidMetric(desc, err)
		}
		out <- metric
	}
	send(gauge("katakv_node_info", "Always 1; identifies the node.", 1,
		"node", strconv.FormatUint(uint64(info.ID), 10), "cluster", info.Cluster, "version", info.Version))
	send(gauge("katakv_data_bytes", "Bytes of files in the data directory.", info.Data.Bytes))
	send(gauge("katakv_data_free_bytes", "Free bytes of the data directory's file system.", info.Data.FreeBytes))
	ready, health := 0.0, c.backend.Health()
	if health.Problem() == nil {
		ready = 1
	}
	send(gauge("katakv_ready", "1 if the node is in a cluster and all shards accept writes.", ready))
	send(gauge("katakv_shards_down", "Shards that accept no writes.", len(health.Down)))
	send(gauge("katakv_shards_locked",
		"Shards of the cluster in which a transaction has locked keys for more than five seconds.", len(health.Locked)))
	if t := c.backend.Topology(); t.Map != nil {
		view := c.observer.view(t)
		sendProblems(send, view.Problems)
		sendPlacement(send, &view)
		send(gauge("katakv_map_epoch", "Version of the cluster map, which rises with each change of the cluster.",
			t.Map.Epoch))
		for i := range t.Map.Nodes {
			send(gauge("katakv_member", "Always 1; one series for each cluster member.", 1,
				"node", strconv.FormatUint(uint64(t.Map.Nodes[i].ID), 10), "cluster", t.Map.Cluster.String()))
		}
	}
	sendReplicas(send, c.backend.Replicas())
	for _, m := range c.backend.Metrics() {
		send(m)
	}
}

// sendPlacement sends the Prometheus gauges of replica moves, and the capacity by which this node gets its share.
func sendPlacement(send func(Metric), view *adminapi.ClusterView) {
	send(gauge("katakv_moves", "Shards of the cluster with a move or a split under way.", view.Moving))
	send(gauge("katakv_moves_planned", "Replica moves that have not begun.", view.Planned))
	send(gauge("katakv_moves_missing_bytes", "Disk space for which replica moves wait.", view.MissingBytes))
	running := map[placement.MoveReason]int{}
	for i := range view.Moves {
		if move := &view.Moves[i]; move.State == adminapi.MoveRunning {
			running[move.Reason]++
		}
	}
	for _, reason := range placement.MoveReasons {
		send(gauge("katakv_moves_running", "Replica moves that the controller has begun for this reason.",
			running[reason], "reason", string(reason)))
	}
	capacity := int64(0)
	for i := range view.Nodes {
		n := &view.Nodes[i]
		isMeasured := n.Usage != nil && n.Usage.Disk != placement.Disk{}
		if n.ID == view.Self && isMeasured {
			capacity = n.Usage.Disk.Capacity()
		}
	}
	send(gauge("katakv_capacity_bytes", "Size by which the node gets its share of the data; 0 if unknown.", capacity))
}

// sendProblems sends one Prometheus gauge for every kind of cluster problem: 1 if it is in found, otherwise 0. Sending
// the zeros lets monitoring distinguish a problem that is absent from a node that is not scraped.
func sendProblems(send func(Metric), found []problems.Problem) {
	for _, rule := range problems.Rules {
		m := Metric{
			Name: "katakv_problem", Help: "1 while the cluster has this kind of problem, as listed by katakv status.",
			Labels: []string{"kind", string(rule.Kind), "severity", string(rule.Severity)},
		}
		if slices.ContainsFunc(found, func(p problems.Problem) bool { return p.Kind == rule.Kind }) {
			m.Value = 1
		}
		send(m)
	}
}

// sendReplicas sends the Prometheus gauges of this node's replicas: the applied index and term of each, and how many
// lead, are quiesced, or know no leader.
func sendReplicas(send func(Metric), rows []core.Status) {
	leads, leaderless, asleep := 0, 0, 0
	for _, r := range rows {
		if r.Leads {
			leads++
		}
		if r.Quiesced {
			asleep++
		}
		if r.Leader == 0 {
			leaderless++
		}
		shard := []string{"shard", strconv.FormatUint(uint64(r.Shard), 10)}
		send(gauge("katakv_replica_applied_index", "Applied index of the node's replica.", r.Applied, shard...))
		send(gauge("katakv_replica_term", "Raft term of the node's replica.", r.Term, shard...))
		elections := gauge("katakv_replica_elections_total",
			"Elections that the node's replica has started because the shard had no leader.", r.Elections, shard...)
		elections.Counter = true
		send(elections)
	}
	send(gauge("katakv_replicas", "Replicas on this node.", len(rows)))
	send(gauge("katakv_shards_led", "Shards that this node leads.", leads))
	send(gauge("katakv_shards_asleep", "Idle shards led by this node, which send no heartbeats.", asleep))
	send(gauge("katakv_replicas_without_leader", "Replicas on this node that know no leader.", leaderless))
}

func splitLabels(labels []string) (names, values []string) {
	for i := 0; i+1 < len(labels); i += 2 {
		names = append(names, labels[i])
		values = append(values, labels[i+1])
	}
	return names, values
}

func gauge[N ~int | ~int64 | ~uint64 | ~float64](name, help string, value N, labels ...string) Metric {
	return Metric{Name: name, Help: help, Value: float64(value), Labels: labels}
}
