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
	onAllNodes  bool // any node executes it on behalf of all
	hasKataOnce bool // the caller wrote KATA ONCE
	script      bool // it may write and then return an error with any prefix

	// setArgs are the arguments in the form that can be followed by an expiry; nil for commands that set no key.
	setArgs [][]byte
	// olderArgs are the arguments for nodes of earlier releases, which refuse args; nil if args suit all releases.
	olderArgs [][]byte
	// database is the number to send with KATA IN; "" uses the default of the port.
	database string

	wait     *syntax.Blocking // how a blocking command waits for elements; nil for others
	blockFor time.Duration    // how long it waits in the present round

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

// repeatable reports whether the command may be sent again although an attempt may have taken effect.
func (k *call) repeatable() bool { return !k.writes || k.id != "" || k.hasKataOnce }

// nextStep is what follows an attempt. Steps that take longer have higher values: the highest one of a round decides
// whether the client pauses before the next round.
type nextStep uint8

const (
	stepDone         nextStep = iota // the call has its result
	stepOlderForm                    // send olderArgs at once
	stepRedirect                     // send to another node at once
	stepRetry                        // not applied: send again after a pause
	stepRetryUnknown                 // perhaps applied: send again after a pause, if that is safe
)

// transientPrefixes are the prefixes of refusals that end by themselves.
var transientPrefixes = map[string]bool{
	"TRYAGAIN": true, "CLUSTERDOWN": true, "LOADING": true, "MASTERDOWN": true, "BUSY": true, "READONLY": true,
}

// closingReplies begin refusals after which the node closes the connection. These refusals end by themselves as well.
var closingReplies = []string{
	"ERR max number of clients", "ERR this node holds too many bytes", "CLUSTERDOWN this node is stopping: connect",
}

// releasedReply begins the rejection of a request id that has been released. Every further attempt would get it too.
const releasedReply = "UNKNOWN this request id was released"

// unknownOptionReplies begin the refusals of nodes, or clusters, of releases that lack an option.
var unknownOptionReplies = []string{"ERR wrong number of arguments for 'kata|get'", "ERR kata|get needs feature level"}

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

// classify returns the step that follows an attempt with this error.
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
	case strings.HasPrefix(reply.Text, releasedReply):
		return stepDone
	case transientPrefixes[reply.Prefix], replyBeginsWith(err, closingReplies):
		return stepRetry
	case reply.Prefix == "UNKNOWN", reply.Prefix == "INTERNAL":
		return stepRetryUnknown
	}
	return stepDone // also for prefixes that nobody here knows, such as a script's own
}

// recordReply records the reply to an attempt, or its error, and returns the step that follows.
func (k *call) recordReply(value Value, err error, set *settings) nextStep {
	k.attempts++
	v := classify(err)
	if k.olderArgs != nil && replyBeginsWith(err, unknownOptionReplies) {
		k.args, k.olderArgs = k.olderArgs, nil
		return stepOlderForm
	}
	if v == stepDone && err == nil && set.needsWith(k.writes) && k.onKeys {
		if value, err = k.unwrap(value); err != nil {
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
		k.timeouts++
	}
	return v
}

// finish ends the call with its final reply, or with err. For a command of a transaction, that is its element of the
// transaction's reply.
func (k *call) finish(value Value, err error) {
	k.done, k.value = true, value
	if err != nil {
		inDoubt := k.maybeApplied && !wasExecuted(err)
		k.maybeApplied = inDoubt || k.writes && OutcomeOf(err) == katakv.OutcomeUnknown
		k.fail(err, nil)
		k.keepsID = k.keepsID && (inDoubt || !k.isScriptError(err)) // a retry would only get the same error
	}
}

// isScriptError reports whether the call's script may have returned an error itself, perhaps after writing.
func (k *call) isScriptError(err error) bool {
	var reply *ReplyError
	return k.script && errors.As(err, &reply) && reply.Prefix != "NOSCRIPT"
}

// wasExecuted reports whether an error comes from executing the command. All attempts with the same request id get that
// error, so none of them has taken effect. An error from before the execution says nothing about earlier attempts.
func wasExecuted(err error) bool {
	var reply *ReplyError
	if !errors.As(err, &reply) {
		return false
	}
	switch reply.Prefix {
	case "WRONGTYPE", "NOGROUP", "BUSYGROUP", "BUSYKEY", "INVALIDOBJ":
		return true
	}
	return replyBeginsWith(err, executionErrors)
}

// fail ends the call with an error. ended is why a retry that could have helped was not made; nil if none could.
func (k *call) fail(err, ended error) {
	outcome, id := katakv.OutcomeNotApplied, k.id
	if k.maybeApplied {
		outcome = katakv.OutcomeUnknown
	}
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

// frame appends the arguments to send: the command behind the KATA IN, KATA WITH and KATA ONCE that it needs.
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

// unwrap takes the reply to KATA WITH apart: it records shard indexes and epoch, and returns the command's own reply.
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
