package stream

import (
	"bytes"

	"github.com/katakv/katakv/internal/store/command"
)

var _ = commands.Add(command.ContainerSpec("xinfo", 0, "5.0.0", "Groups the commands that describe streams",
	command.HelpSpec("5.0.0")))

// countReply returns a number of entries, or nil if it is not known.
func countReply(n int64) command.Reply {
	if n == UnknownCount {
		return command.Reply{}
	}
	return command.IntReply(n)
}

// named returns a name, and the reply that belongs to it.
func named(name string, reply command.Reply) []command.Reply {
	return []command.Reply{command.BulkReply([]byte(name)), reply}
}

func mapReply(fields ...[]command.Reply) command.Reply {
	reply := command.Reply{Kind: command.ReplyMap, Array: make([]command.Reply, 0, 2*len(fields))}
	for _, field := range fields {
		reply.Array = append(reply.Array, field...)
	}
	return reply
}

var _ = commands.Add(&command.Spec{
	Name: "xinfo|groups", Syntax: "key", Arity: 3, Flags: command.SpecReadOnly, Since: "5.0.0",
	Complexity: "O(N) for N groups", Exec: openExistingStream.At(2, describeGroups),
	Summary: "Describes the consumer groups of a stream, and how many entries each has still to get",
})

// describeGroups executes XINFO GROUPS: it describes each consumer group of a stream. "lag" is the number of entries
// that the group has not received yet. It and "entries-read" may be unknown.
func describeGroups(_ command.Tx, _ [][]byte, s *Stream) command.Reply {
	reply := command.Reply{Kind: command.ReplyArray}
	for _, g := range s.Groups() {
		reply.Array = append(reply.Array, mapReply(
			named("name", command.BulkReply(bytes.Clone(g.Name))),
			named("consumers", command.IntReply(int64(g.Consumers()))),
			named("pending", command.IntReply(int64(g.PendingCount()))),
			named("last-delivered-id", idReply(g.LastID)),
			named("entries-read", countReply(g.EntriesRead)),
			named("lag", countReply(g.Lag())),
		))
	}
	return reply
}

var _ = commands.Add(&command.Spec{
	Name: "xinfo|consumers", Syntax: "key group", Arity: 4, Flags: command.SpecReadOnly, Since: "5.0.0",
	Complexity: "O(N) for N consumers", Tips: "nondeterministic_output",
	Exec: openExistingStream.At(2, describeConsumers),
	Summary: "Describes the consumers of a group: how many entries each has not acknowledged, and how many " +
		"milliseconds ago it asked for entries and got some",
})

// describeConsumers executes XINFO CONSUMERS. For each consumer of a group, "idle" is the milliseconds since it last
// asked for entries, and "inactive" those since it last received any, or -1 if it never did.
func describeConsumers(tx command.Tx, args [][]byte, s *Stream) command.Reply {
	g := s.Group(args[3])
	if g == nil {
		return command.ErrorReply(errNoGroupOf(args[2], args[3]))
	}
	now := tx.Present()
	reply := command.Reply{Kind: command.ReplyArray}
	g.EachConsumer(func(c *Consumer) bool {
		inactive := int64(-1)
		if c.ActiveAt != 0 {
			inactive = max(now-c.ActiveAt, 0)
		}
		reply.Array = append(reply.Array, mapReply(
			named("name", command.BulkReply(bytes.Clone(c.Name))),
			named("pending", command.IntReply(int64(c.Pending()))),
			named("idle", command.IntReply(max(now-c.SeenAt, 0))),
			named("inactive", command.IntReply(inactive)),
		))
		return true
	})
	return reply
}

// groupsInFull returns the "groups" section of XINFO STREAM FULL: each consumer group with its consumers, and up to
// count pending entries of each group and consumer; 0 means all. measurePending fails the command early if a group's
// pending entries would not fit into a reply.
func groupsInFull(s *Stream, count int64) command.Reply {
	reply := command.Reply{Kind: command.ReplyArray}
	for _, g := range s.Groups() {
		measurePending(s, g, nil, ID{}, MaxID, count)
		var released []command.Reply
		if s.Extended() { // only then: older versions of go-redis fail on a field that they do not know
			released = named("nacked-count", command.IntReply(int64(g.Released())))
		}
		consumers := command.Reply{Kind: command.ReplyArray}
		g.EachConsumer(func(c *Consumer) bool {
			active := c.ActiveAt
			if active == 0 {
				active = -1
			}
			consumers.Array = append(consumers.Array, mapReply(
				named("name", command.BulkReply(bytes.Clone(c.Name))),
				named("seen-time", command.IntReply(c.SeenAt)),
				named("active-time", command.IntReply(active)),
				named("pel-count", command.IntReply(int64(c.Pending()))),
				named("pending", pendingInFull(g, c, count)),
			))
			return true
		})
		reply.Array = append(reply.Array, mapReply(
			named("name", command.BulkReply(bytes.Clone(g.Name))),
			named("last-delivered-id", idReply(g.LastID)),
			named("entries-read", countReply(g.EntriesRead)),
			named("lag", countReply(g.Lag())),
			named("pel-count", command.IntReply(int64(g.PendingCount()))),
			released,
			named("pending", pendingInFull(g, nil, count)),
			named("consumers", consumers),
		))
	}
	return reply
}

// pendingInFull lists up to count pending entries for XINFO STREAM FULL, each with its id, delivery time and delivery
// count. A count of 0 means all. It lists the entries of the consumer of, or if that is nil, those of the whole group
// with the name of each owner.
func pendingInFull(g *Group, of *Consumer, count int64) command.Reply {
	reply := command.Reply{Kind: command.ReplyArray}
	g.EachPending(ID{}, of, func(p Pending) bool {
		entry := []command.Reply{idReply(p.ID)}
		if of == nil {
			entry = append(entry, command.BulkReply(p.Owner()))
		}
		reply.Array = append(reply.Array, g.stream.keep(command.Reply{Kind: command.ReplyArray, Array: append(entry,
			command.IntReply(p.DeliveredAt), command.IntReply(int64(p.Deliveries)))}))
		return int64(len(reply.Array)) != count
	})
	return reply
}
