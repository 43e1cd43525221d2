package scripting

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/cast"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/lua"
)

// The names of fields by which a Lua table represents a reply that is no array.
var (
	nameErr, nameOk, nameDouble, nameMap, nameSet = lua.Constant("err"), lua.Constant("ok"),
		lua.Constant("double"), lua.Constant("map"), lua.Constant("set")
	nameBigNumber, nameVerbatimString, nameString, textOK = lua.Constant("big_number"), lua.Constant("verbatim_string"),
		lua.Constant("string"), lua.Constant("OK")
)

// envelopeDepth is how many levels of a reply may surround the result of a script, as in a transaction.
const envelopeDepth = 3

// Below [feature.DeepScriptResults], these depths of replies limit the result of a script.
const (
	shallowReplyDepth = 8
	streamReplyDepth  = 16 // replies about streams have up to seven levels
)

// initialReplyDepth returns the nesting depth of replies that limits the result of a script before its first command.
func initialReplyDepth(tx command.Tx) int {
	cluster, ok := tx.(Replicated)
	if ok && cluster.LimitsResultDepth() {
		return shallowReplyDepth
	}
	return command.MaxReplyDepth
}

// decodableDepth returns the nesting depth to which the reply to one command of a script raises that limit. A script
// can always return the content of a stream or JSON document that it has read.
func decodableDepth(group command.Group, reply *command.Reply) int {
	switch {
	case group == command.GroupStream && len(reply.Array) > 0:
		return streamReplyDepth
	case group == command.GroupJSON &&
		slices.ContainsFunc(reply.Array, func(r command.Reply) bool { return len(r.Array) > 0 }):
		return command.MaxReplyDepth
	}
	return shallowReplyDepth
}

var errDeepReply = &katakv.Error{Code: katakv.CodeScript, Message: "ERR reached lua stack limit"}

// luaToReply converts a script's result into a reply. As in Redis, numbers lose their fraction, an array ends at its
// first nil, and booleans become 1 and nil unless the script has chosen RESP3. depth is the number of tables around v.
// The conversion is charged to the script's limits, because tables may contain themselves or each other many times.
func luaToReply(s *lua.State, v lua.Value, depth int) command.Reply {
	s.Spend(1)
	if text, ok := v.AsString(); ok {
		s.Alloc(len(text)) // a result may repeat one string many times
		return command.BulkReply([]byte(text))
	}
	if n, ok := v.AsNumber(); ok {
		return command.IntReply(cast.Int64(n))
	}
	if b, ok := v.AsBool(); ok {
		if run := s.Host.(*scriptRun); run.protocol > 2 {
			return command.Reply{Kind: command.ReplyBool, Int: command.FlagReply(b).Int}
		}
		if b {
			return command.IntReply(1)
		}
		return command.Reply{}
	}
	t := v.AsTable()
	if t == nil {
		return command.Reply{}
	}
	if s.Host.(*scriptRun).tooDeep(depth) {
		return command.ErrorReply(errDeepReply)
	}
	if reply, ok := taggedReply(s, t, depth); ok {
		return reply
	}
	n := 0
	for ; !t.Index(n + 1).IsNil(); n++ {
		s.Alloc(replyCost)
	}
	reply := command.Reply{Kind: command.ReplyArray, Array: slices.Grow([]command.Reply(nil), n)}
	for i := range n {
		reply.Array = append(reply.Array, luaToReply(s, t.Index(i+1), depth+1))
	}
	return reply
}

// tooDeep reports whether a table inside depth others cannot be part of the result.
func (r *scriptRun) tooDeep(depth int) bool { return depth+envelopeDepth >= r.replyDepth }

// replyCost is the memory that an element of a reply takes, including the spare capacity of its array.
const replyCost = 192

// taggedReply converts a Lua table that represents a reply other than an array, by Redis's convention: a field such as
// err, ok or map holds the value. Big numbers and verbatim strings become bulk strings. It returns false for any other
// table.
func taggedReply(s *lua.State, t *lua.Table, depth int) (command.Reply, bool) {
	if text, ok := t.Get(nameErr).AsString(); ok {
		return command.ErrorReply(&katakv.Error{Code: katakv.CodeScript, Message: oneLine(text)}), true
	}
	if text, ok := t.Get(nameOk).AsString(); ok {
		return command.StatusReply(oneLine(text)), true
	}
	if n, ok := t.Get(nameDouble).AsNumber(); ok {
		return command.DoubleReply(n), true
	}
	if inner := t.Get(nameMap).AsTable(); inner != nil {
		return tableToReply(s, inner, command.ReplyMap, depth), true
	}
	if inner := t.Get(nameSet).AsTable(); inner != nil {
		return tableToReply(s, inner, command.ReplySet, depth), true
	}
	if text, ok := t.Get(nameBigNumber).AsString(); ok {
		return command.BulkReply([]byte(oneLine(text))), true
	}
	if inner := t.Get(nameVerbatimString).AsTable(); inner != nil {
		text, ok := inner.Get(nameString).AsString()
		return command.BulkReply([]byte(text)), ok
	}
	return command.Reply{}, false
}

// tableToReply converts the Lua table in a script's {map=...} or {set=...} result: it returns the keys, each followed
// by its value if kind is ReplyMap. Each entry is charged to the script's memory limit.
func tableToReply(s *lua.State, t *lua.Table, kind command.ReplyKind, depth int) command.Reply {
	reply := command.Reply{Kind: kind}
	for key, value, _ := t.Next(lua.Nil); !key.IsNil(); key, value, _ = t.Next(key) {
		s.Alloc(2 * replyCost)
		reply.Array = append(reply.Array, luaToReply(s, key, depth+1))
		if kind == command.ReplyMap {
			reply.Array = append(reply.Array, luaToReply(s, value, depth+1))
		}
	}
	return reply
}

// replyToLua converts the reply to redis.call into a Lua value, by Redis's rules for the RESP version that the script
// has chosen. Statuses and errors become tables with the field ok or err, and in RESP3 so do doubles, maps and sets,
// with fields of those names. In RESP2 nil becomes false, because a Lua nil would end an array.
func replyToLua(s *lua.State, r *command.Reply, protocol int) lua.Value {
	field := func(name, v lua.Value) lua.Value {
		t := s.NewTable(0, 1)
		t.Set(s, name, v)
		return lua.TableValue(t)
	}
	switch r.Kind {
	case command.ReplyNil, command.ReplyNilArray:
		if protocol > 2 {
			return lua.Nil
		}
		return lua.Bool(false)
	case command.ReplyOK:
		return field(nameOk, textOK)
	case command.ReplyStatus:
		return field(nameOk, s.String(string(r.Bulk)))
	case command.ReplyInt:
		return lua.Number(float64(r.Int))
	case command.ReplyBool:
		if protocol > 2 {
			return lua.Bool(r.Int == 1)
		}
		return lua.Number(float64(r.Int))
	case command.ReplyError:
		return field(nameErr, s.String(r.Err.Error()))
	case command.ReplyRevision:
		if r.Int == 0 {
			return lua.Bool(false)
		}
		return s.String(katakv.Revision(r.Int).String())
	case command.ReplyBulk:
		return s.Intern(r.Bulk)
	case command.ReplyDouble:
		if protocol > 2 {
			n, _ := lua.String(string(r.Bulk)).ToNumber()
			return field(nameDouble, lua.Number(n))
		}
		return s.String(string(r.Bulk))
	}
	if protocol > 2 && (r.Kind == command.ReplyMap || r.Kind == command.ReplySet || r.Kind == command.ReplyPairMap) {
		t := s.NewTable(0, 0)
		for i := 0; i < len(r.Array); i++ {
			key, value := replyToLua(s, &r.Array[i], protocol), lua.Bool(true)
			if r.Kind != command.ReplySet {
				i++
				value = replyToLua(s, &r.Array[i], protocol)
			}
			t.Set(s, key, value)
		}
		if r.Kind != command.ReplySet {
			return field(nameMap, lua.TableValue(t))
		}
		return field(nameSet, lua.TableValue(t))
	}
	return arrayToLua(s, r, protocol)
}

// arrayToLua converts an array-like reply into a Lua array for a script. Replies that store pairs in one flat list are
// nested into an array of pairs where a client of that RESP version would get them so.
func arrayToLua(s *lua.State, r *command.Reply, protocol int) lua.Value {
	if r.Kind == command.ReplyPairs && protocol > 2 || r.Kind == command.ReplyPairMap {
		t := s.NewSequence(len(r.Array) / 2)
		for i := 0; i+1 < len(r.Array); i += 2 {
			pair := command.Reply{Kind: command.ReplyArray, Array: r.Array[i : i+2]}
			t.Set(s, lua.Int(i/2+1), replyToLua(s, &pair, protocol))
		}
		return lua.TableValue(t)
	}
	size := len(r.Array)
	if protocol > 2 {
		size = 0 // elements may be nil
	}
	t := s.NewSequence(size)
	for i := range r.Array {
		t.Set(s, lua.Int(i+1), replyToLua(s, &r.Array[i], protocol))
	}
	return lua.TableValue(t)
}

// wrapped returns a script's reply as a [command.ReplyPublishing], to which pairs can be added.
func wrapped(reply command.Reply) command.Reply {
	if reply.Kind != command.ReplyPublishing {
		reply = command.Reply{Kind: command.ReplyPublishing, Array: []command.Reply{reply}}
	}
	return reply
}

// scriptReplies returns the replies in r that may be wrapped: those of a transaction's commands, or else r itself.
func scriptReplies(r *command.Reply) []command.Reply {
	if r.Kind == command.ReplyArray {
		return r.Array
	}
	return []command.Reply{*r}
}
