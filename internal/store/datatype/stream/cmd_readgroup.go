package stream

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// seenPrecision is how many milliseconds the time at which a consumer was last seen may be behind while the consumer
// gets nothing. A consumer that asks again and again then causes few entries in the log.
const seenPrecision = 1000

func errLastForGroup(id []byte) *katakv.Error {
	return syntax.Invalidf(
		"The %s ID is meaningless in the context of XREADGROUP: you want to read the history of this "+
			"consumer by specifying a proper ID, or use the > ID to get new messages. "+
			"The %[1]s ID would just return an empty result set.", id)
}

// delivery is the state of one XREADGROUP.
type delivery struct {
	syntax.XRead
	// delivered is how many bytes of new entries it has delivered so far.
	delivered int
}

// groupRead is what XREADGROUP reads of one stream.
type groupRead struct {
	*delivery
	key []byte
	// after is the id behind which the consumer's own pending entries are read; [stream.MaxID] stands for >, new ones.
	after ID
	// stream holds the key's stream.
	stream *Stream
}

// maxDeliveredBytes is how much new entries may take of which a command without COUNT delivers no more: the next one
// goes on behind them.
const maxDeliveredBytes = 16 << 20

var _ = commands.Add(&command.Spec{
	Name: "xreadgroup", Syntax: "GROUP group consumer [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] " +
		"[NOACK] STREAMS key [key ...] id [id ...]",
	Arity: -7, Flags: command.SpecWrite, Since: "5.0.0", StreamsAt: 4, FindKeys: streamReadKeys, Wait: streamWait,
	Complexity: "O(N) for N entries returned", Exec: readGroups, Options: syntax.Check(syntax.ParseXRead),
	OptionsFeatureLevel: func(args [][]byte) katakv.FeatureLevel {
		o, _ := syntax.ParseXRead(args)
		return command.LevelIf(o.Claims, feature.Redis8Commands)
	},
	Summary: "Delivers new entries of streams, for the id >, to a consumer of a group, or returns its pending " +
		"entries after an id. With CLAIM, idle pending entries come before new ones",
})

func readGroups(tx command.Tx, args [][]byte) command.Reply {
	var o delivery
	o.XRead, _ = syntax.ParseXRead(args)
	reads := make([]groupRead, o.Keys)
	for i := range reads {
		r := &reads[i]
		r.delivery, r.key = &o, args[o.KeysAt+i]
		if err := r.check(tx, args[o.KeysAt+o.Keys+i]); err != nil {
			return command.ErrorReply(err)
		}
	}
	reply := command.Reply{Kind: command.ReplyPairMap}
	for i := range reads {
		if i > 0 { // the same key may be there twice
			reads[i].stream, _ = OpenKey(tx, reads[i].key)
		}
		if entries, found := reads[i].read(tx); found {
			reply.Array = append(reply.Array, command.BulkReply(reads[i].key), entries)
		}
	}
	if len(reply.Array) == 0 {
		return command.Reply{Kind: command.ReplyNilArray}
	}
	return reply
}

// check looks for the group and parses the id. It runs for all streams before the first one is read, so that an error
// leaves nothing changed.
func (r *groupRead) check(tx command.Tx, id []byte) *katakv.Error {
	s, err := OpenKey(tx, r.key)
	if err != nil {
		return err
	}
	r.stream = s
	if s.Group(r.Group) == nil {
		return katakv.Errorf(katakv.CodeNoGroup,
			"No such key '%s' or consumer group '%s' in XREADGROUP with GROUP option", syntax.Echoed(r.key),
			syntax.Echoed(r.Group))
	}
	switch string(id) {
	case "$", "+":
		return errLastForGroup(id)
	case ">":
		r.after = MaxID
		return nil
	}
	r.after, err = parseExactID(id, 0)
	return err
}

// read returns entries, and marks them as delivered. found is false if there are no new ones.
func (r *groupRead) read(tx command.Tx) (entries command.Reply, found bool) {
	s := r.stream
	g, now := s.Group(r.Group), tx.Present()
	if g == nil { // the command read too much, and is refused whatever it returns
		return entries, false
	}
	c := g.Consumer(r.Consumer)
	stale := c == nil || now-c.SeenAt >= seenPrecision
	if c == nil {
		c = createConsumer(tx, r.key, g, r.Consumer)
	}
	c.SeenAt = now
	entries.Kind = command.ReplyArray
	if r.after == MaxID {
		if r.Claims {
			stale = g.PrepareClaims() || stale
			entries.Array = r.claimIdle(g, c, now)
		}
		entries.Array = r.deliver(entries.Array, g, c, now)
		found = len(entries.Array) > 0
	} else {
		entries.Array = r.pending(s, g, c, now)
		found = true
	}
	if stale || len(entries.Array) > 0 {
		s.Save()
	}
	return entries, found
}

// add appends an entry to those that are delivered. With CLAIM it is followed by its idle time and its earlier
// deliveries.
func (r *groupRead) add(entries []command.Reply, e Entry, idle int64, deliveries uint64) []command.Reply {
	entry := entryReply(e)
	if r.Claims {
		entry.Array = append(entry.Array, command.IntReply(idle), command.IntReply(int64(deliveries)))
	}
	r.delivered += entry.Bytes()
	return append(entries, entry)
}

// wantsMore reports whether another entry may follow these.
func (r *groupRead) wantsMore(entries []command.Reply) bool {
	return len(entries) == 0 || int64(len(entries)) != r.Count && r.delivered < maxDeliveredBytes
}

// claimIdle gives idle pending entries to the consumer, and returns them. It skips those that were deleted.
func (r *groupRead) claimIdle(g *Group, c *Consumer, now int64) (entries []command.Reply) {
	if r.MinIdle > now { // Redis counts released entries as idle since 1970
		return nil
	}
	var claimed []Pending
	g.EachIdle(now-r.MinIdle, func(p Pending) bool {
		r.stream.Ascend(p.ID, p.ID, func(e Entry) bool {
			claimed, entries = append(claimed, p), r.add(entries, e, now-p.DeliveredAt, p.Deliveries)
			return false
		})
		return r.wantsMore(entries)
	})
	for _, p := range claimed {
		p.Consumer, p.DeliveredAt, c.ActiveAt = c, now, now
		p.CountDelivery()
		g.SetPending(p)
	}
	return entries
}

// deliver appends the entries that no consumer of the group has got yet. Without NOACK they become pending.
func (r *groupRead) deliver(entries []command.Reply, g *Group, c *Consumer, now int64) []command.Reply {
	from, ok := g.LastID.Next()
	if !ok || !r.wantsMore(entries) {
		return entries
	}
	var ids []ID
	r.stream.Ascend(from, MaxID, func(e Entry) bool {
		ids, entries = append(ids, e.ID), r.add(entries, e, 0, 0)
		return r.wantsMore(entries)
	})
	for _, id := range ids {
		g.Deliver(id)
		if !r.NoAck {
			g.SetPending(Pending{ID: id, Consumer: c, DeliveredAt: now, Deliveries: 1})
			c.ActiveAt = now
		}
	}
	return entries
}

// pending returns entries that the consumer has got but not acknowledged, and counts one more delivery of each. Of
// entries that were deleted only the ids are left.
func (r *groupRead) pending(s *Stream, g *Group, c *Consumer, now int64) (entries []command.Reply) {
	from, ok := r.after.Next()
	if !ok {
		return nil
	}
	measurePending(s, g, c, from, MaxID, r.Count)
	var again []Pending
	g.EachPending(from, c, func(p Pending) bool {
		entry := command.Reply{
			Kind: command.ReplyArray, Array: []command.Reply{idReply(p.ID), {Kind: command.ReplyNilArray}},
		}
		s.Ascend(p.ID, p.ID, func(e Entry) bool {
			entry = entryReply(e)
			again = append(again, p)
			return false
		})
		entries = append(entries, entry)
		return int64(len(entries)) != r.Count
	})
	for _, p := range again {
		p.DeliveredAt = now
		p.CountDelivery()
		g.SetPending(p)
	}
	return entries
}
