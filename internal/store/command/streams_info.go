package command

import (
	"bytes"

	"github.com/katakv/katakv/internal/store/stream"
)

var _ = register(&Spec{
	Name: "xinfo", Syntax: "subcommand [argument ...]", Arity: -2, Group: GroupStream, Since: "5.0.0",
	Complexity: "depends on the subcommand", Subcommands: []*Spec{helpSpec(GroupStream)},
	Summary: "Groups the commands that describe streams",
})

// countReply returns a number of entries, or nil if it is not known.
func countReply(n int64) Reply {
	if n == stream.UnknownCount {
		return Reply{}
	}
	return IntReply(n)
}

// named returns a name, and the reply that belongs to it.
func named(name string, reply Reply) []Reply { return []Reply{BulkReply([]byte(name)), reply} }

func mapReply(fields ...[]Reply) Reply {
	reply := Reply{Kind: ReplyMap, Array: make([]Reply, 0, 2*len(fields))}
	for _, field := range fields {
		reply.Array = append(reply.Array, field...)
	}
	return reply
}

var _ = register(&Spec{
	Name: "xinfo|groups", Syntax: "key", Arity: 3, Flags: SpecReadOnly, Group: GroupStream, Since: "5.0.0",
	Complexity: "O(N) for N groups", Exec: describeGroups,
	Summary: "Describes the consumer groups of a stream, and how many entries each has still to get",
})

func describeGroups(tx Tx, args [][]byte) Reply {
	s, err := openStream(tx, args[2])
	switch {
	case err != nil:
		return ErrorReply(err)
	case !s.Exists():
		return ErrorReply(errNoKey)
	}
	reply := Reply{Kind: ReplyArray}
	for _, g := range s.Groups() {
		reply.Array = append(reply.Array, mapReply(
			named("name", BulkReply(bytes.Clone(g.Name))),
			named("consumers", IntReply(int64(g.Consumers()))),
			named("pending", IntReply(int64(g.PendingCount()))),
			named("last-delivered-id", idReply(g.LastID)),
			named("entries-read", countReply(g.EntriesRead)),
			named("lag", countReply(g.Lag())),
		))
	}
	return reply
}

var _ = register(&Spec{
	Name: "xinfo|consumers", Syntax: "key group", Arity: 4, Flags: SpecReadOnly, Group: GroupStream, Since: "5.0.0",
	Complexity: "O(N) for N consumers", Exec: describeConsumers,
	Summary: "Describes the consumers of a group: how many entries each has not acknowledged, and how many " +
		"milliseconds ago it asked for entries and got some",
})

func describeConsumers(tx Tx, args [][]byte) Reply {
	s, err := openStream(tx, args[2])
	switch {
	case err != nil:
		return ErrorReply(err)
	case !s.Exists():
		return ErrorReply(errNoKey)
	}
	g := s.Group(args[3])
	if g == nil {
		return ErrorReply(errNoGroupOf(args[2], args[3]))
	}
	now := tx.Now()
	reply := Reply{Kind: ReplyArray}
	g.EachConsumer(func(c *stream.Consumer) bool {
		inactive := int64(-1)
		if c.ActiveAt != 0 {
			inactive = max(now-c.ActiveAt, 0)
		}
		reply.Array = append(reply.Array, mapReply(
			named("name", BulkReply(bytes.Clone(c.Name))),
			named("pending", IntReply(int64(c.Pending()))),
			named("idle", IntReply(max(now-c.SeenAt, 0))),
			named("inactive", IntReply(inactive)),
		))
		return true
	})
	return reply
}

// groupsInFull returns what XINFO STREAM FULL tells of the groups, with up to count pending entries of each group and
// consumer; 0 means all.
func groupsInFull(s *stream.Stream, count int64) Reply {
	reply := Reply{Kind: ReplyArray}
	for _, g := range s.Groups() {
		measurePending(s, g, nil, stream.ID{}, stream.MaxID, count)
		var released []Reply
		if s.Extended() { // see describeStream
			released = named("nacked-count", IntReply(int64(g.Released())))
		}
		consumers := Reply{Kind: ReplyArray}
		g.EachConsumer(func(c *stream.Consumer) bool {
			active := c.ActiveAt
			if active == 0 {
				active = -1
			}
			consumers.Array = append(consumers.Array, mapReply(
				named("name", BulkReply(bytes.Clone(c.Name))),
				named("seen-time", IntReply(c.SeenAt)),
				named("active-time", IntReply(active)),
				named("pel-count", IntReply(int64(c.Pending()))),
				named("pending", pendingInFull(g, c, count)),
			))
			return true
		})
		reply.Array = append(reply.Array, mapReply(
			named("name", BulkReply(bytes.Clone(g.Name))),
			named("last-delivered-id", idReply(g.LastID)),
			named("entries-read", countReply(g.EntriesRead)),
			named("lag", countReply(g.Lag())),
			named("pel-count", IntReply(int64(g.PendingCount()))),
			released,
			named("pending", pendingInFull(g, nil, count)),
			named("consumers", consumers),
		))
	}
	return reply
}

// pendingInFull returns up to count pending entries; those of all consumers, with their names, if of is nil.
func pendingInFull(g *stream.Group, of *stream.Consumer, count int64) Reply {
	reply := Reply{Kind: ReplyArray}
	g.EachPending(stream.ID{}, of, func(p stream.Pending) bool {
		entry := []Reply{idReply(p.ID)}
		if of == nil {
			entry = append(entry, BulkReply(p.Owner()))
		}
		reply.Array = append(reply.Array, Reply{Kind: ReplyArray, Array: append(entry,
			IntReply(p.DeliveredAt), IntReply(int64(p.Deliveries)))})
		return int64(len(reply.Array)) != count
	})
	return reply
}
