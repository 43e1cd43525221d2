package scripting

import (
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/lua"
)

// result converts what a script has returned into its reply. A large result, such as a list of all jobs of a queue, is
// encoded straight into the spool: as a [command.Reply] it would take several times the memory of its Lua tables.
func (r *scriptRun) result(v lua.Value) command.Reply {
	if r.governor != nil {
		if limit, spools := r.governor.SpoolsAbove(); spools && r.bytesLeftAfter(v, 0, limit) < 0 {
			return r.governor.Spool(func(w command.ResultWriter) { r.writeResult(w, v, 0) })
		}
	}
	return luaToReply(r.state, v, 0)
}

// bytesLeftAfter subtracts the memory of v as a reply from left. It stops once that is negative.
func (r *scriptRun) bytesLeftAfter(v lua.Value, depth, left int) int {
	text, _ := v.AsString()
	left -= replyCost + len(text)
	if t := v.AsTable(); t != nil && !r.tooDeep(depth) {
		for i := 1; left >= 0 && !t.Index(i).IsNil(); i++ {
			left = r.bytesLeftAfter(t.Index(i), depth+1, left)
		}
	}
	return left
}

// writeResult is luaToReply for a writer.
func (r *scriptRun) writeResult(w command.ResultWriter, v lua.Value, depth int) {
	r.state.Spend(1)
	t := v.AsTable()
	var fits bool
	if text, ok := v.AsString(); ok {
		fits = w.String(text)
	} else if t == nil || r.tooDeep(depth) {
		fits = w.Value(luaToReply(r.state, v, depth))
	} else if reply, ok := taggedReply(r.state, t, depth); ok {
		fits = w.Value(reply)
	} else {
		n := 0
		for !t.Index(n + 1).IsNil() {
			n++
		}
		fits = w.Array(n)
		for i := range n {
			r.writeResult(w, t.Index(i+1), depth+1)
		}
	}
	if !fits {
		r.tx.Refuse(command.ErrScriptMemory)
		panic(errTransactionRefused)
	}
}
