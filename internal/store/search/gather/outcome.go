package gather

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
)

// outcome is a shard's reply to an [internode.Search], unless that is an error.
type outcome struct {
	kind   kind
	a, b   int64
	answer []byte
}

type kind int64

const (
	answered    kind = iota // for the slots a to b
	building                // a of progressUnits is done
	clockBehind             // a document expires at a, and the shard's clock may have reached b
	unavailable             // ask again; answer may have the reason
	undefined               // the cluster has no index with this ID
	overtaken               // the shard whose first slot is b has transactions after the settled index, up to a
	unchanged               // that shard has applied none, and was asked for nothing else
)

const progressUnits = 1_000_000

// Unavailable returns the reply that makes the client's node ask again.
func Unavailable() command.Reply { return outcome{kind: unavailable}.reply() }

func (o outcome) reply() command.Reply {
	return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{
		command.IntReply(int64(o.kind)), command.IntReply(o.a), command.IntReply(o.b), command.BulkReply(o.answer),
	}}
}

// outcomeOf decodes a shard's reply to a search, as [outcome.reply] has encoded it.
func outcomeOf(r *command.Reply) (outcome, error) {
	if r.Err != nil {
		return outcome{}, r.Err
	}
	if len(r.Array) != 4 {
		return outcome{}, katakv.Errorf(katakv.CodeInternal, "malformed answer to a search")
	}
	return outcome{kind(r.Array[0].Int), r.Array[1].Int, r.Array[2].Int, r.Array[3].Bulk}, nil
}

// slotsIn returns which of a database's slots an answer covers.
func (o outcome) slotsIn(database slot.Range) slot.Range {
	return slot.Range{First: max(katakv.Slot(o.a), database.First), Last: min(katakv.Slot(o.b), database.Last)}
}
