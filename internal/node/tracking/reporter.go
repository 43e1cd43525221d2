package tracking

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/wire"
)

// coverageTimeout is how long CLIENT TRACKING ON waits until all leaders report. Without a leader's reports, clients
// may read, but not cache.
const coverageTimeout = time.Second

// Host is the local node.
type Host interface {
	Topology() *router.Topology
	Send(to katakv.NodeID, m wire.Message) bool
	// Broadcast sends to all other nodes, and returns to how many.
	Broadcast(m wire.Message) int
	// Leading returns the shards that this node leads.
	Leading() []wire.Leading
	// ReportWritten starts or stops the reports of the cores, which arrive at [Reporter.Send].
	ReportWritten(wanted bool)
}

// Reporter sends the keys that this node's leaders write to every node with tracking clients, and requests such reports
// for this node's [Table].
type Reporter struct {
	host  Host
	table *Table

	mu      sync.Mutex // held while reports are sent, so that they stay in order
	reports Reports
}

// NewReporter returns a reporter with an empty table for up to maxKeys keys.
func NewReporter(host Host, maxKeys int) *Reporter { return &Reporter{host: host, table: New(maxKeys)} }

// Tracking returns the table of keys that this node's clients may have in their caches.
func (r *Reporter) Tracking() *Table { return r.table }

// StartTracking serves CLIENT TRACKING ON. It asks all leaders to report the keys that they write, and waits up to
// coverageTimeout until every shard has reported. Reads of a shard without reports are invalidated at once.
func (r *Reporter) StartTracking(ctx context.Context) {
	r.askForReports(true)
	ctx, cancel := context.WithTimeout(ctx, coverageTimeout)
	defer cancel()
	clock.Poll(ctx, time.Millisecond, func() bool {
		m := r.host.Topology().Map
		return m == nil || r.table.Covers(m.DataShards())
	})
}

// Maintain is the periodic loop of client-side caching, and runs until ctx ends. While this node has tracking clients,
// it renews its requests for reports of written keys, and invalidates the keys of shards whose leaders are silent. It
// also sends heartbeats for the shards that this node leads.
func (r *Reporter) Maintain(ctx context.Context, gate *doze.Gate) {
	for gate.Sleep(ctx.Done(), Interval) {
		if r.table.WantsReports() {
			r.askForReports(false)
			r.table.Tick(clock.Boot())
		}
		r.sendHeartbeats()
	}
}

// askForReports asks all nodes, including this one, to report the keys that their leaders write. The request expires
// unless it is renewed. If now is set, they send a first report of each shard at once.
func (r *Reporter) askForReports(now bool) {
	if r.host.Topology().Map == nil {
		return
	}
	r.ReportTo(r.host.Topology().Self, now)
	r.host.Broadcast(&wire.WrittenRequest{Now: now})
}

// ReportTo handles a node's request for reports of the keys that this node's leaders write: it starts or renews that
// node's subscription. The first subscriber turns reporting on in the cores. For a later one, now asks for an immediate
// heartbeat, so that it need not wait for the next write or interval.
func (r *Reporter) ReportTo(node katakv.NodeID, now bool) {
	r.mu.Lock()
	begins := r.reports.Request(node, clock.Boot())
	r.mu.Unlock()
	switch {
	case begins:
		r.host.ReportWritten(true)
	case now:
		r.sendHeartbeats()
	}
}

// sendHeartbeats sends a heartbeat, a report without keys, for each shard that this node still leads. Without
// heartbeats, nodes with tracking clients would treat an idle shard as lost, and invalidate its keys. It also drops
// expired subscriptions, and turns reporting off in the cores when none is left.
func (r *Reporter) sendHeartbeats() {
	r.mu.Lock()
	wanted := r.reports.Wanted()
	r.mu.Unlock()
	if !wanted {
		return
	}
	leading := r.host.Leading() // locks the router, which must not happen under mu
	r.mu.Lock()
	defer r.mu.Unlock()
	reports, ends := r.reports.Heartbeats(leading, clock.Boot())
	if ends {
		r.host.ReportWritten(false)
	}
	r.sendLocked(reports)
}

// Send sends the keys that a core has written in one pass to all nodes with tracking clients, which invalidate them in
// their clients' caches.
func (r *Reporter) Send(reports []wire.Written) {
	if len(reports) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reports.Record(reports)
	r.sendLocked(reports)
}

// sendLocked delivers reports of written keys to every subscribed node, and directly to the table if that is this node.
// The caller holds r.mu, which keeps reports in order: a receiver treats a report out of order as a loss.
func (r *Reporter) sendLocked(reports []wire.Written) {
	if len(reports) == 0 {
		return
	}
	self, message := r.host.Topology().Self, &wire.WrittenReports{Reports: reports}
	for _, node := range r.reports.Receivers() {
		if node == self {
			r.table.Report(self, reports, clock.Boot())
		} else {
			r.host.Send(node, message)
		}
	}
}
