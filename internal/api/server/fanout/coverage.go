package fanout

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/activity"
)

// A cluster client lists keys with SCAN or KEYS on one master after another. If a leader moves meanwhile from a node
// that the client has yet to visit to one that it has finished, neither lists the shard. So a node also lists the slots
// that it has led since the client's pass began.
//
// No node knows when that was. But a pass lies within a busy period: a time in which the cluster ports of all nodes
// together were never without a listing for listingGap. A node learns from the others when the period began.
// So keys are repeated only after a leader has moved within a period.

const (
	// listingGap is the longest pause between two calls of a pass.
	listingGap = 5 * time.Minute
	// maxPass is the longest pass that is covered. It ends the repeats in a cluster that is scanned all the time.
	maxPass = time.Hour
	// leaderLag allows for nodes that learn of a new leader at different times, and for the delay of a query.
	leaderLag = 3 * time.Second
	// periodTimeout is how long a node waits for the others. It is below the read timeouts of common clients.
	periodTimeout = time.Second
)

// periodQuery and periodReport are the bodies of [activity.QueryListings].
type (
	periodQuery  struct{ Kind activity.QueryKind }
	periodReport struct {
		// Known is false in the empty response of an older node.
		Known bool
		// Busy is how long ago the busy period began; zero: the node is in none.
		Busy time.Duration
		// Uptime is how long ago the node started.
		Uptime time.Duration
	}
)

// Coverage decides which slots the cluster port lists besides those that its node leads.
type Coverage struct {
	hub          *activity.Hub
	now          func() time.Duration
	slotsLostFor func(time.Duration) []slot.Range
	started      time.Duration

	mu struct {
		sync.Mutex
		period period
	}
}

// period is a busy period as one node knows it.
type period struct {
	// began is its start, and listed the time of this node's latest listing.
	began, listed time.Duration
	// coveredFrom is at most began. Slots that were lost later are listed.
	coveredFrom time.Duration
	// exists is false before the first listing, and isShared until the other nodes have been asked.
	exists, isShared bool
}

func (p *period) lastsUntil(now time.Duration) bool { return p.exists && now-p.listed <= listingGap }

// NewCoverage returns the Coverage of a node. Call it before the node receives messages. now is a monotonic clock.
// slotsLostFor returns the slots whose leadership the node has lost within a duration.
func NewCoverage(hub *activity.Hub, now func() time.Duration, slotsLostFor func(time.Duration) []slot.Range) *Coverage {
	c := &Coverage{hub: hub, now: now, slotsLostFor: slotsLostFor, started: now()}
	activity.Handle(hub, activity.QueryListings, c.report)
	return c
}

func (c *Coverage) report(context.Context, periodQuery) *periodReport {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	report := &periodReport{Known: true, Uptime: now - c.started}
	if c.mu.period.lastsUntil(now) {
		report.Busy = now - c.mu.period.began
	}
	return report
}

// formerSlots records a listing, and returns the slots that it must cover although other nodes may lead them.
// The first listing of a period waits for the other nodes.
func (c *Coverage) formerSlots(ctx context.Context) []slot.Range {
	p := c.recordListing()
	if !p.isShared {
		p = c.share(ctx)
	}
	now := c.now()
	hasRestartedInPass := p.began < c.started && now-c.started < maxPass
	if hasRestartedInPass { // it has forgotten what it led
		return []slot.Range{slot.All}
	}
	return c.slotsLostFor(min(now-p.coveredFrom+leaderLag, maxPass))
}

func (c *Coverage) recordListing() period {
	c.mu.Lock()
	defer c.mu.Unlock()
	p, now := &c.mu.period, c.now()
	if !p.lastsUntil(now) {
		*p = period{exists: true, began: now, coveredFrom: now}
	}
	p.listed = now
	return *p
}

// share extends the period by what the other nodes know.
func (c *Coverage) share(ctx context.Context) period {
	query := periodQuery{Kind: activity.QueryListings}
	reports := activity.AskAll[periodReport](ctx, c.hub, c.hub.Others(), query, periodTimeout)
	c.mu.Lock()
	defer c.mu.Unlock()
	p, now := &c.mu.period, c.now()
	for _, report := range reports {
		if report == nil || !report.Known {
			p.coveredFrom = min(p.coveredFrom, now-listingGap) // the pass may have begun on that node
			continue
		}
		p.began = min(p.began, now-report.Busy)
		if report.Uptime < listingGap { // clients may not know this master yet
			p.coveredFrom = min(p.coveredFrom, now-report.Uptime)
		}
	}
	p.coveredFrom, p.isShared = min(p.coveredFrom, p.began), true
	return *p
}

// withFormerSlots makes a listing cover what [Coverage] adds.
func withFormerSlots(list func(Database, *control.Request)) func(Database, *control.Request) {
	return func(d Database, r *control.Request) {
		if d.LocalOnly && d.Port.Coverage != nil {
			d.former = d.Port.Coverage.formerSlots(d.Port.Context)
		}
		list(d, r)
	}
}

// hasLed reports whether one of the slots is among the former ones.
func (d Database) hasLed(slots slot.Range) bool {
	for _, former := range d.former {
		if former.First <= slots.Last && slots.First <= former.Last {
			return true
		}
	}
	return false
}
