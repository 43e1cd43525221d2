package tracking

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/base/feature"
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
	// Broadcast sends to all other nodes if the cluster has a feature level, and returns to how many.
	Broadcast(level katakv.FeatureLevel, m wire.Message) int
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

// NewReporter returns a reporter with an empty table.
func NewReporter(host Host) *Reporter { return &Reporter{host: host, table: New(MaxKeys)} }

// Tracking returns the table of keys that this node's clients may have in their caches.
func (r *Reporter) Tracking() *Table { return r.table }

// StartTracking makes all leaders report what they write, and waits for the first reports.
func (r *Reporter) StartTracking(ctx context.Context) {
	r.askForReports(true)
	ctx, cancel := context.WithTimeout(ctx, coverageTimeout)
	defer cancel()
	clock.Poll(ctx, time.Millisecond, func() bool {
		m := r.host.Topology().Map
		return m == nil || r.table.Covers(m.DataShards())
	})
}

// Maintain keeps the reports coming while there are clients for them, and says that this node still leads.
func (r *Reporter) Maintain(ctx context.Context, gate *doze.Gate) {
	level := r.host.Topology().Map.FeatureLevel
	for gate.Sleep(ctx.Done(), Interval) {
		prev := level
		if level = r.host.Topology().Map.FeatureLevel; prev != 0 && prev < feature.AnySlotScripts && level > prev {
			r.table.InvalidateAll() // until now, the undeclared keys of scripts were not tracked
		}
		if r.table.Clients() > 0 {
			r.askForReports(false)
			r.table.Tick(clock.Boot())
		}
		r.repeatReports()
	}
}

func (r *Reporter) askForReports(now bool) {
	if t := r.host.Topology(); t.Map == nil || t.Map.FeatureLevel < feature.ClientTracking {
		return
	}
	r.ReportTo(r.host.Topology().Self, now)
	r.host.Broadcast(feature.ClientTracking, &wire.WrittenRequest{Now: now})
}

// ReportTo begins to send reports to a node, or goes on with it.
func (r *Reporter) ReportTo(node katakv.NodeID, now bool) {
	r.mu.Lock()
	begins := r.reports.Request(node, clock.Boot())
	r.mu.Unlock()
	switch {
	case begins:
		r.host.ReportWritten(true)
	case now:
		r.repeatReports()
	}
}

// repeatReports says of the shards that this node still leads that nothing has changed since the last report. It ends
// the reports to nodes that do not ask for them any more.
func (r *Reporter) repeatReports() {
	r.mu.Lock()
	wanted := r.reports.Wanted()
	r.mu.Unlock()
	if !wanted {
		return
	}
	leading := r.host.Leading() // locks the router, which must not happen under mu
	r.mu.Lock()
	defer r.mu.Unlock()
	reports, ends := r.reports.Repeat(leading, clock.Boot())
	if ends {
		r.host.ReportWritten(false)
	}
	r.sendLocked(reports)
}

// Send sends the reports of a pass.
func (r *Reporter) Send(reports []wire.Written) {
	if len(reports) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reports.Made(reports)
	r.sendLocked(reports)
}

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
