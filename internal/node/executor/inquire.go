package executor

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/rollback"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/workspace"
)

// requestID makes a member take effect once, however often it is sent. The transaction that writes its changes also
// stores its replies, in the slot of its first key, and is refused if that slot knows the id.
type requestID struct {
	txn.Remembered
	home kv.UsedKey
	// single is set for one command outside a transaction, whose reply is stored in the form that a shard uses.
	single bool
}

// keylessTag hashes to slot 0. A script without keys is first tried on the shard of that slot, where a retry must find
// its request id: on changed data, the script may no longer need other shards.
const keylessTag = "{06S}"

// newRequestID returns the request id of a cross-shard request, with the key (home) in whose slot its reply is stored.
// Every retry must choose the same slot. So it is that of the first declared key, or is derived from the id if there is
// no key.
func newRequestID(idempotent *command.Idempotent, m *member) *requestID {
	id := &requestID{
		Remembered: txn.Remembered{Idempotent: *idempotent, Fingerprint: kv.Fingerprint(m.Commands)},
		home:       kv.UsedKey{DB: m.Commands[0].DB, Key: string(idempotent.ID)},
		single:     len(m.Commands) == 1 && len(m.Watched) == 0 && txn.Of(&m.Commands[0]) == nil,
	}
	if len(m.keys) > 0 { // undeclared keys may differ between attempts
		id.home = m.keys[0]
	} else if id.single {
		// The tag selects slot 0. A script without keys is first tried on that slot's shard, where a retry must find
		// the id.
		id.home.Key = keylessTag + id.home.Key
	}
	return id
}

func (id *requestID) equal(other *requestID) bool {
	return id != nil && other != nil && bytes.Equal(id.ID, other.ID)
}

// remember returns the operation that stores a result.
func (id *requestID) remember(result *workspace.Result) command.Operation {
	r := id.Remembered
	switch {
	case result.Err != nil:
		r.Reply = command.ErrorReply(result.Err)
	case id.single:
		r.Reply = result.Replies[0]
	default:
		r.Reply = transactionReply(result)
	}
	return inDatabase(id.home.DB, txn.Remember([]byte(id.home.Key), &r))
}

// recalled converts the reply that a shard has stored under the request id back into a result, for a retried request. A
// transaction's reply is stored as EXEC returns it: nil if a watched key had changed, and otherwise one element for
// each command. That of a rollback is its error.
func (id *requestID) recalled(reply *command.Reply, commands int) workspace.Result {
	switch {
	case rollback.Is(reply.Err):
		return workspace.Result{Err: reply.Err}
	case id.single:
		return workspace.Result{Replies: []command.Reply{*reply}}
	case reply.Kind == command.ReplyNil:
		return workspace.Result{Changed: true}
	case len(reply.Array) != commands:
		return workspace.Result{Err: katakv.Errorf(katakv.CodeReused, "this request id was used for another command")}
	}
	return workspace.Result{Replies: reply.Array}
}

// recall looks up the request ids of the group's members at the shards, before any command runs. A member whose reply
// is stored was executed before, so it gets that reply and leaves the group. The others continue with checkAbsent.
func (l *Lane) recall() {
	var recalls []command.Operation
	for _, m := range l.members {
		if id := m.id; id != nil {
			recalls = append(recalls, inDatabase(id.home.DB, txn.Recall([]byte(id.home.Key), &id.Remembered)))
		}
	}
	l.ask(recalls, func(calls []router.Call) {
		l.remove(func(m *member) bool {
			if m.id == nil {
				return false
			}
			// calls has one element for each member with a request id, in the order of the members.
			call := &calls[0]
			switch calls = calls[1:]; {
			case call.Reply.Kind == command.ReplyError:
				m.fail(call.Reply.Err)
			case len(call.Reply.Array) == 1:
				m.result = m.id.recalled(&call.Reply.Array[0], len(m.Commands))
				m.reply([]katakv.Served{call.Served}, l.host.Topology().Map.Epoch)
			default:
				return false
			}
			return true
		})
		l.checkAbsent()
	})
}

// checkAbsent handles retried transactions that WATCH an absent key: it asks the leaders whether that key was created
// and deleted again, and marks the member so that its EXEC returns nil. Only leaders know that. Running the member
// again would find the key absent and fail validation again. The lane then runs the members.
func (l *Lane) checkAbsent() {
	var checks []command.Operation
	var watchers []*member
	for _, m := range l.members {
		for _, w := range m.Watched {
			if w.AbsentSince != 0 && m.conflicts > 0 {
				checks, watchers = append(checks, stateOf(w)), append(watchers, m)
			}
		}
	}
	l.require(checks, func(calls []router.Call) {
		for i, m := range watchers {
			m.recreated = m.recreated || calls[i].Reply.Array[0].Kind == command.ReplyNil
		}
		l.step = l.run
	})
}
