package executor

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/workspace"
)

var errFlush = katakv.Errorf(katakv.CodeCrossSlot, "FLUSHDB and FLUSHALL cannot be in a transaction with scripts, or "+
	"with commands like RENAME whose keys are in several slots; nothing was changed: send the flush separately")

// Needed reports whether a batch must run in the executor instead of going to the router. That is the case for a
// transaction with a command that cannot be divided among shards, such as RENAME across slots, or that may use
// undeclared keys, such as a script.
func Needed(batch *router.Batch) bool {
	if batch.Atomic == nil {
		return false
	}
	if batch.Atomic.Encoding != command.NoEncoding {
		return true
	}
	mayUseOtherKeys, alone := false, len(batch.Calls) == 1 && len(batch.Atomic.Watched) == 0
	for i := range batch.Calls {
		op := &batch.Calls[i].Operation
		_, _, flushes := keyspace.FlushRangeOf(op)
		switch {
		case flushes:
		case op.NumKeys() == 0, keyspace.IsTransfer(op), txn.Of(op) != nil:
			return true
		case op.Spec.Join == command.JoinNone && !op.OneSlot() && (!alone || op.Spec.Name != "msetnx"):
			return true // the coordinator divides an MSETNX that is alone
		case pipeline.MayUseOtherKeys(op):
			mayUseOtherKeys = true
		}
	}
	// If the executor cannot run one of the commands, the router gets the transaction, even though it may use
	// undeclared keys.
	return mayUseOtherKeys &&
		!slices.ContainsFunc(batch.Calls, func(call router.Call) bool { return unsupported(call.Operation) != nil })
}

// unsupported returns an error if the executor cannot run one of the commands on a workspace: a flush, or a KATA
// command. KATA commands reply with revisions, which are unknown before the commit.
func unsupported(commands ...command.Operation) *katakv.Error {
	for i := range commands {
		op := &commands[i]
		if _, _, flushes := keyspace.FlushRangeOf(op); flushes {
			return errFlush
		}
		if op.Spec.Group == command.GroupKata {
			return katakv.Errorf(katakv.CodeCrossSlot, "'%s' cannot be in a transaction with commands like "+
				"RENAME whose keys are in several slots: give all keys one hash tag", op.Spec.FullName())
		}
	}
	return nil
}

// member is the request of one client.
type member struct {
	workspace.Member
	batch   router.Batch
	done    func()
	arrived time.Duration
	id      *requestID // nil if the request has none
	swap    *swap      // nil unless the request is SWAPDB

	// packed is set if the client has sent the commands as one [txn.Transaction].
	packed bool

	// keys are those that the commands name, and after a run those that they have used.
	keys   []kv.UsedKey
	result workspace.Result
	// listed has the [txn.ShardKey] of each shard whose keys it has listed in any attempt.
	listed []kv.UsedKey
	// onlyLists is set if it has used no key besides, so that a snapshot will do. It implies alone.
	onlyLists bool
	// conflicts counts the attempts that have failed validation.
	conflicts int
	// expiries counts those of them during which a key has expired. lead is the [schedule.lead] of the next attempt.
	expiries int
	lead     int64
	// slow is set once an attempt has failed validation after a slow run, or after its reservations had run out.
	slow bool
	// doubt is set once an attempt may have taken effect.
	doubt *katakv.Error
	// recreated is set if a watched key that was absent has existed since.
	recreated bool
	// full is set if a shard has reported that the database is full.
	full bool
	// alone gives the member a group of its own, and isolated also a lane of its own.
	alone, isolated bool
	// moved and stalled are set once it has left a lane: for one with its undeclared keys, or because of no progress.
	moved, stalled bool
}

// newMember wraps a client's atomic batch as a request for a lane. It collects the keys that choose the lane, and
// prepares the special cases: SWAPDB, a request id, and a transaction packed into one command. A traced request and
// SWAPDB are never grouped with others.
func newMember(batch router.Batch, done func(), topology *router.Topology, now time.Duration) *member {
	m := &member{batch: batch, done: done, arrived: now, alone: batch.Journey != nil || batch.Provisional != nil}
	m.Encoding = batch.Atomic.Encoding
	m.Watched, m.Commands = batch.Atomic.Watched, make([]command.Operation, len(batch.Calls))
	for i := range batch.Calls {
		op := &batch.Calls[i].Operation
		m.Commands[i] = *op
		for k := range min(op.NumKeys(), maxLaneKeys-len(m.keys)) {
			m.keys = append(m.keys, kv.UsedKey{DB: op.DB, Key: string(op.Key(k))})
		}
	}
	for i := range m.Watched {
		m.keys = append(m.keys, keyOf(&m.Watched[i]))
	}
	if first, second, swaps := keyspace.SwappedDatabases(&m.Commands[0]); swaps {
		m.swap, m.alone = &swap{{database: first}, {database: second}}, true
		m.keys = []kv.UsedKey{{DB: first, Key: txn.WholeDatabase}, {DB: second, Key: txn.WholeDatabase}}
	}
	if idempotent := batch.Atomic.Idempotent; idempotent != nil {
		topology.CompleteRetention(idempotent)
		m.id = newRequestID(idempotent, m)
	}
	if t := txn.Of(&m.Commands[0]); t != nil {
		m.unpack(t)
	}
	if m.id != nil {
		m.id.Digest = txn.Digest(m.Commands, m.Watched)
	}
	return m
}

// unpack replaces the member's only command, a packed transaction that its shard could not execute alone, with the
// commands and watched keys inside it. They inherit the database and the ACL rules of the outer command.
func (m *member) unpack(t *txn.Transaction) {
	whole := m.Commands[0]
	m.packed, m.Commands = true, t.Commands
	for i := range m.Commands {
		op := &m.Commands[i]
		op.DB, op.ScriptRules, op.ReportsReads = whole.DB, whole.ScriptRules, whole.ReportsReads
	}
	m.Watched = t.AppendWatched(m.Watched)
}

func keyOf(w *txn.WatchedIn) kv.UsedKey { return kv.UsedKey{DB: w.DB, Key: string(w.Key)} }

// declaredKeys returns all keys that the commands name.
func (m *member) declaredKeys() (keys []kv.UsedKey) {
	for i := range m.Commands {
		op := &m.Commands[i]
		for k := range op.NumKeys() {
			keys = append(keys, kv.UsedKey{DB: op.DB, Key: string(op.Key(k))})
		}
	}
	return keys
}

func (m *member) stopped() bool { return m.result.Stopped }

func (m *member) gone() bool { return m.batch.Abandoned() }

func (m *member) writes() bool {
	return slices.ContainsFunc(m.Commands, func(op command.Operation) bool { return op.Writes() })
}

// handlesFull reports whether the member must run again after a full database has refused its writes. A script without
// a shebang gets the OOM error from the command that it calls, and may handle it.
func (m *member) handlesFull() bool {
	return !m.full && !slices.ContainsFunc(m.Commands, func(op command.Operation) bool { return op.DenyOOM() }) &&
		m.hasScripts()
}

func (m *member) hasScripts() bool {
	return slices.ContainsFunc(m.Commands, func(op command.Operation) bool { return op.MayHaveScripts() })
}

// fail answers the client with an error. If an earlier attempt may have committed, the client gets that attempt's
// "outcome unknown" error instead, since err might claim that nothing was changed.
func (m *member) fail(err *katakv.Error) {
	if m.doubt != nil {
		err = m.doubt
	}
	m.batch.Refuse(err)
	m.done()
}

// reply delivers the validated result of a request to its client. served has the log indexes at which the shards have
// validated it. They are recorded in the client's session even for an error, so that its later reads see no older
// state.
func (m *member) reply(served []katakv.Served, epoch katakv.Epoch) {
	b := &m.batch
	if b.Session != nil {
		for _, s := range served {
			b.Session.See(s)
		}
		b.Session.SeeEpoch(epoch)
	}
	if m.result.Err != nil {
		m.fail(m.result.Err)
		return
	}
	if m.packed {
		b.Calls[0].Reply, b.Calls[0].ServedByShard = transactionReply(&m.result), served
	} else if b.Atomic.Changed = m.result.Changed; !m.result.Changed {
		for i := range b.Calls {
			b.Calls[i].Reply, b.Calls[i].ServedByShard = m.result.Replies[i], served
		}
	}
	m.done()
}

// transactionReply returns a result as EXEC does.
func transactionReply(result *workspace.Result) command.Reply {
	if result.Changed {
		return command.Reply{}
	}
	return command.Reply{Kind: command.ReplyArray, Array: result.Replies}
}

// clients is the [router.Client] of a group.
type clients []*member

// Gone reports whether any member's client has disconnected. It may have sent its write again through another node.
func (c clients) Gone() bool { return slices.ContainsFunc(c, (*member).gone) }

// connected returns the [router.Batch.Connected] of the oldest connection.
func (c clients) connected() (earliest time.Duration) {
	for i, m := range c {
		if i == 0 || m.batch.Connected < earliest {
			earliest = m.batch.Connected
		}
	}
	return earliest
}
