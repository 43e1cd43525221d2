package server

import (
	"strings"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// workspace holds the batch and the replies that a connection works on (it is unrelated to package kv/workspace). Idle
// connections have none.
type workspace struct {
	// topology is the one by which the batch was collected, and once it has run the one after that.
	topology *router.Topology
	batchState
	// calls is the batch: the data commands since the last control command.
	calls []router.Call
	// envelopes has one element for each call.
	envelopes []envelope
	// multis has the commands of each call that is a transaction, until its reply is written; see addMulti.
	multis   [][]queuedCommand
	tally    dispatch.Tally
	metered  meteredRequest
	deferred []deferred

	writer *resp.Writer
	// replyStart is where in writer the reply to the running control command begins.
	replyStart int
	// arena is reusable memory for the arguments of reads. arenaLent is set if the parser has used it in this turn.
	arena     *resp.Arena
	arenaLent bool
}

// batchState is the part of a workspace that is zero at the start of each batch.
type batchState struct {
	bytes int
	// writes is set if one of the calls writes, and asksFrequency if one is OBJECT FREQ, which may wait for other
	// nodes.
	writes, asksFrequency bool
	// defers is set if one of the deferred commands is a control command.
	defers bool
	// publishes is set once the batch has a PUBLISH, or a transaction with any control command. Those are executed when
	// their replies are written, so later scripts keep their messages until then too.
	publishes bool
	// control is the command that ended the batch because the server answers it itself, or nil.
	control     *command.Spec
	controlArgs [][]byte
	// unbatched is set if control is a data command outside MULTI.
	unbatched *unbatched
	// malformed is set if the batch has ended at input that is not RESP.
	malformed error
	// candidate is what must pass CLIENT PAUSE next.
	candidate candidate

	// The calls before position encoded are answered, and those from started up to until are to be started. answered
	// counts the deferred commands that are answered.
	encoded, started, until, answered int
	// running is the batch of the calls that were started last.
	running router.Batch
	// counted is set once the statistics have the batch. rerunsWithShare is set while calls run again with a share of
	// the budget for their replies, and resumed when postponed calls are about to start.
	counted, rerunsWithShare, resumed bool
	// failed is set once a write among the answered calls has failed, so that later messages must not be published.
	failed bool
}

// workspaces is shared by all servers of the process. It holds about as many as there are busy connections.
var workspaces = sync.Pool{New: func() any { return &workspace{writer: resp.NewWriter(nil, resp.Protocol2)} }}

func (c *conn) takeWorkspace() *workspace {
	w := workspaces.Get().(*workspace)
	w.writer.SetProtocol(c.protocol)
	w.writer.SetRESP2Modules(c.resp2Modules)
	return w
}

// release gives the workspace back to the pool, without the references of the last batch. Its slices are bounded by
// maxBatchCommands; the writer bounds itself.
func (w *workspace) release() {
	w.clear()
	w.writer.Reset()
	workspaces.Put(w)
}

// clear empties the batch and drops its references, so that the pool keeps no values alive.
func (w *workspace) clear() {
	w.topology, w.batchState = nil, batchState{}
	clear(w.calls)
	clear(w.envelopes)
	clear(w.deferred)
	w.calls, w.envelopes, w.deferred, w.multis = w.calls[:0], w.envelopes[:0], w.deferred[:0], nil
	w.tally.Clear()
}

// add appends a call to the batch, and returns it.
func (w *workspace) add(op *command.Operation, e envelope) *router.Call {
	w.bytes += op.Bytes()
	w.writes = w.writes || op.Writes()
	w.envelopes = append(w.envelopes, e)
	w.calls = append(w.calls, router.Call{})
	call := &w.calls[len(w.calls)-1]
	call.Operation, call.KeepsMessages = *op, w.publishes
	return call
}

func (w *workspace) full() bool {
	return len(w.calls)+len(w.deferred) >= maxBatchCommands || w.bytes >= maxBatchBytes
}

// checkOperation returns an error if the operation exceeds a limit or needs a higher feature level than the cluster
// has.
func (c *conn) checkOperation(op *command.Operation, topology *router.Topology) *katakv.Error {
	if t := txn.Of(op); t != nil {
		return c.checkTransaction(t, topology)
	}
	if level := op.FeatureLevel(); level > topology.Map.FeatureLevel {
		return command.FeatureLevelError(op.Spec.FullName(), level, topology.Map.FeatureLevel)
	}
	if have := topology.Map.FeatureLevel; have < feature.CrossShardTransactions && op.KeylessIdempotent() {
		return command.FeatureLevelError("a request id for a script without keys", feature.CrossShardTransactions, have)
	}
	return c.limits.Check(op)
}

// checkTransaction checks the commands and watched keys of KATA TRANSACTION against the size limits and the cluster's
// feature level.
func (c *conn) checkTransaction(t *txn.Transaction, topology *router.Topology) *katakv.Error {
	for i := range t.Commands {
		if err := c.checkOperation(&t.Commands[i], topology); err != nil {
			return err
		}
	}
	for _, w := range t.Watched {
		if err := c.limits.CheckKey(w.Key); err != nil {
			return err
		}
	}
	if !t.OneSlot() && topology.Map.FeatureLevel < feature.CrossShardTransactions {
		return c.crossSlot()
	}
	return nil
}

// endCachingChoice must be called after each command but CLIENT. CLIENT CACHING applies to the next command, even a
// rejected one, or to the whole transaction that it begins.
func (c *conn) endCachingChoice() {
	if !c.transaction.open {
		c.push.EndCachingChoice()
	}
}

// endCachingChoiceAfter is endCachingChoice for a control command.
func (c *conn) endCachingChoiceAfter(spec *command.Spec) {
	if c.push.Tracking().On() && !keepsCachingChoice(spec) {
		c.endCachingChoice()
	}
}

// keepsCachingChoice reports whether CLIENT CACHING stays in effect after a command, as it does in Redis.
func keepsCachingChoice(spec *command.Spec) bool {
	name := spec.FullName()
	return strings.HasPrefix(name, "client|") && name != "client|setinfo"
}

// discardEncoded empties the writer.
func (c *conn) discardEncoded() {
	c.w.writer.Reset()
	c.w.replyStart = 0
}
