package server

import (
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/spool"
	"github.com/katakv/katakv/internal/store/command"
)

// Small values do not keep the memory in which they lay; large ones are not copied.
func TestDetachValues(t *testing.T) {
	chunk := []byte("small other " + strings.Repeat("x", detachedBytes+1))
	small, other, large := chunk[:5], chunk[6:11], chunk[11:]
	calls := []router.Call{
		{Reply: command.BulkReply(small)},
		{Reply: command.Reply{Kind: command.ReplyArray, Array: []command.Reply{command.BulkReply(other), command.BulkReply(large)}}},
		{Reply: command.OKReply()},
	}
	detachValues(calls)
	clear(chunk)
	array := calls[1].Reply.Array
	if string(calls[0].Reply.Bulk) != "small" || string(array[0].Bulk) != "other" || &array[1].Bulk[0] != &large[0] {
		t.Errorf("got %q, %q", calls[0].Reply.Bulk, array[0].Bulk)
	}
}

func TestRepliesOfATransactionSpillWhileTheyAreEncoded(t *testing.T) {
	const replies, valueBytes = 20, 10_000
	o := &output{}
	o.outbox.Spool = spool.New(t.Context(), spool.Config{MemoryBytes: 1 << 20})
	o.replies = replyShare{excess: true, small: valueBytes, memory: account.New(account.Limits{}).Replies.Reserve()}
	w, reply := resp.NewWriter(nil, resp.Protocol2), command.BulkReply(make([]byte, valueBytes))
	for range replies {
		o.writeElement(w, nil, &reply)
	}
	if w.Peak() > 2*valueBytes || o.outbox.Len() < replies*valueBytes {
		t.Errorf("the writer has had %d bytes, and the spool has %d", w.Peak(), o.outbox.Len())
	}
}

func TestPipelineOfLargeValuesQueuesForEach(t *testing.T) {
	const valueBytes = 1 << 20
	memory := account.New(account.Limits{})
	s := &Server{config: Config{Memory: memory, Limits: command.DefaultLimits(), MaxCommandBytes: 2 * valueBytes}}
	r := &reader{parser: newParser(s), transaction: &transaction{}, memory: memory.Input.Reserve()}
	feed := func(input []byte) {
		n := copy(r.parser.Space(len(input)), input)
		r.parser.Commit(n)
		for err := error(nil); err == nil; {
			_, err = r.parser.Next()
		}
		r.renewAfterCommand()
	}
	set := resp.AppendCommand(nil, []byte("SET"), []byte("k"), make([]byte, valueBytes))
	const pieceBytes = 32 << 10
	input := slices.Concat(set, set[:pieceBytes])
	for piece := range slices.Chunk(input[:len(set)-1], pieceBytes) {
		feed(piece)
		r.memory.TryResize(r.heldInput())
	}
	feed(input[len(set)-1:])
	if r.memory.Bytes() > valueBytes/4 || r.heldInput() < valueBytes {
		t.Errorf("the next command begins with %d of %d bytes", r.memory.Bytes(), r.heldInput())
	}
}
