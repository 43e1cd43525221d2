package stream

import (
	"bytes"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// parseExactIDs parses ids; one without a sequence number gets 0.
func parseExactIDs(args [][]byte) ([]ID, *katakv.Error) {
	ids := make([]ID, len(args))
	for i, arg := range args {
		var err *katakv.Error
		if ids[i], err = parseExactID(arg, 0); err != nil {
			return nil, err
		}
	}
	return ids, nil
}

var _ = commands.Add(&command.Spec{
	Name: "xack", Syntax: "key group id [id ...]", Arity: -4,
	Flags: command.SpecWrite | command.SpecFast | command.SpecConsumes, Since: "5.0.0", Complexity: "O(1) for each id",
	Access: "RW update", Exec: OpenKey.Then(acknowledge),
	Summary: "Acknowledges entries, which are no longer pending then, and returns how many were",
})

// acknowledge executes XACK: it removes entries from a group's pending list, and replies with how many were pending.
// It parses all ids first, so that an invalid id changes nothing. As in Redis, a missing key or group gives 0.
func acknowledge(_ command.Tx, args [][]byte, s *Stream) command.Reply {
	g := s.Group(args[2])
	if g == nil {
		return command.IntReply(0)
	}
	ids, err := parseExactIDs(args[3:])
	if err != nil {
		return command.ErrorReply(err)
	}
	n := int64(0)
	for _, id := range ids {
		if g.DeletePending(id) {
			n++
		}
	}
	if n > 0 {
		s.Save()
	}
	return command.IntReply(n)
}

// pendingOptions are the arguments of XPENDING.
type pendingOptions struct {
	summary  bool // there is no range
	minIdle  int64
	from, to ID
	count    int64
	consumer []byte // nil means all
}

// parsePending parses the arguments of XPENDING after the group: none for the summary, or "[IDLE min-idle-time] start
// end count [consumer]". It checks count before the ids, so that errors come in Redis's order.
func parsePending(args [][]byte) (o pendingOptions, err *katakv.Error) {
	rest := args[3:]
	if len(rest) == 0 {
		o.summary = true
		return o, nil
	}
	if len(rest) < 3 || len(rest) > 6 {
		return o, syntax.ErrSyntax
	}
	var ok bool
	if syntax.EqualFold(rest[0], "idle") {
		if o.minIdle, ok = syntax.ParseInt(rest[1]); !ok {
			return o, syntax.ErrNotInteger
		}
		if rest = rest[2:]; len(rest) < 3 {
			return o, syntax.ErrSyntax
		}
	}
	if o.count, ok = syntax.ParseInt(rest[2]); !ok {
		return o, syntax.ErrNotInteger
	}
	if o.from, err = parseRangeStart(rest[0]); err != nil {
		return o, err
	}
	if o.to, err = parseRangeEnd(rest[1]); err != nil {
		return o, err
	}
	if len(rest) > 3 { // Redis ignores what follows
		o.consumer = rest[3]
	}
	return o, nil
}

var _ = commands.Add(&command.Spec{
	Name: "xpending", Syntax: "key group [[IDLE min-idle-time] start end count [consumer]]", Arity: -3,
	Flags: command.SpecReadOnly, Since: "5.0.0", Complexity: "O(N) for N pending entries returned, or for N consumers",
	Tips: "nondeterministic_output", Exec: onGroup(showPending), Options: syntax.Check(parsePending),
	Summary: "Returns how many entries of a group are pending, and for which consumers; or some of them, with " +
		"consumer, milliseconds since the last delivery, and number of deliveries",
})

// showPending executes XPENDING. It replies with a summary, or with up to count pending entries in a range of ids,
// optionally only those of one consumer or with a minimum idle time. An entry that XNACK has released has no
// consumer, and its idle time is -1.
func showPending(tx command.Tx, args [][]byte, s *Stream, g *Group) command.Reply {
	o, _ := parsePending(args)
	if o.summary {
		return summaryOfPending(g)
	}
	var owner *Consumer
	reply := command.Reply{Kind: command.ReplyArray}
	if o.consumer != nil {
		if owner = g.Consumer(o.consumer); owner == nil {
			return reply
		}
	}
	if o.count <= 0 {
		return reply
	}
	now := tx.Present()
	// Fail early if the reply would be too large. The estimate ignores IDLE, so it is valid only without that filter.
	if o.minIdle <= 0 {
		measurePending(s, g, owner, o.from, o.to, o.count)
	}
	g.EachPending(o.from, owner, func(p Pending) bool {
		if o.to.Less(p.ID) {
			return false
		}
		if p.IdleFor(o.minIdle, now) {
			idle := max(now-p.DeliveredAt, 0)
			if p.Consumer == nil {
				idle = -1
			}
			reply.Array = append(reply.Array, s.keep(command.Reply{Kind: command.ReplyArray, Array: []command.Reply{
				idReply(p.ID), command.BulkReply(p.Owner()), command.IntReply(idle),
				command.IntReply(int64(p.Deliveries)),
			}}))
		}
		return int64(len(reply.Array)) < o.count
	})
	return reply
}

// summaryOfPending returns the summary form of XPENDING: the number of pending entries, their lowest and highest id,
// and the count of each consumer that has any. As in Redis, the last three are nil if nothing is pending, and the
// consumers' counts are strings.
func summaryOfPending(g *Group) command.Reply {
	reply := command.Reply{
		Kind:  command.ReplyArray,
		Array: []command.Reply{command.IntReply(int64(g.PendingCount())), {}, {}, {Kind: command.ReplyNilArray}},
	}
	if g.PendingCount() == 0 {
		return reply
	}
	g.EachPending(ID{}, nil, func(p Pending) bool {
		reply.Array[1] = idReply(p.ID)
		return false
	})
	reply.Array[2] = idReply(g.LastPending())
	reply.Array[3].Kind = command.ReplyArray
	g.EachConsumer(func(c *Consumer) bool {
		if c.Pending() > 0 {
			reply.Array[3].Array = append(reply.Array[3].Array,
				command.Reply{Kind: command.ReplyArray, Array: []command.Reply{
					command.BulkReply(bytes.Clone(c.Name)),
					command.BulkReply(strconv.AppendInt(nil, int64(c.Pending()), 10)),
				}})
		}
		return true
	})
	return reply
}
