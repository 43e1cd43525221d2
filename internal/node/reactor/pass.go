package reactor

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/expiry"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// Event is an input for a core. Exactly one group of fields is set.
type Event struct {
	Request *replica.Request

	From katakv.NodeID
	Raft *wire.RaftBatch

	Durable uint64 // the log batches up to this one are durable

	Do func(*core.Core) error
	// Observes is set if Do only reads the status of the core, and so may also run while a script interrupts a pass.
	Observes bool
	// tick is set if Do advances Raft's timers.
	tick bool
}

// Searched returns the event that passes the result of a search for expired keys to its core.
func Searched(s *expiry.Search) Event {
	return Event{Do: func(c *core.Core) error {
		c.ExpirySearched(s)
		return nil
	}}
}

// deliver passes the event to the core, which only records it: the next Pass does the work.
func (e *Event) deliver(c *core.Core) error {
	switch {
	case e.Request != nil:
		c.Submit(e.Request)
	case e.Raft != nil:
		c.Receive(e.From, e.Raft)
	case e.Do != nil:
		return e.Do(c)
	default:
		c.LogDurable(e.Durable)
	}
	return nil
}

// maxQueuedTicks is how many of the ticks count that have waited for a busy core. It has sent no heartbeats meanwhile.
// With all of them, its leaders would step down before any follower could answer.
const maxQueuedTicks = core.DefaultHeartbeatTicks

// deliverAll passes queued events to a core in order, but drops all Raft ticks except the newest maxQueuedTicks. Ticks
// pile up while a core is busy and sends no heartbeats. With all of them at once, its leaders would step down before
// any follower could answer.
func deliverAll(state *core.Core, events []Event) error {
	surplus := -maxQueuedTicks
	for i := range events {
		if events[i].tick {
			surplus++
		}
	}
	for i := range events {
		if events[i].tick && surplus > 0 {
			surplus--
		} else if err := events[i].deliver(state); err != nil {
			return err
		}
	}
	return nil
}

// RunPass gives a core all events that wait for it, runs one pass, and carries out the effects. After an error the node
// must stop.
func (m *Reactor) RunPass(c Core, state *core.Core, events []Event) error {
	if err := deliverAll(state, events); err != nil {
		return err
	}
	// The clock is read after the events were taken, so it is later than the arrival of every request in this pass.
	// With an earlier time, a lease that had expired before a read arrived could still seem valid.
	state.SetGrants(m.host.Grants())
	state.SetTime(m.host.Time())
	if state.NeedsUsages() {
		state.SetUsages(m.allUsages())
	}
	fx, err := state.Pass()
	if err != nil {
		return err
	}
	m.carry(c, state, &fx)
	state.Reuse(fx.Completions)
	if fx.More || state.HasWork() {
		c.Wake()
	}
	return nil
}

// carry carries out the effects of a core's pass: it hands the log batch to the log writer, sends Raft messages, starts
// background work, and finally releases the replies. The log batch goes first, since replies wait for its sync.
func (m *Reactor) carry(c Core, state *core.Core, fx *core.Effects) {
	c.Passed(*fx)
	if fx.Log != nil {
		c.Write(fx.Log, fx.LogSeq)
	}
	// Frames do not wait for the sync, so the leader's disk and those of its followers write in parallel (Raft thesis
	// 10.2.1). That is safe because the core holds back every message that vouches for the disk, including the leader's
	// acknowledgement to itself, until [core.Core.LogDurable].
	for _, f := range fx.Frames {
		if !m.host.Send(f.To, f.Message) {
			state.NotSent(f)
		}
	}
	for _, s := range fx.Sends {
		c.Stream(s)
	}
	for _, job := range fx.Retentions {
		c.Retain(job)
	}
	for _, in := range fx.Installs {
		c.Do(&Work{Install: &in})
	}
	if len(fx.Destroyed) > 0 || len(fx.Divided) > 0 || fx.Freed || fx.Flush {
		c.Do(&Work{Destroyed: fx.Destroyed, Divided: fx.Divided})
	}
	if fx.Map != nil {
		m.host.Adopt(fx.Map)
	}
	for _, read := range fx.LongReads {
		c.RunLongRead(read)
	}
	for _, w := range fx.WarmUps {
		c.WarmUp(w)
	}
	for _, search := range fx.ExpirySearches {
		c.SearchExpired(search)
	}
	for _, measure := range fx.Measures {
		c.Measure(measure)
	}
	// These shards have paused their writes for a consistent cut. The timer resumes them if no request does.
	for _, shard := range fx.Held {
		c.PutLater(replica.MaxHold, Event{Do: func(state *core.Core) error { state.ResumeWrites(shard); return nil }})
	}
	if unfinished := fx.Unfinished; len(unfinished) > 0 {
		m.Route(func(r *router.Router) { r.TakeOver(m.host.Monotonic(), m.host.Boot(), unfinished) })
	}
	if fx.ClockStep != nil {
		m.recordShardStep(fx.ClockStep)
	}
	for i := range fx.Audits {
		c.Audit(&fx.Audits[i])
	}
	if len(fx.Findings) > 0 {
		e := Propose(fx.Findings...)
		m.host.Run(&e)
	}
	if len(fx.Sizes) > 0 {
		m.recordUsages(fx.Sizes)
	}
	m.recordTroubles(fx.Troubles)
	// Replies go last. Passed must have stored the pins of snapshots before their requesters are answered.
	m.Answered(fx.Leaderships, fx.Completions)
}

// Work makes changes of the state engine durable for a core: a snapshot, or else what has changed in the engine.
type Work struct {
	Install *replica.SnapshotInstall
	// Destroyed are replicas whose state was deleted, and Divided are new shards that splits have made.
	Destroyed []raftlog.ReplicaKey
	Divided   []katakv.ShardID
}

// Run installs a received snapshot, or else flushes the engine, for example to make the creation or deletion of
// replicas durable. The engine has no log of its own, so a crash would otherwise undo those changes. Run blocks, and is
// called outside the core. After an error the node must stop.
func (w *Work) Run(e engine.Engine) error {
	if w.Install != nil {
		if _, err := w.Install.Installation.Commit(); err != nil {
			return fmt.Errorf("install snapshot of %v: %w", w.Install.Shard, err)
		}
		return nil
	}
	if err := e.Flush(); err != nil {
		return fmt.Errorf("flush the state engine after replicas were made or destroyed: %w", err)
	}
	return nil
}

// Finished notifies the cores that the [Work] of core c is durable. After a snapshot, its replica continues. After a
// flush, the log may drop the entries of destroyed replicas, and the replicas of new shards may start. All cores are
// notified of those shards, because another core may own them.
func (m *Reactor) Finished(c Core, w *Work) {
	if w.Install != nil {
		c.Put(Event{Do: func(state *core.Core) error { return state.SnapshotInstalled(w.Install.Shard) }})
		return
	}
	if len(w.Destroyed) > 0 {
		c.Put(Event{Do: func(state *core.Core) error { state.Forget(w.Destroyed); return nil }})
	}
	for _, c := range m.host.Cores() {
		c.Put(Event{Do: func(state *core.Core) error { return state.StartReplicas(w.Divided) }})
	}
}
