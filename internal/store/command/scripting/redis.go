package scripting

import (
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/lua"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/internal/store/syntax"
)

// scriptGlobals holds the global variables that all scripts share. Each interpreter state has a copy of the table,
// for the KEYS and ARGV of its script.
var scriptGlobals *lua.Table

// An init function avoids an initialisation cycle: the globals call commands, and the table of commands contains EVAL.
func init() { scriptGlobals, scriptStates.StringMethods = newScriptGlobals() }

// newScriptGlobals builds the Lua environment of scripts: the standard libraries, the redis library, and a pcall that
// behaves like Redis's. methods are those of strings. Both tables are frozen, because all scripts share them.
func newScriptGlobals() (globals, methods *lua.Table) {
	globals, methods = lua.Libraries()
	lualib.AddLibraries(globals)
	// redis.call raises a table with the field err. The replacement for pcall returns the text in that field instead.
	pcall := globals.Field("pcall")
	globals.SetField("pcall", lua.NewFunction("pcall", func(s *lua.State, arguments []lua.Value) []lua.Value {
		results := s.Call(pcall, arguments)
		if ok, isBool := results[0].AsBool(); isBool && !ok && len(results) == 2 {
			if t := results[1].AsTable(); t != nil {
				problem := t.Field("err")
				if _, isText := problem.ToText(); !isText {
					return append(results, problem)
				}
				results[1] = problem // scripts of earlier releases of Redis expect a string
			}
		}
		return results
	}))
	lua.Library(globals, "os", map[string]lua.Native{"clock": osClock})
	redis := lua.Library(globals, "redis", redisFunctions)
	lualib.AddConstants(redis)
	for name, n := range map[string]int{
		"REPL_NONE": 0, "REPL_AOF": 1, "REPL_SLAVE": 2, "REPL_REPLICA": 2, "REPL_ALL": 3,
	} {
		redis.SetField(name, lua.Int(n))
	}
	for _, name := range []string{"KEYS", "ARGV", "_G"} {
		globals.SetField(name, lua.Bool(false)) // placeholders for those of each script
	}
	globals.SetMeta(lualib.ValkeyNames(redis, checkValkeyScripts))
	globals.Freeze()
	methods.Freeze()
	return globals, methods
}

// secondsPerStep is the typical CPU time of a step of the interpreter.
const secondsPerStep = 10e-9

// osClock is os.clock. It estimates the script's CPU time from its steps, because a prepared participant is executed
// again and must get the same results.
func osClock(s *lua.State, _ []lua.Value) []lua.Value {
	requireLevel(s, "os.clock", trialWithClock)
	return s.Return(lua.Number(float64(s.Steps()) * secondsPerStep))
}

func checkValkeyScripts(s *lua.State) {
	requireLevel(s, "the Lua variable server", trialWithValkeyNames)
}

var redisFunctions = map[string]lua.Native{
	"call":         func(s *lua.State, arguments []lua.Value) []lua.Value { return callRedis(s, arguments, false) },
	"pcall":        func(s *lua.State, arguments []lua.Value) []lua.Value { return callRedis(s, arguments, true) },
	"error_reply":  func(s *lua.State, arguments []lua.Value) []lua.Value { return redisReply(s, arguments, "err") },
	"status_reply": func(s *lua.State, arguments []lua.Value) []lua.Value { return redisReply(s, arguments, "ok") },
	"sha1hex": func(s *lua.State, arguments []lua.Value) []lua.Value {
		if len(arguments) != 1 {
			raise(s, "ERR wrong number of arguments")
		}
		text, _ := arguments[0].ToText()
		s.Spend(len(text) / 8)
		return s.Return(s.String(lualib.Hash([]byte(text))))
	},
	"log": func(s *lua.State, arguments []lua.Value) []lua.Value {
		if len(arguments) < 2 {
			raise(s, "ERR redis.log() requires two arguments or more.")
		}
		if level, ok := arguments[0].ToNumber(); !ok {
			raise(s, "ERR First argument must be a number (log level).")
		} else if level < 0 || level > 3 {
			raise(s, "ERR Invalid debug level.")
		}
		return nil
	},
	"setresp": func(s *lua.State, arguments []lua.Value) []lua.Value {
		if len(arguments) != 1 {
			raise(s, "ERR redis.setresp() requires one argument.")
		}
		version, _ := arguments[0].ToNumber()
		if version != 2 && version != 3 {
			raise(s, "ERR RESP version must be 2 or 3.")
		}
		s.Host.(*scriptRun).protocol = int(version)
		return nil
	},
	"acl_check_cmd": func(s *lua.State, arguments []lua.Value) []lua.Value {
		args, err := s.Host.(*scriptRun).arguments(s, arguments)
		if err != nil {
			raise(s, err.Error())
		}
		judge := s.Host.(*scriptRun).authorize
		known := judge.translate(args)
		spec, err := command.Resolve(args)
		if !known || err != nil {
			raise(s, "ERR Invalid command passed to redis.acl_check_cmd()")
		}
		if judge.Check != nil {
			_, err = judge.Check(spec, args)
		}
		return s.Return(lua.Bool(err == nil))
	},
	// All effects are replicated, in one entry.
	"replicate_commands": func(s *lua.State, _ []lua.Value) []lua.Value { return s.Return(lua.Bool(true)) },
	"set_repl":           func(*lua.State, []lua.Value) []lua.Value { return nil },
	"breakpoint":         func(s *lua.State, _ []lua.Value) []lua.Value { return s.Return(lua.Bool(false)) },
	"debug":              func(*lua.State, []lua.Value) []lua.Value { return nil },
}

func raise(s *lua.State, text string) { lualib.Raise(s, text) }

// redisReply implements redis.error_reply and redis.status_reply: it returns a table whose field "err" or "ok" holds
// the text. An error loses a leading "-". Its first word is the error code, so a single word gets the code ERR, as in
// Redis.
func redisReply(s *lua.State, arguments []lua.Value, field string) []lua.Value {
	text, ok := "", false
	if len(arguments) == 1 {
		text, ok = arguments[0].AsString()
	}
	if !ok {
		return s.Return(lualib.ErrorTable(s, "ERR wrong number or type of arguments"))
	}
	if field == "err" {
		if text = strings.TrimPrefix(text, "-"); !strings.Contains(text, " ") {
			text = "ERR " + text
		}
	}
	t := s.NewTable(0, 1)
	t.Set(s, lua.Constant(field), s.String(text))
	return s.Return(lua.TableValue(t))
}

// arguments converts the Lua arguments of redis.call into those of a command, and charges them to the script's memory
// limit. Only strings and numbers are allowed. Numbers get 17 significant digits, which preserve every float64. The
// list is reused, and valid until the next call.
func (r *scriptRun) arguments(s *lua.State, arguments []lua.Value) ([][]byte, *katakv.Error) {
	if len(arguments) == 0 {
		return nil, errScriptNothing
	}
	args := slices.Grow(r.op.Args[:0], max(len(arguments), usualArguments))
	for _, v := range arguments {
		text, ok := v.AsString()
		if n, isNumber := v.AsNumber(); isNumber {
			text, ok = lua.FormatDigits(n, 17), true
		}
		if !ok {
			return nil, errScriptArgument
		}
		s.Alloc(len(text) + 24)
		args = append(args, r.copyText(text))
	}
	r.op.Args = args
	return args, nil
}

const (
	// usualArguments is how many arguments most commands of scripts have at most.
	usualArguments = 16
	// spareBytes is how much memory is allocated at a time for short arguments.
	spareBytes = 512
)

// copyText copies a Lua string for use as a command's argument. The log entry may refer to the copy, so it is never
// overwritten. Short strings are cut from a shared buffer to save allocations; a used-up buffer is replaced, not
// reused.
func (r *scriptRun) copyText(text string) []byte {
	if len(text) > spareBytes/4 || text == "" {
		return []byte(text)
	}
	if len(r.spare) < len(text) {
		r.spare = make([]byte, spareBytes)
	}
	n := copy(r.spare, text)
	copied := r.spare[:n:n]
	r.spare = r.spare[n:]
	return copied
}

// callRedis implements redis.call: it executes a command for a script, and converts the reply to a Lua value. An error
// reply is raised as a Lua error, unless protected is set for redis.pcall, which returns it.
func callRedis(s *lua.State, arguments []lua.Value, protected bool) []lua.Value {
	r := s.Host.(*scriptRun)
	s.Spend(scriptCallSteps)
	args, problem := r.arguments(s, arguments)
	reply := command.ErrorReply(problem)
	if problem == nil {
		reply = r.call(args)
	}
	if reply.HitsLimitation() && reply.Err.Code == katakv.CodeTooLarge {
		r.refused, _ = scriptCommand(args)
		r.tooLarge = reply.Err
	}
	v := replyToLua(s, &reply, r.protocol)
	if reply.Kind == command.ReplyError && !protected {
		s.Throw(v)
	}
	return s.Return(v)
}

// Errors for commands that a script may not call. Most have Redis's words.
var (
	errScriptNothing  = syntax.Invalidf("Please specify at least one argument for this redis lib call")
	errScriptArgument = syntax.Invalidf("Lua redis lib command arguments must be strings or integers")

	errScriptUnknown  = syntax.Invalidf("Unknown Redis command called from script")
	errScriptArity    = syntax.Invalidf("Wrong number of args calling Redis command from script")
	errScriptNever    = syntax.Invalidf("This Redis command is not allowed from script")
	errScriptWrites   = syntax.Invalidf("Write commands are not allowed from read-only scripts.")
	errScriptDatabase = katakv.Errorf(katakv.CodeCrossSlot,
		"this script can only use the database of its client: run one script for each database")
)

// call executes a command that a script calls through redis.call. It resolves renamed commands and checks the user's
// ACL rules. A few server commands, such as TIME and SELECT, are emulated. Of the others it allows those that a
// transaction may contain, except scripts.
func (r *scriptRun) call(args [][]byte) command.Reply {
	if !r.authorize.translate(args) {
		return command.ErrorReply(errScriptUnknown)
	}
	spec, refusal := scriptCommand(args)
	if refusal == nil && r.authorize.Check != nil {
		refusal = r.recordDenial(r.authorize.Check(spec, args))
	}
	if refusal != nil {
		return command.ErrorReply(refusal)
	}
	if !spec.HasKeys() || !spec.RunsOnShards() { // most calls need no lookup
		if answer := scriptServerCommands[spec.FullName()]; answer != nil {
			return answer(r, args)
		}
	}
	if !spec.AllowedInTransaction() || spec.Flags.Has(command.SpecScript) {
		return command.ErrorReply(errScriptNever)
	}
	return r.callShard(spec, r.database, args)
}

// callShard executes a data command for a script, within the script's transaction. It first checks that the script may
// write, that the arguments are within the size limits, and that a script confined to one slot stays there. A blocking
// command does not wait, as in a transaction.
func (r *scriptRun) callShard(spec *command.Spec, database uint8, args [][]byte) command.Reply {
	if database != r.tx.Database() && r.tx.Reach() == command.OneSlot {
		return command.ErrorReply(errScriptDatabase)
	}
	op := &r.op
	*op = command.Operation{Spec: spec, DB: database, Args: args, AllowOOM: r.allowOOM}
	if op.Writes() && r.readOnly {
		return command.ErrorReply(errScriptWrites)
	}
	limits := command.Limits{MaxKeyBytes: katakv.MaxKeyBytes, MaxValueBytes: katakv.MaxValueBytes}
	if op.Writes() {
		limits.MaxValueBytes = r.tx.MaxValueBytes()
	}
	if err := limits.Check(op); err != nil {
		return command.ErrorReply(err)
	}
	for i := range op.NumKeys() {
		if r.tx.Reach() == command.OneSlot && slot.In(op.DB, op.Key(i)) != r.slot {
			return command.ErrorReply(command.ErrLacksSlots)
		}
	}
	reply, ok := r.run(op)
	if !ok {
		// The whole operation is refused. A Go panic, which execute recovers, ends the script without a Lua error that
		// it could catch.
		panic(errTransactionRefused)
	}
	// As in Redis, a full database does not stop a script halfway: after its first accepted write, all writes are
	// allowed.
	if op.Writes() && (reply.Kind != command.ReplyError || reply.Err.Code != katakv.CodeFull) {
		r.allowOOM = true
	}
	reply = *reply.In(r.protocol)
	r.replyDepth = max(r.replyDepth, decodableDepth(spec.Group, &reply))
	return reply
}

// scriptCommand returns the row of the command or subcommand that a script calls, and checks the number of arguments.
// It is [command.Resolve] with the errors that Redis gives to scripts.
func scriptCommand(args [][]byte) (*command.Spec, *katakv.Error) {
	spec, ok := command.Lookup(args[0])
	if !ok {
		if why, known := command.UnsupportedReason(args[0]); known {
			return nil, syntax.Invalidf("%s: %s", errScriptUnknown.Message, why)
		}
		return nil, errScriptUnknown
	}
	if spec.CheckArity(args) != nil {
		return nil, errScriptArity
	}
	if len(spec.Subcommands) > 0 && len(args) > 1 {
		if spec, ok = spec.Subcommand(args[1]); !ok {
			return nil, errScriptUnknown
		}
		if spec.CheckArity(args) != nil {
			return nil, errScriptArity
		}
	}
	if spec.Refusal != "" {
		return nil, errScriptNever
	}
	return spec, nil
}
