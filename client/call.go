package client

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/requestid"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/syntax"
)

// noSlot is the slot of a command without keys, which any node can execute.
const noSlot = -1

// call is one command with its state: what is sent, its attempts and its result. One goroutine uses it at a time.
type call struct {
	args        [][]byte
	key         []byte // the first key, for error messages
	slot        int    // of all keys, or noSlot
	writes      bool
	onKeys      bool // a command on keys, which KATA WITH and KATA ONCE accept
	onDatabase  bool // a command on a whole database
	onAllNodes  bool // any node can answer it for the whole cluster
	hasKataOnce bool // the caller wrote KATA ONCE
	script      bool // a script, which may write and then return an error with any prefix

	// setArgs are the arguments in the form that can be followed by an expiry; nil for commands that set no key.
	setArgs [][]byte
	// database is the number to send with KATA IN; "" uses the default of the port.
	database string

	wait     *syntax.Blocking // how a blocking command waits for elements; nil for others
	blockFor time.Duration    // how long the server may block it in the current round; see runBlocking

	id string // the request id, "" if the command has none, or none yet
	// autoID is set if the client chooses the request id. It does so at the first attempt, and keeps it in sequenced.
	autoID    bool
	sequenced requestid.ID
	keepsID   bool   // the call has failed, and the caller may need this id to retry it
	redirect  string // the address that the last MOVED named

	attempts     int
	timeouts     int  // attempts that ended by AttemptTimeout
	maybeApplied bool // an attempt may have taken effect
	lastErr      error

	done   bool
	value  Value
	served []katakv.Served
	epoch  katakv.Epoch // of the answering node's map; zero if unknown
	err    error
}

// newCall returns a call of a command on keys of one slot.
func newCall(writes bool, key []byte, args ...[]byte) *call {
	return &call{args: args, key: key, slot: int(slot.Of(key)), writes: writes, onKeys: true}
}

// repeatable reports whether the command may be sent again although an attempt may have taken effect. That is safe for
// reads, and for writes with a request id, which the cluster deduplicates.
func (k *call) repeatable() bool { return !k.writes || k.id != "" || k.hasKataOnce }

// nextStep is what follows an attempt. Steps that take longer have higher values: the highest one of a round decides
// whether the client pauses before the next round.
type nextStep uint8

const (
	stepDone         nextStep = iota // the call has its result
	stepRedirect                     // send to another node at once
	stepRetry                        // not applied: send again after a pause
	stepRetryUnknown                 // perhaps applied: send again after a pause, if that is safe
)

// transientPrefixes are the prefixes of temporary errors. The command was not applied, and a retry may succeed.
var transientPrefixes = map[string]bool{
	"TRYAGAIN": true, "CLUSTERDOWN": true, "LOADING": true, "MASTERDOWN": true, "BUSY": true, "READONLY": true,
}

// closingReplies begin the errors after which the node closes the connection. They are temporary as well.
var closingReplies = []string{
	"ERR max number of clients", "ERR this node holds too many bytes", "CLUSTERDOWN this node is stopping: connect",
}

// releasedReply begins the rejection of a request id that has been released. Every further attempt would get it too.
const releasedReply = "UNKNOWN this request id was released"

// executionErrors begin the errors with prefix ERR that come from executing a command, in the order of the shard's log.
var executionErrors = []string{
	"ERR value is not an integer",
	"ERR value is not a valid float",
	"ERR hash value is not",
	"ERR increment would produce NaN or Infinity",
	"ERR resulting score is not a number",
	"ERR index out of range",
	"ERR no such key",
	"ERR increment or decrement would overflow",
	"ERR string exceeds maximum allowed size",
	"ERR the value to be answered is over",
	"ERR this request id was used for another command",
	"ERR The ID specified in XADD",
	"ERR The stream has exhausted",
	"ERR The XGROUP subcommand requires the key to exist",
}

// replyBeginsWith reports whether err is an error reply that begins with one of the texts.
func replyBeginsWith(err error, texts []string) bool {
	var reply *ReplyError
	return errors.As(err, &reply) &&
		slices.ContainsFunc(texts, func(text string) bool { return strings.HasPrefix(reply.Text, text) })
}

// classify is the retry policy: it maps the error of one attempt to the next step. It separates failures after which
// the command was certainly not applied from those after which it may have been, because only a read or a write with a
// request id may be retried after the latter.
func classify(err error) nextStep {
	var reply *ReplyError
	var conn *ConnError
	switch {
	case err == nil:
		return stepDone
	case errors.As(err, &conn) && OutcomeOf(conn) == katakv.OutcomeNotApplied:
		return stepRetry
	case errors.As(err, &conn):
		return stepRetryUnknown
	case !errors.As(err, &reply):
		return stepDone
	case reply.Prefix == "MOVED":
		return stepRedirect
	// This must precede the UNKNOWN case: the reply has that prefix, but no retry can succeed.
	case strings.HasPrefix(reply.Text, releasedReply):
		return stepDone
	case transientPrefixes[reply.Prefix], replyBeginsWith(err, closingReplies):
		return stepRetry
	case reply.Prefix == "UNKNOWN", reply.Prefix == "INTERNAL":
		return stepRetryUnknown
	}
	return stepDone // also for unknown prefixes, such as those that a script makes up
}

// recordReply updates the call with the reply to one attempt, or its error, and returns the next step. It ends the call
// if the reply is final, or if a write without a request id may have been applied: a retry could apply that write
// twice. Otherwise it remembers whether any attempt may have been applied, which decides the outcome of a later
// failure.
func (k *call) recordReply(value Value, err error, set *settings) nextStep {
	k.attempts++
	v := classify(err)
	if v == stepRetry && k.isScriptError(err) {
		v = stepRetryUnknown // the script itself may have returned an error such as BUSY, after writing
	}
	// A command that was sent with the prefix KATA WITH gets its reply in an envelope, with log indexes and epoch.
	if v == stepDone && err == nil && set.needsWith(k.writes) && k.onKeys {
		if value, err = k.unwrap(value); err != nil {
			// The node reported success, but the envelope of its reply is malformed.
			k.maybeApplied = k.writes
		}
	}
	switch {
	case v == stepDone:
		k.finish(value, err)
	case v == stepRetryUnknown && k.writes && !k.repeatable():
		k.maybeApplied = true
		k.fail(err, nil)
		return stepDone
	case v == stepRetryUnknown:
		k.maybeApplied = k.maybeApplied || k.writes
	}
	k.lastErr = err
	var conn *ConnError
	if errors.As(err, &conn) && conn.Timeout() {
		// Each timeout doubles the time allowed for the next attempt; see attemptTimeout.
		k.timeouts++
	}
	return v
}

// finish ends the call with its final reply, or with err. For a command of a transaction, value is its element of the
// transaction's reply. On an error, finish decides whether the outcome is "not applied" or "unknown".
func (k *call) finish(value Value, err error) {
	k.done, k.value = true, value
	if err != nil {
		// If an earlier attempt may have been applied, only an error from the execution itself removes that doubt: the
		// shard gives the same reply to all attempts with one request id.
		inDoubt := k.maybeApplied && !wasExecuted(err)
		mayHaveWritten := k.writes && OutcomeOf(err) == katakv.OutcomeUnknown
		k.maybeApplied = inDoubt || mayHaveWritten || k.isScriptError(err)
		k.fail(err, nil)
		// A script's own error is the stored reply to its request id. A retry would only get the same error, so the id
		// can be released, unless the outcome is in doubt.
		k.keepsID = k.keepsID && (inDoubt || !k.isScriptError(err))
	}
}

// isScriptError reports whether the call's script may have returned an error itself, perhaps after writing.
func (k *call) isScriptError(err error) bool {
	var reply *ReplyError
	if !k.script || !errors.As(err, &reply) {
		return false
	}
	isOfConnection := errors.As(err, new(*ConnError)) || replyBeginsWith(err, closingReplies)
	return !isOfConnection && reply.Prefix != "NOSCRIPT"
}

// wasExecuted reports whether an error comes from executing the command. All attempts with the same request id get that
// error, so none of them has taken effect. An error from before the execution says nothing about earlier attempts.
func wasExecuted(err error) bool {
	var reply *ReplyError
	if !errors.As(err, &reply) {
		return false
	}
	switch reply.Prefix {
	case "WRONGTYPE", "NOGROUP", "BUSYGROUP", "BUSYKEY", "INVALIDOBJ", "ROLLEDBACK":
		return true
	}
	return replyBeginsWith(err, executionErrors)
}

// fail ends the call with an [*Error], which has the outcome and a request id for a retry by the caller. ended is why
// the client stopped although a retry could have helped, such as the end of the context; nil if no retry could help.
func (k *call) fail(err, ended error) {
	outcome, id := katakv.OutcomeNotApplied, k.id
	if k.maybeApplied {
		outcome = katakv.OutcomeUnknown
	}
	// A write that may have been applied keeps its id out of the pool, so that the shard still deduplicates the
	// caller's retry. Any other pooled id is about to be released, after which shards may reject it.
	if k.keepsID = k.maybeApplied || k.isScriptError(err); k.holdsID() && !k.keepsID {
		id = k.sequenced.Detached() // nothing was applied, so any unused id suits a retry
	}
	k.done = true
	k.err = &Error{
		Command: k.name(), Key: string(k.key), Outcome: outcome, Attempts: k.attempts, RequestID: id,
		Err: err, Ended: ended,
	}
}

// name returns the command in upper case, with its subcommand: "CLUSTER INFO".
func (k *call) name() string {
	name := string(k.args[0])
	if len(k.args) > 1 && (strings.EqualFold(name, "kata") || strings.EqualFold(name, "cluster")) {
		name += " " + string(k.args[1])
	}
	return strings.ToUpper(name)
}

// frame appends to dst the arguments to send: the command, after the prefixes that it needs. KATA IN selects the
// database, KATA WITH carries the read level and the session token, and KATA ONCE the request id. These options travel
// with each command, not as connection state, because calls share connections.
func (k *call) frame(dst [][]byte, set *settings, token []byte) [][]byte {
	if k.database != "" {
		dst = append(dst, []byte("KATA"), []byte("IN"), []byte(k.database))
	}
	if k.onKeys && set.needsWith(k.writes) {
		consistency := "default"
		if set.readChosen && !k.writes {
			consistency = set.read.String()
		}
		dst = append(dst, []byte("KATA"), []byte("WITH"), []byte(consistency), token)
	}
	if k.id != "" {
		dst = append(dst, []byte("KATA"), []byte("ONCE"), []byte(k.id))
	}
	return append(dst, k.args...)
}

// unwrap decodes the reply to a command sent with the prefix KATA WITH, and returns the command's own reply. The other
// two elements are stored in the call: the log index at which each shard answered, for sessions and [Tell], and the
// epoch of the node's cluster map.
func (k *call) unwrap(answer Value) (Value, error) {
	if len(answer.Elems) != 3 {
		return Value{}, fmt.Errorf("to KATA WITH: %w", unexpected(answer))
	}
	for _, row := range answer.Elems[1].Elems {
		k.served = append(k.served, row.Served())
	}
	k.epoch = katakv.Epoch(answer.Elems[2].Int)
	return answer.Elems[0], nil
}
