package admin

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/clock"
)

// dataInfoLife is how long the size of the data directory is cached. Measuring it looks at every file.
const dataInfoLife = 10 * time.Second

// Load is the answer of /v1/load: what a node did since it started, and its replicas.
type Load struct {
	Node     katakv.NodeID         `json:"node"`
	Boot     katakv.BootID         `json:"boot"` // changes when the node restarts: then all counts begin at zero
	Reads    Latencies             `json:"reads"`
	Writes   Latencies             `json:"writes"`
	Data     adminapi.DataInfo     `json:"data"` // up to dataInfoLife old
	Replicas []adminapi.ReplicaRow `json:"replicas"`
}

// Latencies is a distribution of the time that clients waited for operations.
type Latencies struct {
	Count   uint64  `json:"count"`
	Seconds float64 `json:"seconds"` // sum of all operations
	// Classes are sorted by their limits. Operations above the last limit are only in Count.
	Classes []LatencyClass `json:"classes"`
}

// LatencyClass counts operations that took less than its limit, and not less than the previous one.
type LatencyClass struct {
	BelowMs float64 `json:"belowMs"`
	Count   uint64  `json:"count"`
}

// newLatencies converts a Prometheus histogram, which is cumulative and in seconds, into the admin API's format, which
// has a separate count for each bucket and limits in milliseconds.
func newLatencies(h *Histogram) Latencies {
	l := Latencies{Count: h.Count, Seconds: h.Sum, Classes: make([]LatencyClass, 0, len(h.Buckets))}
	before := uint64(0)
	for _, limit := range slices.Sorted(maps.Keys(h.Buckets)) {
		l.Classes = append(l.Classes, LatencyClass{BelowMs: limit * 1000, Count: h.Buckets[limit] - before})
		before = h.Buckets[limit]
	}
	return l
}

// measuredData is a cached NodeInfo.
type measuredData struct {
	at   time.Duration
	info adminapi.NodeInfo
}

// cachedNodeInfo returns the node's description for /v1/load. It is cached for dataInfoLife, because measuring the data
// directory visits every file. A description from before the node had an id is not reused.
func (h *handler) cachedNodeInfo() adminapi.NodeInfo {
	now := clock.Monotonic()
	m := h.data.Load()
	if m == nil || now-m.at > dataInfoLife || m.info.ID == 0 {
		m = &measuredData{now, h.backend.NodeInfo()}
		h.data.Store(m)
	}
	return m.info
}

func (h *handler) load(w http.ResponseWriter, _ *http.Request) {
	info, traffic := h.cachedNodeInfo(), h.backend.Traffic()
	writeJSON(w, http.StatusOK, Load{
		Node: info.ID, Boot: info.Boot, Data: info.Data, Replicas: newReplicaRows(h.backend.Replicas()),
		Reads: newLatencies(&traffic.Reads), Writes: newLatencies(&traffic.Writes),
	})
}
