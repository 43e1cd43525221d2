package router

import (
	"context"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/kv"
)

// Mode says what the router does with an operation whose shard is led by another node.
type Mode uint8

// The modes.
const (
	// Forward asks the leader on the client's behalf: the plain port and HTTP.
	Forward Mode = iota
	// Redirect answers CodeMoved with the leader's node: the cluster port.
	Redirect
)

// Multi says whether a call stands for the commands between MULTI and EXEC.
type Multi uint8

// The kinds of calls.
const (
	NoMulti Multi = iota
	MultiInOneSlot
	MultiInSeveralSlots
)

// Call is one operation and, once its batch is done, the reply.
type Call struct {
	Operation command.Operation
	Reply     command.Reply
	// Served says which replica answered, at which index. For an operation that was split over several shards it is
	// empty, and ServedByShard has one element for each fragment, or for each participant of a transaction.
	Served        katakv.Served
	ServedByShard []katakv.Served
	// Repeated is set if the operation was sent again after an attempt of unknown outcome. A write may then have taken
	// effect at a lower index than Served says.
	Repeated bool
	// Torn is set if a read that [Topology.NeedsSnapshot] may not have seen a consistent snapshot of its shards. Its
	// reply must not be used: send it again. In a [Batch.Dated] batch it is set for every read whose keys may have
	// changed since the batch was sent.
	Torn bool
	// Tracked is set by the server if CLIENT TRACKING covers the keys that the operation reads.
	Tracked bool
	// KeepsMessages leaves the messages of scripts in the reply, for the caller to publish in order with its own.
	KeepsMessages bool
	// Multi is set and used by package pipeline.
	Multi Multi
	// JoinedBytes is the size of the replies to the fragments of the last attempt, even if they were dropped. The
	// first call of a dropped transaction has the memory for all its replies.
	JoinedBytes int
	// ScriptReads has the undeclared keys that scripts have read, if [command.Operation.ReportsReads] is set.
	ScriptReads *scripting.Reads
	// ScriptDenials has the calls of scripts that the user's ACL rules have forbidden.
	ScriptDenials []scripting.Denial
}

// Receiver takes the [command.Spooled] replies of a client.
type Receiver interface {
	// Encoding returns the [command.Operation.Encoding] for the next reads.
	Encoding() command.Encoding
	// Claim takes over the spooled replies of calls from the nodes that have served them, and may block. It postpones
	// a read whose reply is lost.
	Claim(calls []Call)
}

// Loan is an account.Loan.
type Loan interface {
	kv.Lender
	AwaitDenied(context.Context) bool
	Repay()
}

// AnySpooled reports whether a reply waits in a spool.
func AnySpooled(calls []Call) bool {
	for i := range calls {
		if calls[i].Reply.Spooled().Bytes > 0 {
			return true
		}
	}
	return false
}

// AnyWrites reports whether one of the calls may change data. It must never miss a write, because callers execute other
// batches a second time.
func AnyWrites(calls []Call) bool {
	for i := range calls {
		if calls[i].Operation.Writes() {
			return true
		}
	}
	return false
}
