package control

import (
	"testing"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/command"
)

// TestShapesOfReplies writes what RESP2 has no shape for as Redis does.
func TestShapesOfReplies(t *testing.T) {
	elements := []command.Reply{command.BulkReply([]byte("a")), command.IntReply(1), command.BulkReply([]byte("b")), command.IntReply(2)}
	for _, tt := range []struct {
		kind         command.ReplyKind
		resp2, resp3 string
	}{
		{command.ReplyMap, "*4\r\n$1\r\na\r\n:1\r\n$1\r\nb\r\n:2\r\n", "%2\r\n$1\r\na\r\n:1\r\n$1\r\nb\r\n:2\r\n"},
		{command.ReplySet, "*4\r\n$1\r\na\r\n:1\r\n$1\r\nb\r\n:2\r\n", "~4\r\n$1\r\na\r\n:1\r\n$1\r\nb\r\n:2\r\n"},
		{command.ReplyPairs, "*4\r\n$1\r\na\r\n:1\r\n$1\r\nb\r\n:2\r\n", "*2\r\n*2\r\n$1\r\na\r\n:1\r\n*2\r\n$1\r\nb\r\n:2\r\n"},
	} {
		for protocol, want := range map[int]string{resp.Protocol2: tt.resp2, resp.Protocol3: tt.resp3} {
			w := resp.NewWriter(nil, protocol)
			WriteReply(w, nil, &command.Reply{Kind: tt.kind, Array: elements})
			if got := string(w.Bytes()); got != want {
				t.Errorf("kind %d in RESP%d: got %q, want %q", tt.kind, protocol, got, want)
			}
		}
	}
}
