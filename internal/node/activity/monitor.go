package activity

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/command"
)

// A monitor pulls events from a feed on each other node, one page at a time. Pushing them could fill the queue between
// two nodes, which forwarded commands share.
const (
	// MaxMonitors bounds the monitors of a node, because each multiplies the traffic between nodes.
	MaxMonitors = 16
	// pollInterval is the pause after a page that has emptied its feed.
	pollInterval = 50 * time.Millisecond
	// feedLease is how long a feed outlives its last poll, in case the monitor's node has failed.
	feedLease = 10 * time.Second
	// maxFeedBytes is how far a monitor may lag behind one node. maxPageBytes limits the delay of other messages.
	maxFeedBytes, maxPageBytes = 32 << 20, 1 << 20
)

var errManyMonitors = fmt.Errorf("this node already has %d monitors: close one, or use another node", MaxMonitors)

// Sink receives the events of a monitor. Its methods are called concurrently and must not block.
type Sink interface {
	Show(events []Event)
	// Overflow says that events were lost because the monitor lags too far behind.
	Overflow()
}

type feedID struct {
	node    katakv.NodeID
	monitor uint64
}

// feed holds events for a monitor on another node.
type feed struct {
	events     []Event
	bytes      int
	overflowed bool
	polled     time.Time
}

type feedPage struct {
	Events           []Event
	More, Overflowed bool
}

// monitors distributes the commands of this node's clients.
type monitors struct {
	listeners *atomic.Int32

	mu    sync.Mutex
	sinks []Sink // replaced, never changed
	feeds map[feedID]*feed
}

// Monitor implements MONITOR: it passes to sink all commands of the nodes in scope that start after it has returned,
// until stop is called. Local commands are pushed to the sink. Those of each other node are polled by a goroutine. The
// sink must be comparable.
func (h *Hub) Monitor(ctx context.Context, scope Scope, sink Sink) (stop func(), err error) {
	if !h.monitors.addSink(sink) {
		return nil, errManyMonitors
	}
	ctx, cancel := context.WithCancel(ctx)
	var relays, opened sync.WaitGroup
	id, known := h.queries.newID(), h.peers(scope)
	// A peer buffers commands only from its first poll on, so Monitor waits for that poll before it returns.
	for _, peer := range known {
		opened.Add(1)
		relays.Go(func() {
			h.relayPage(ctx, peer, id, sink, queryTimeout)
			opened.Done()
			h.relay(ctx, peer, id, sink)
		})
	}
	opened.Wait()
	relays.Go(func() { // for nodes that join
		for scope == Cluster && clock.Sleep(ctx, queryTimeout) == nil {
			for _, peer := range h.peers(scope) {
				if !slices.Contains(known, peer) {
					known = append(known, peer)
					relays.Go(func() { h.relay(ctx, peer, id, sink) })
				}
			}
		}
	})
	return func() {
		h.monitors.removeSink(sink)
		cancel()
		relays.Wait()
	}, nil
}

// relay polls a peer for the commands of its clients and passes them to a monitor's sink, until ctx ends. It pauses
// only when the peer has no more buffered. At the end it tells the peer to stop buffering.
func (h *Hub) relay(ctx context.Context, peer katakv.NodeID, id uint64, sink Sink) {
	for more := false; more && ctx.Err() == nil || clock.Sleep(ctx, pollInterval) == nil; {
		more = h.relayPage(ctx, peer, id, sink, feedLease/2)
	}
	h.send(peer, 0, encode(&query{Kind: queryEndFeed, ID: id}))
}

// relayPage fetches one page of the commands that a peer has buffered for a monitor, and passes it to the sink. It
// reports whether the peer has more. If the peer's buffer has overflowed, the sink is notified of the loss instead.
func (h *Hub) relayPage(ctx context.Context, peer katakv.NodeID, id uint64, sink Sink, timeout time.Duration) bool {
	r := Ask[response](ctx, h, peer, query{Kind: queryEvents, ID: id}, timeout)
	switch {
	case r == nil || r.Feed == nil:
		return false
	case r.Feed.Overflowed:
		sink.Overflow()
		return false
	}
	sink.Show(r.Feed.Events)
	return r.Feed.More
}

// addSink registers a local MONITOR client, or returns false if there are MaxMonitors already. The slice is copied on
// write, because [monitors.publish] iterates over it without the lock.
func (m *monitors) addSink(sink Sink) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.sinks) == MaxMonitors {
		return false
	}
	m.sinks = append(slices.Clip(m.sinks), sink)
	m.listeners.Add(1)
	return true
}

func (m *monitors) removeSink(sink Sink) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sinks = slices.DeleteFunc(slices.Clone(m.sinks), func(s Sink) bool { return s == sink })
	m.listeners.Add(-1)
}

// poll serves a MONITOR client on another node: it removes and returns about maxPageBytes of the commands that are
// buffered in that monitor's feed. The first poll creates the feed. Each poll renews its lease, without which
// [monitors.publish] drops it.
func (m *monitors) poll(now time.Time, id feedID) feedPage {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := m.feeds[id]
	if f == nil {
		if f = new(feed); m.feeds == nil {
			m.feeds = make(map[feedID]*feed)
		}
		m.feeds[id] = f
		m.listeners.Add(1)
	}
	n, size := 0, 0
	for ; n < len(f.events) && size < maxPageBytes; n++ {
		size += f.events[n].bytes()
	}
	page := feedPage{Events: slices.Clone(f.events[:n]), More: n < len(f.events), Overflowed: f.overflowed}
	clear(f.events[:n])
	f.events, f.bytes, f.polled = f.events[n:], f.bytes-size, now
	return page
}

func (m *monitors) endFeed(id feedID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.endFeedLocked(id)
}

func (m *monitors) endFeedLocked(id feedID) {
	if m.feeds[id] != nil {
		delete(m.feeds, id)
		m.listeners.Add(-1)
	}
}

// publish passes a client's executed commands to all MONITOR clients: directly to those on this node, and into a buffer
// (feed) for each on another node. As in Redis, administrative commands are left out. A feed that has not been polled
// for feedLease is dropped, since its node may have failed. One that exceeds maxFeedBytes is emptied and marked as
// overflowed.
func (m *monitors) publish(now time.Time, client Client, commands []Command) {
	m.mu.Lock()
	sinks, feeds := m.sinks, len(m.feeds)
	m.mu.Unlock()
	if len(sinks)+feeds == 0 {
		return
	}
	events, size := make([]Event, 0, len(commands)), 0
	for i := range commands {
		if !commands[i].Operation.Spec.Flags.Has(command.SpecAdmin) {
			events = append(events, newEvent(now, client, &commands[i]))
			size += events[len(events)-1].bytes()
		}
	}
	for _, sink := range sinks {
		sink.Show(events)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, f := range m.feeds {
		switch {
		case now.Sub(f.polled) > feedLease:
			m.endFeedLocked(id)
		case f.overflowed || f.bytes+size > maxFeedBytes:
			f.events, f.bytes, f.overflowed = nil, 0, true
		default:
			f.events, f.bytes = append(f.events, events...), f.bytes+size
		}
	}
}
