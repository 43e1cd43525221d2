package gather

import (
	"bytes"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

// Queues move an element from one list or set to another. For that, the element is read instead of both collections,
// which may be large.

// move is a command that moves an element.
type move struct {
	db      uint8
	denyOOM bool // LMOVE has that flag, SMOVE does not
	// source reads the element, or whether it is there. destination fails if the other key holds something else.
	source, destination command.Operation
	// none is the reply if there is no such element.
	none command.Reply
	// write returns the commands that move the element, and the reply.
	write func(element []byte) ([]command.Operation, command.Reply)
}

// newMove returns nil for all other commands.
func newMove(op *command.Operation) *move {
	if op.NumKeys() != 2 || bytes.Equal(op.Key(0), op.Key(1)) {
		return nil
	}
	from, to := op.Key(0), op.Key(1)
	switch op.Spec.Name {
	case "lmove", "blmove":
		return moveInLists(op.DB, from, to, isLeft(op.Args[3]), isLeft(op.Args[4]))
	case "rpoplpush", "brpoplpush":
		return moveInLists(op.DB, from, to, false, true)
	case "smove":
		member := op.Args[3]
		return &move{
			db: op.DB, source: command.New("sismember", from, member), destination: command.New("scard", to),
			none: command.IntReply(0),
			write: func([]byte) ([]command.Operation, command.Reply) {
				return []command.Operation{command.New("srem", from, member), command.New("sadd", to, member)},
					command.IntReply(1)
			},
		}
	}
	return nil
}

func isLeft(word []byte) bool { return word[0]|0x20 == 'l' }

func moveInLists(db uint8, from, to []byte, fromLeft, toLeft bool) *move {
	index, pop, push := "-1", "rpop", "rpush"
	if fromLeft {
		index, pop = "0", "lpop"
	}
	if toLeft {
		push = "lpush"
	}
	return &move{
		db: db, denyOOM: true,
		source: command.New("lindex", from, []byte(index)), destination: command.New("llen", to),
		write: func(element []byte) ([]command.Operation, command.Reply) {
			return []command.Operation{command.New(pop, from), command.New(push, to, element)},
				command.BulkReply(element)
		},
	}
}

// execute returns the reply, and what to write.
func (m *move) execute(from, to *key) (replies []command.Reply, writes []command.Operation) {
	replies, writes = m.changes(from, to)
	return replies, inherit(writes, kv.Demands{Writes: true, DenyOOM: m.denyOOM}, from)
}

// changes returns the reply, and the commands that move the element if there is one.
func (m *move) changes(from, to *key) (replies []command.Reply, writes []command.Operation) {
	for _, k := range []*key{from, to} {
		switch {
		case !from.exists:
			return []command.Reply{m.none}, nil
		case k.reply.Kind == command.ReplyError:
			return []command.Reply{k.reply}, nil
		}
	}
	if from.reply.Kind == command.ReplyNil || from.reply.Kind == command.ReplyInt && from.reply.Int == 0 {
		return []command.Reply{m.none}, nil
	}
	writes, reply := m.write(from.reply.Bulk)
	for i := range writes {
		writes[i].DB = m.db
	}
	return []command.Reply{reply}, writes
}
