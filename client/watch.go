package client

import (
	"context"
	"errors"
	"hash/maphash"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/syntax"
)

// EventKind says what an [Event] reports.
type EventKind int

const (
	// EventSet has the present record of a key that is new to the watch, or has changed.
	EventSet EventKind = iota + 1
	// EventDeleted has the key of an earlier EventSet, which was deleted or has expired.
	EventDeleted
	// EventSynced says that the events so far add up to the present state. It follows the first records, and the
	// changes that were missed during an interruption.
	EventSynced
	// EventInterrupted says that no node serves the watch. The client keeps trying, and EventSynced follows once it has
	// succeeded.
	EventInterrupted
)

var eventNames = map[EventKind]string{
	EventSet: "set", EventDeleted: "deleted", EventSynced: "synced", EventInterrupted: "interrupted",
}

// String returns "set", "deleted", "synced" or "interrupted".
func (k EventKind) String() string { return eventNames[k] }

// Event is one step of a watch.
type Event struct {
	Kind EventKind
	// Entry is complete for [EventSet], and has only the key for [EventDeleted].
	Entry
	// Cause is the error behind an [EventInterrupted].
	Cause error
}

const observeName = "KATA OBSERVE"

var errWatchedOption = errors.New("the range of a watch takes only a prefix, bounds and KeysOnly")

// Watch returns the present keys of a range, then [EventSynced], and then their changes:
//
//	for event, err := range c.Watch(ctx, client.Prefix("config/")) {
//		if err != nil {
//			return err
//		}
//		switch event.Kind {
//		case client.EventSet:
//			settings[event.Key] = event.Value
//		case client.EventDeleted:
//			delete(settings, event.Key)
//		}
//	}
//
// The first records reflect every write that was acknowledged before the loop began. Each key then only moves forward.
// A watch delivers the latest state, not every write: it may skip versions, and events of different keys have no order.
// So a slow loop loses nothing, and holds nobody up.
//
// After any failure of a node or the network, the watch continues by itself with what has changed meanwhile. It ends
// with an error only if ctx ends, the client is closed, or no retry can help, as without permission. Each watch has a
// connection of its own, and keeps the name and revision of each key.
func (c Commands) Watch(ctx context.Context, r Range) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		invalid := c.set.checkDatabase()
		hasListingOption := r.query.After != nil || r.reverse || r.unordered || r.isLimited
		if hasListingOption {
			invalid = errWatchedOption
		}
		if invalid != nil {
			yield(Event{}, refused(observeName, invalid))
			return
		}
		w := watch{Commands: c, keys: r.query.Range, known: map[string]knownKey{}, yield: yield}
		k := &call{args: syntax.ObserveCommand(w.keys, r.query.KeysOnly), onDatabase: true}
		k.chooseDatabase(&c.set, c.client.routes.Load() == nil)
		w.command = k.frame(nil, &c.set, nil)
		w.run(ctx)
	}
}

// WatchKey is [Commands.Watch] for one key. If that is absent, the first event is [EventSynced].
func (c Commands) WatchKey(ctx context.Context, key string) iter.Seq2[Event, error] {
	return c.Watch(ctx, Range{query: keyrange.Query{Range: keyrange.OfKey(given(key))}})
}

// watch is the state of one loop over [Commands.Watch].
type watch struct {
	Commands
	keys    keyrange.Range
	command [][]byte
	yield   func(Event, error) bool

	// known has the keys that the caller has got. resets counts how often a node has begun to send all records.
	known  map[string]knownKey
	resets int
	// failures counts the attempts since the last EventSynced.
	failures int
	stopped  bool
}

var valueSeed = maphash.MakeSeed()

type knownKey struct {
	revision katakv.Revision
	// value is a hash. The value can change without the revision: with the permission to read a document, or if an
	// address now leads to another cluster.
	value uint64
	// reset is the [watch.resets] at which a node has last sent the key.
	reset int
}

func (w *watch) run(ctx context.Context) {
	for {
		err := w.follow(ctx, w.chooseNode())
		if w.stopped {
			return
		}
		failure := &Error{Command: observeName, Outcome: katakv.OutcomeNotApplied, Err: err}
		if classify(err) == stepDone {
			w.yield(Event{}, failure)
			return
		}
		deadline, hasDeadline := ctx.Deadline()
		isOverdue := hasDeadline && !time.Now().Before(deadline) // the socket may notice that before ctx does
		hasEnded := isOverdue || ctx.Err() != nil || w.client.lifetime.Err() != nil
		if w.failures == 0 && !hasEnded {
			w.send(Event{Kind: EventInterrupted, Cause: failure})
		}
		if w.stopped {
			return
		}
		ended := w.client.sleep(ctx, retryDelays.Delay(w.failures))
		if ended != nil {
			w.yield(Event{}, refused(observeName, ended))
			return
		}
		w.failures++
	}
}

// chooseNode prefers the leader of the keys, which learns of their changes first.
func (w *watch) chooseNode() *node {
	database := uint8(w.set.database)
	slots, known := w.keys.WatchedSlots(database), w.client.routes.Load()
	if known == nil || slots == slot.All || w.failures > 0 {
		return w.client.anyNode()
	}
	held := &known.ranges[known.find(slots.First)]
	return w.client.healthiest(1+len(held.Followers), 0, held.replica)
}

// follow delivers the pages of one node, until that fails or the caller stops.
func (w *watch) follow(ctx context.Context, n *node) error {
	conn, err := n.dialWatch(ctx)
	if err != nil {
		return err
	}
	defer n.drop(conn)
	for !w.stopped {
		var reply Value
		conn.allowBlocking(keyrange.WatchHeartbeat)
		err = conn.send(w.command)
		if err == nil {
			conn.exchange(ctx, 1, func(v Value, failure error) { reply, err = v, failure })
		}
		if err == nil {
			err = w.deliver(reply)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deliver sends the events of a page that are news to the caller.
func (w *watch) deliver(reply Value) error {
	if len(reply.Elems) != 4 {
		return unexpected(reply)
	}
	isReset, isSynced := reply.Elems[0].Int != 0, reply.Elems[1].Int != 0
	records, err := keyrange.Unpack(reply.Elems[3].Bytes, int(reply.Elems[2].Int))
	if err != nil {
		return unexpected(reply)
	}
	if isReset {
		w.resets++
	}
	for i := range records {
		w.record(entryOf(&records[i]))
	}
	if !isSynced {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(w.known)) {
		if w.known[key].reset != w.resets {
			w.record(Entry{Key: key})
		}
	}
	w.failures = 0
	w.send(Event{Kind: EventSynced})
	return nil
}

// record notes the state of a key, and sends an event if that has changed. An absent key has the revision zero.
func (w *watch) record(e Entry) {
	before, value := w.known[e.Key], maphash.Bytes(valueSeed, e.Value)
	hasChanged := before.revision != e.Revision || e.Revision != 0 && before.value != value
	event := Event{Kind: EventSet, Entry: e}
	if e.Revision == 0 {
		delete(w.known, e.Key)
		event = Event{Kind: EventDeleted, Entry: Entry{Key: e.Key}}
	} else {
		w.known[e.Key] = knownKey{e.Revision, value, w.resets}
	}
	if hasChanged {
		w.send(event)
	}
}

func (w *watch) send(e Event) { w.stopped = w.stopped || !w.yield(e, nil) }

// dialWatch opens a connection that [node.interruptWatches] closes. The caller must drop it.
func (n *node) dialWatch(ctx context.Context) (*Conn, error) {
	conn, err := n.dial(ctx)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.watches[conn] = struct{}{}
	return conn, nil
}

var errNodeIsSilent = errors.New("the node does not answer")

// interruptWatches sends the watches of a node elsewhere. They could not tell that it hangs before their next heartbeat
// is overdue.
func (n *node) interruptWatches() {
	n.mu.Lock()
	conns := slices.Collect(maps.Keys(n.mu.watches))
	n.mu.Unlock()
	for _, conn := range conns {
		_ = conn.closeWith(&ConnError{Addr: n.addr, Doing: "watch", Err: errNodeIsSilent})
	}
}
