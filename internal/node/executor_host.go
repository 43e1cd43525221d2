package node

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/executor"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
)

// A node lets one lane run commands for each bytesPerComputingLane of its memory, within these limits. That bounds the
// memory of scripts, and of values whose size is not known yet.
const minComputingLanes, maxComputingLanes, bytesPerComputingLane = 2, 8, 64 << 20

func computingLanes(memoryBytes int64) int64 {
	return min(max(memoryBytes/bytesPerComputingLane, minComputingLanes), maxComputingLanes)
}

// laneMemory implements [executor.Memory].
type laneMemory struct {
	account.Reservation
	node *Node
}

// TryGrow implements [executor.Memory]. The one lane that exceeds the budget gains nothing from another attempt.
func (m *laneMemory) TryGrow(bytes int) bool {
	return bytes <= m.Bytes() || m.TryResize(bytes) || m.TryOversize(bytes) || m.IsOversize()
}

// Await implements [executor.Memory].
func (m *laneMemory) Await(bytes int) bool {
	err := m.Resize(m.node.ctx, bytes, inflightPatience)
	if m.IsOversize() {
		m.node.makeRoom()
	}
	return err == nil
}

// driverLife is how long a goroutine that has driven one lane stays available for further lanes. Growing a new stack
// for each lane would add a tenth to the CPU time of a short script.
const driverLife = time.Second

var errStopped = katakv.Errorf(katakv.CodeClusterDown,
	"this node is stopping, and nothing was changed: connect to another one")

// executorHost implements [executor.Host].
type executorHost struct {
	host
	computing chan struct{} // has a token for each lane that runs commands
	// idleDrivers passes a lane to a goroutine that has finished another one.
	idleDrivers chan *executor.Lane
}

// ClusterTime returns the time on which the nodes agree.
func (h executorHost) ClusterTime() (now int64, agreed bool) { return h.reactor.ClusterTime() }

// Compute implements [executor.Host]. It calls run, which executes cross-shard commands, with a snapshot of the local
// engine, and keeps the engine open meanwhile. If the engine is not open or the node is stopping, run gets nil and
// reads from the shards' leaders instead. At most [computingLanes] calls run at a time.
func (h executorHost) Compute(run func(engine.Reader)) {
	h.computing <- struct{}{}
	defer func() { <-h.computing }()
	m := h.backend.Load()
	// A run reserves only afterwards. It may copy a very large element, and a flush holds one several times too.
	if m != nil && m.engine.WritesLargeRecords() {
		h.makeRoom()
	}
	if m != nil {
		m.readLeases.reading.RLock()
		defer m.readLeases.reading.RUnlock()
	}
	if m == nil || m.readLeases.closed.Load() {
		run(nil)
		return
	}
	snapshot := m.engine.NewSnapshot()
	defer snapshot.Close()
	run(snapshot)
}

// Drive implements [executor.Host]. It hands a lane, a queue of dependent cross-shard commands, to an idle goroutine or
// else to a new one. If the node is stopping, it drives the lane on the caller's goroutine, so that the lane's commands
// still get their error replies.
func (h executorHost) Drive(l *executor.Lane) {
	select {
	case h.idleDrivers <- l:
	default:
		if !h.group.Start(func() { h.driveLanes(l) }) {
			h.drive(l)
		}
	}
}

// driveLanes is a short-lived worker goroutine of the cross-shard executor. It runs l to its end, and then accepts
// further lanes until driverLife has passed. Reusing the goroutine saves the cost of growing a new stack for each lane.
func (h executorHost) driveLanes(l *executor.Lane) {
	life := clock.NewTimer(driverLife)
	defer life.Stop()
	for {
		h.drive(l)
		select {
		case l = <-h.idleDrivers:
		case <-life.C:
			return
		case <-h.group.Stopped():
			return
		}
	}
}

// drive executes the batches that a lane of the cross-shard executor produces, one at a time, until it has no more.
// While the node is stopping it fails each batch instead of leaving the loop, so that the lane still finishes and
// answers its clients.
func (h executorHost) drive(l *executor.Lane) {
	for batch := l.Next(); batch != nil; batch = l.Next() {
		select {
		case <-h.group.Stopped():
			batch.Refuse(errStopped)
		default:
			h.execute(context.Background(), batch)
		}
	}
}

// snapshotForListings is [executor.Config.Snapshot]. It drops an error: if the cause lasts, the executor's own requests
// meet it.
func (n *Node) snapshotForListings(database uint8) executor.Snapshot {
	snapshot, _ := n.Pins.Take(n.ctx, pinning.Scope{Counted: 1 << database})
	if snapshot == nil {
		return nil
	}
	return snapshot
}

// executeStage executes one stage of a pipeline, a batch whose calls need no further ordering, and waits for its
// replies. A transaction or script that needs keys of several shards at once goes to the cross-shard executor, and
// anything else to [Node.execute]. Cross-shard commands and scripts are recorded for the activity summary.
func (n *Node) executeStage(ctx context.Context, stage *router.Batch) {
	topology := n.Topology()
	if stage.Atomic != nil && topology.Map != nil && topology.Sharded() {
		n.Activity.RecordCrossShardCommands(clock.Wall(), len(stage.Calls))
	}
	if stage.Receiver != nil {
		defer stage.Receiver.Claim(stage.Calls)
	}
	if executor.Needed(stage) && topology.Map != nil {
		n.submitToExecutor(ctx, stage)
		return
	}
	err := n.awaitFlushedShards(ctx, stage, topology)
	if err == nil {
		err = executor.DivideLarge(stage, topology)
	}
	if err != nil {
		stage.Refuse(err)
		return
	}
	n.execute(ctx, stage)
	n.recordRefusedScripts(stage.Calls)
}

// submitToExecutor runs a stage in the cross-shard executor, and waits for its replies.
func (n *Node) submitToExecutor(ctx context.Context, original *router.Batch) {
	stage := *original
	// The executor asks the batch's Client whether the caller has gone. Without a connection, ctx decides.
	if stage.Client == nil {
		stage.Client = &waiter{ctx: ctx}
	}
	n.recordCrossShardScripts(stage.Calls)
	route := func(b router.Batch) { n.readOrRoute(ctx, &b) }
	if stage.Provisional == nil || !n.tryExecutor(stage) && stage.EndProvisional(route) {
		n.awaitExecutor(stage)
	}
}

func (n *Node) awaitExecutor(stage router.Batch) {
	done := make(chan struct{})
	n.executor.Submit(stage, func() { close(done) })
	<-done
}

// recordCrossShardScripts records the scripts whose declared keys are in several shards.
func (n *Node) recordCrossShardScripts(calls []router.Call) {
	for i := range calls {
		n.recordScripts(calls[i].Operation, false)
	}
}

// recordRefusedScripts records the scripts that their shard has refused because they use undeclared keys of another.
func (n *Node) recordRefusedScripts(calls []router.Call) {
	for i := range calls {
		if calls[i].Reply.LacksSlots() {
			n.recordScripts(calls[i].Operation, true)
		}
	}
}

// recordScripts adds the cross-shard scripts in op to the activity summary. With undeclared set, it records those whose
// declared keys are in one shard, and which must therefore have used undeclared keys. Otherwise it records those whose
// declared keys span shards. op is a copy, because EachScript may rebuild it.
func (n *Node) recordScripts(op command.Operation, undeclared bool) {
	txn.EachScript(&op, func(script *command.Operation) {
		inOneShard := script.NumKeys() == 0 || n.Topology().InOneShard(script)
		if source, by := scripting.ScriptOf(script); by == scripting.BySource && inOneShard == undeclared {
			n.Activity.RecordCrossShard(clock.Wall(), n.scripts.Name(source), script, undeclared)
		}
	})
}
