package link

import (
	"context"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// fillsStream is a node of a cluster that fills the stream "changes" itself.
type fillsStream struct{ internalNode }

func (fillsStream) Run(_ context.Context, operations []command.Operation) []command.Reply {
	replies := make([]command.Reply, len(operations))
	for i := range operations {
		switch string(operations[i].Key(0)) {
		case "changes":
			replies[i] = command.ErrorReply(katakv.Errorf(katakv.CodeNoPermission, "clients only read it"))
		case "full":
			replies[i] = command.ErrorReply(katakv.Errorf(katakv.CodeReadOnly, "the disk is full"))
		}
	}
	return replies
}

func TestWritingFromWithin(t *testing.T) {
	commands := [][]any{{"DEL", "a"}, {"DEL", "changes"}, {"DEL", "full"}}
	results := nodeTarget{fillsStream{}}.Run(t.Context(), 0, commands)
	for i, fails := range []bool{false, false, true} {
		if (results[i].Err != nil) != fails {
			t.Errorf("%.20q: got error %v", commands[i], results[i].Err)
		}
	}
}
