package scripting

import (
	"errors"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/lua"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/internal/store/syntax"
)

// scriptLimits apply to a script that has no [command.ScriptGovernor], such as that of a stored participant from
// before scripts could run long. They end a script within 0.4 s.
var scriptLimits = lua.Limits{Steps: 40_000_000, Bytes: 128 << 20}

var scriptStates = lualib.States[scriptRun]{Limits: scriptLimits}

// scriptCallSteps is the least number of steps that a call of a command costs. So a governor is polled every few calls.
const scriptCallSteps = 500

// Authorizer decides which commands a script may call. Its zero value allows all.
type Authorizer struct {
	// Translate, unless nil, replaces the new name of a renamed command in args[0]. It returns false for a former name.
	Translate func(args [][]byte) (known bool)
	// Check returns an error if the user may not execute a command.
	Check func(spec *command.Spec, args [][]byte) (Denial, *katakv.Error)
	// CheckPrefixes returns an error if the user may not execute a command that reads all keys with the prefixes.
	CheckPrefixes func(spec *command.Spec, args [][]byte, prefixes []string) (Denial, *katakv.Error)
}

func (a *Authorizer) translate(args [][]byte) (known bool) {
	return a.Translate == nil || a.Translate(args)
}

// authorizerOf returns the authorizer for [command.Operation.ScriptRules]; see [SetAuthorizers].
var authorizerOf func(rules []byte) Authorizer

// SetAuthorizers sets the function that makes an authorizer from a user's access rules. Package access calls it from an
// init function, because this package must not import access.
func SetAuthorizers(of func(rules []byte) Authorizer) { authorizerOf = of }

// scriptRun is the state of a running script.
type scriptRun struct {
	scriptMemory
	program    program
	state      *lua.State
	args       [][]byte // of the whole command
	keys, argv [][]byte

	tx        command.Tx
	run       func(op *command.Operation) (command.Reply, bool)
	authorize Authorizer
	readOnly  bool
	governor  command.ScriptGovernor // nil: scriptLimits apply
	// tooLarge is the last error of a command that has exceeded a size limit, and refused is that command.
	tooLarge *katakv.Error
	refused  *command.Spec
	// allowOOM lets the script call any command in a full database. As in Redis, it is set if the script has declared
	// the flag, and once the script has called a write command, even one that failed or changed nothing.
	allowOOM bool
	// database is the one that the script has selected, at first that of its client.
	database uint8
	// slot is the only one whose keys the script may use, if its [command.Reach] is OneSlot.
	slot katakv.Slot
	// protocol is the version of RESP (2 or 3) whose types the script gets as replies.
	protocol int
	// replyDepth limits the nesting of the result, together with its envelope.
	replyDepth int
	// published holds the channel and the message of each PUBLISH in turn.
	published []command.Reply
	denials   []command.Reply // the pairs of each [Denial]
	matching  command.MatchBudget
}

// scriptMemory is the part of a scriptRun that the next script reuses.
type scriptMemory struct {
	// op is the command that is being called. Its memory is reused, but not that of its arguments: the log entry may
	// refer to them. They are cut from spare.
	op    command.Operation
	spare []byte
	// globalTable is read-only for scripts, so only its KEYS and ARGV differ between runs.
	globalTable *lua.Table
	// attempt and random are methods of the run as function values, each of which would take an allocation.
	attempt func(run func(*command.Operation) (command.Reply, bool)) (command.Reply, bool)
	random  func() uint64
}

// errTransactionRefused stops a script after one of its commands was refused by the transaction.
var errTransactionRefused = errors.New("the transaction was refused")

// runScript executes EVAL, or EVAL_RO if readOnly is set; EVALSHA and FCALL arrive in that form too. It runs the script
// atomically in a pooled Lua state, under the user's ACL rules. If the script fails, its writes are rolled back.
func runScript(tx command.Tx, args [][]byte, readOnly bool) command.Reply {
	p, err := newProgram(args[scriptSource])
	if err != nil {
		return invalid(err)
	}
	if readOnly && p.MayWrite {
		return command.ErrorReply(errReadOnlyScript)
	}
	var authorize Authorizer
	if rules := tx.ScriptRules(); len(rules) > 0 {
		if authorizerOf == nil {
			return command.ErrorReply(katakv.Errorf(katakv.CodeInternal, "ACL checks for scripts are missing"))
		}
		authorize = authorizerOf(rules)
	}
	n, _ := syntax.ParseInt(args[scriptCount])
	pooled := scriptStates.Get()
	r := &pooled.Run
	*r = scriptRun{
		scriptMemory: r.scriptMemory, program: p, state: pooled.State,
		args: args, keys: args[scriptKeys : scriptKeys+n], argv: args[scriptKeys+n:],
		tx: tx, authorize: authorize, readOnly: readOnly || p.ReadOnly, allowOOM: p.AllowOOM, protocol: 2,
		slot: tx.OperationSlot(), database: tx.Database(), replyDepth: initialReplyDepth(tx),
	}
	// These function values allocate, so they are created once for each pooled state.
	if r.attempt == nil {
		r.attempt, r.random = r.execute, func() uint64 { return r.tx.Random() }
	}
	r.state.LegacyCosts = runsBelow(tx, trialWithLinearJSON)
	reply := tx.Attempt(r.attempt)
	reply = attach(reply, r.denials)
	r.end()
	scriptStates.Put(pooled)
	return reply
}

// end resets a scriptRun before it returns to the pool. It keeps the reusable memory, but drops all references to the
// script's keys, arguments and transaction, so that the pool keeps no data alive. An unusually long argument list is
// dropped too.
func (r *scriptRun) end() {
	args := r.op.Args[:cap(r.op.Args)]
	if len(args) > usualArguments {
		args = nil
	}
	clear(args)
	if r.globalTable != nil {
		r.setArguments(lua.Nil, lua.Nil)
	}
	r.op = command.Operation{Args: args}
	*r = scriptRun{scriptMemory: r.scriptMemory}
}

// execute runs the script within [command.Tx]'s Attempt, whose function run executes its commands. It returns the
// reply, and whether the script's writes are to be kept. Published messages are attached to the reply, for the client's
// node to send. The panic errTransactionRefused stops a script whose whole operation was refused; the reply is then
// ignored.
func (r *scriptRun) execute(run func(*command.Operation) (command.Reply, bool)) (reply command.Reply, keepWrites bool) {
	defer func() {
		switch v := recover(); v {
		case nil:
		case errTransactionRefused:
			reply, keepWrites = command.Reply{}, false
		default:
			panic(v)
		}
	}()
	p, state := &r.program, r.state
	r.run = run
	if r.governor = r.tx.GovernScript(p); r.governor != nil {
		state.Govern(r.governor)
		// The slot of a participant only names its shard. Without a governor, the script is confined to that slot.
		if len(r.keys) > 0 && r.tx.Reach() == command.OneSlot {
			r.slot = slot.In(r.database, r.keys[0])
		}
	}
	results, err := p.run(r)
	if err == nil && len(results) > 0 {
		err = state.Metered(results[0], func() { reply = r.result(results[0]) })
	}
	if err != nil {
		return command.ErrorReply(r.reportTooLarge(p.error(state, err))), false
	}
	_ = r.reportTooLarge(nil) // nil without a failure
	if len(r.published) > 0 {
		reply = command.Reply{Kind: command.ReplyPublishing, Array: append([]command.Reply{reply}, r.published...)}
	}
	return reply, true
}

// reportTooLarge makes a command's refusal at a size limit visible to operators, and returns the script's error, which
// may be nil. If the script has failed with that refusal, its error gets back the code that Lua has lost, and the
// client's node reports it. Otherwise the script has caught it, and the governor does.
func (r *scriptRun) reportTooLarge(failure *katakv.Error) *katakv.Error {
	switch {
	case r.tooLarge == nil:
	case failure != nil && strings.HasPrefix(failure.Message, r.tooLarge.Message+" script: "):
		return &katakv.Error{Code: katakv.CodeTooLarge, Message: failure.Message}
	case r.governor != nil:
		r.governor.Swallowed(r.refused, r.tooLarge)
	}
	return failure
}

// oneLine replaces line breaks, which an error or simple string of the protocol must not contain.
func oneLine(text string) string {
	return strings.Map(func(c rune) rune {
		if c == '\r' || c == '\n' {
			return ' '
		}
		return c
	}, strings.Trim(text, "\r\n"))
}
