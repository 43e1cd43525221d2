package kv

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/respreply"
)

// readTransaction is the [command.ScriptProgram] of [Sandbox.ReadEncoded].
type readTransaction struct{}

func (readTransaction) Name() string     { return "a read-only transaction" }
func (readTransaction) IsFunction() bool { return false }

// ReadEncoded executes the commands of a large read-only transaction during Run, within the limits of a script. It
// encodes each reply with elements for the client at once, which takes a fraction of its memory. The result is
// incomplete if the run is refused.
func (s *Sandbox) ReadEncoded(commands []command.Operation, encoding command.Encoding) (replies []command.Reply) {
	t, w, held := &s.e.tx, resp.NewWriter(nil, resp.Protocol2), 0
	respreply.SetEncoding(w, encoding)
	t.op = &commands[0]
	t.Attempt(func(run func(*command.Operation) (command.Reply, bool)) (command.Reply, bool) {
		governor := t.GovernScript(readTransaction{})
		for i := range commands {
			t.op = &commands[i]
			reply, ok := run(t.op)
			if len(reply.Array) > 0 {
				respreply.Write(w, &reply, func(err *katakv.Error) { w.Error(err.Error()) })
				reply = command.Spooled{Head: bytes.Clone(w.Bytes())}.Reply()
				w.Reset()
			}
			replies, held = append(replies, reply), held+reply.Bytes()
			if !ok || governor != nil && (!governor.Hold(held) || !governor.Poll()) {
				break
			}
		}
		return command.Reply{}, true
	})
	return replies
}
