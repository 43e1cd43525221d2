package admin

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/raft/core"
)

// maxScrapes bounds concurrent scrapes: each asks every core.
const maxScrapes = 4

// newMetricsHandler uses a registry of its own, since one process may run several servers.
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

// Collect sends the present values.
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
	send(Metric{
		Name: "katakv_node_info", Help: "Always 1; identifies the node.", Value: 1,
		Labels: []string{
			"node", strconv.FormatUint(uint64(info.ID), 10), "cluster", info.Cluster, "version", info.Version,
		},
	})
	send(Metric{
		Name: "katakv_data_bytes", Help: "Bytes of files in the data directory.", Value: float64(info.Data.Bytes),
	})
	send(Metric{
		Name: "katakv_data_free_bytes", Help: "Free bytes of the data directory's file system.",
		Value: float64(info.Data.FreeBytes),
	})
	ready, health := 0.0, c.backend.Health()
	if health.Problem() == nil {
		ready = 1
	}
	send(Metric{
		Name: "katakv_ready", Help: "1 if the node is in a cluster and all shards accept writes.", Value: ready,
	})
	send(Metric{
		Name: "katakv_shards_down", Help: "Shards that accept no writes.",
		Value: float64(len(health.Down)),
	})
	send(Metric{
		Name:  "katakv_shards_locked",
		Help:  "Shards of the cluster in which a transaction has locked keys for more than five seconds.",
		Value: float64(len(health.Locked)),
	})
	if t := c.backend.Topology(); t.Map != nil {
		sendProblems(send, c.observer.view(t).Problems)
		send(Metric{
			Name: "katakv_map_epoch", Help: "Version of the cluster map, which rises with each change of the cluster.",
			Value: float64(t.Map.Epoch),
		})
		for i := range t.Map.Nodes {
			send(Metric{
				Name: "katakv_member", Help: "Always 1; one series for each cluster member.", Value: 1,
				Labels: []string{
					"node", strconv.FormatUint(uint64(t.Map.Nodes[i].ID), 10), "cluster", t.Map.Cluster.String(),
				},
			})
		}
		moves := 0
		for i := range t.Map.Shards {
			if s := &t.Map.Shards[i]; s.Move != nil || s.Splitting {
				moves++
			}
		}
		send(Metric{
			Name: "katakv_moves", Help: "Shards of the cluster with a move or a split under way.",
			Value: float64(moves),
		})
	}
	sendReplicas(send, c.backend.Replicas())
	for _, m := range c.backend.Metrics() {
		send(m)
	}
}

// sendProblems sends a series for every kind, so that an absent problem can be told from an absent node.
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
		send(Metric{
			Name: "katakv_replica_applied_index", Help: "Applied index of the node's replica.",
			Labels: shard, Value: float64(r.Applied),
		})
		send(Metric{
			Name: "katakv_replica_term", Help: "Raft term of the node's replica.",
			Labels: shard, Value: float64(r.Term),
		})
	}
	send(Metric{Name: "katakv_replicas", Help: "Replicas on this node.", Value: float64(len(rows))})
	send(Metric{Name: "katakv_shards_led", Help: "Shards that this node leads.", Value: float64(leads)})
	send(Metric{
		Name: "katakv_shards_asleep", Help: "Idle shards led by this node, which send no heartbeats.",
		Value: float64(asleep),
	})
	send(Metric{
		Name: "katakv_replicas_without_leader", Help: "Replicas on this node that know no leader.",
		Value: float64(leaderless),
	})
}

func splitLabels(labels []string) (names, values []string) {
	for i := 0; i+1 < len(labels); i += 2 {
		names = append(names, labels[i])
		values = append(values, labels[i+1])
	}
	return names, values
}
