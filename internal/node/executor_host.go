package node

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/executor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
)

// maxComputingLanes limits how many lanes run commands at a time, because a script may take 128 MiB.
const maxComputingLanes = 8

// driverLife is for how long a goroutine takes further lanes. Growing a new stack for each would add a tenth to the CPU
// time of a short script.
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
func (h executorHost) ClusterTime() (now int64, agreed bool) { return h.machine.ClusterTime() }

// Compute keeps the engine open while run reads a snapshot.
func (h executorHost) Compute(run func(engine.Reader)) {
	h.computing <- struct{}{}
	defer func() { <-h.computing }()
	m := h.backend.Load()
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

// Drive runs a lane on a goroutine of its own.
func (h executorHost) Drive(l *executor.Lane) {
	select {
	case h.idleDrivers <- l:
	default:
		if !h.group.Start(func() { h.driveLanes(l) }) {
			h.drive(l)
		}
	}
}

// driveLanes drives a lane, and further ones until driverLife is over.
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

func (h executorHost) drive(l *executor.Lane) {
	for batch := l.Next(); batch != nil; batch = l.Next() {
		select {
		case <-h.group.Stopped():
			batch.Refuse(errStopped)
		default:
			h.execute(context.Background(), *batch)
		}
	}
}

// executeStage executes a batch that needs no ordering by package pipeline.
func (n *Node) executeStage(ctx context.Context, stage router.Batch) {
	if !executor.Needed(&stage) || n.Topology().Map == nil {
		n.execute(ctx, stage)
		n.recordRefusedScripts(stage.Calls)
		return
	}
	if stage.Client == nil {
		stage.Client = &waiter{ctx: ctx}
	}
	n.recordCrossShardScripts(stage.Calls)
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

// recordScripts takes a copy of the operation, because EachScript may rebuild it.
func (n *Node) recordScripts(op command.Operation, undeclared bool) {
	txn.EachScript(&op, func(script *command.Operation) {
		inOneShard := script.NumKeys() == 0 || n.Topology().InOneShard(script)
		if source, by := scripting.ScriptOf(script); by == scripting.BySource && inOneShard == undeclared {
			n.Activity.RecordCrossShard(clock.Wall(), n.scripts.Name(source), script, undeclared)
		}
	})
}
