package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/stream"
)

// seenPrecision is how many milliseconds the time at which a consumer was last seen may be behind while the consumer
// gets nothing. A consumer that asks again and again then causes few entries in the log.
const seenPrecision = 1000

func errLastForGroup(id []byte) *katakv.Error {
	return invalidf("The %s ID is meaningless in the context of XREADGROUP: you want to read the history of this "+
		"consumer by specifying a proper ID, or use the > ID to get new messages. "+
		"The %[1]s ID would just return an empty result set.", id)
}

// groupRead is what XREADGROUP reads of one stream.
type groupRead struct {
	*streamReadOptions
	key []byte
	// after is the id behind which the consumer's own pending entries are read; [stream.MaxID] stands for >, new ones.
	after stream.ID
	// stream holds the key's stream.
	stream *stream.Stream
}

// maxDeliveredBytes is how much new entries may take of which a command without COUNT delivers no more: the next one
// goes on behind them.
const maxDeliveredBytes = 16 << 20

var _ = register(&Spec{
	Name: "xreadgroup", Syntax: "GROUP group consumer [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] " +
		"[NOACK] STREAMS key [key ...] id [id ...]",
	Arity: -7, Flags: SpecWrite, Group: GroupStream, Since: "5.0.0", StreamsAt: 4,
	Complexity: "O(N) for N entries returned", Exec: readGroups, Options: checkStreamRead,
	optionsFeatureLevel: func(args [][]byte) katakv.FeatureLevel {
		o, _ := parseStreamRead(args)
		return redis8LevelIf(o.claims)
	},
	Summary: "Delivers new entries of streams, for the id >, to a consumer of a group, or returns its pending " +
		"entries after an id. With CLAIM, idle pending entries come before new ones",
})

func readGroups(tx Tx, args [][]byte) Reply {
	o, _ := parseStreamRead(args)
	reads := make([]groupRead, o.keys)
	for i := range reads {
		r := &reads[i]
		r.streamReadOptions, r.key = &o, args[o.keysAt+i]
		if err := r.check(tx, args[o.keysAt+o.keys+i]); err != nil {
			return ErrorReply(err)
		}
	}
	reply := Reply{Kind: ReplyPairMap}
	for i := range reads {
		if i > 0 { // the same key may be there twice
			reads[i].stream, _ = openStream(tx, reads[i].key)
		}
		if entries, found := reads[i].read(tx); found {
			reply.Array = append(reply.Array, BulkReply(reads[i].key), entries)
		}
	}
	if len(reply.Array) == 0 {
		return Reply{Kind: ReplyNilArray}
	}
	return reply
}

// check looks for the group and parses the id. It runs for all streams before the first one is read, so that an error
// leaves nothing changed.
func (r *groupRead) check(tx Tx, id []byte) *katakv.Error {
	s, err := openStream(tx, r.key)
	if err != nil {
		return err
	}
	r.stream = s
	if s.Group(r.group) == nil {
		return katakv.Errorf(katakv.CodeNoGroup,
			"No such key '%s' or consumer group '%s' in XREADGROUP with GROUP option", echoed(r.key), echoed(r.group))
	}
	switch string(id) {
	case "$", "+":
		return errLastForGroup(id)
	case ">":
		r.after = stream.MaxID
		return nil
	}
	r.after, err = parseExactID(id, 0)
	return err
}

// read returns entries, and marks them as delivered. found is false if there are no new ones.
func (r *groupRead) read(tx Tx) (entries Reply, found bool) {
	s := r.stream
	g, now := s.Group(r.group), tx.Now()
	if g == nil { // the command read too much, and is refused whatever it returns
		return entries, false
	}
	c := g.Consumer(r.consumer)
	stale := c == nil || now-c.SeenAt >= seenPrecision
	if c == nil {
		c = createConsumer(tx, r.key, g, r.consumer)
	}
	c.SeenAt = now
	entries.Kind = ReplyArray
	if r.after == stream.MaxID {
		if r.claims {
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
func (r *groupRead) add(entries []Reply, e stream.Entry, idle int64, deliveries uint64) []Reply {
	entry := entryReply(e)
	if r.claims {
		entry.Array = append(entry.Array, IntReply(idle), IntReply(int64(deliveries)))
	}
	r.delivered += entry.Bytes()
	return append(entries, entry)
}

// wantsMore reports whether another entry may follow these.
func (r *groupRead) wantsMore(entries []Reply) bool {
	return len(entries) == 0 || int64(len(entries)) != r.count && r.delivered < maxDeliveredBytes
}

// claimIdle gives idle pending entries to the consumer, and returns them. It skips those that were deleted.
func (r *groupRead) claimIdle(g *stream.Group, c *stream.Consumer, now int64) (entries []Reply) {
	if r.minIdle > now { // Redis counts released entries as idle since 1970
		return nil
	}
	var claimed []stream.Pending
	g.EachIdle(now-r.minIdle, func(p stream.Pending) bool {
		r.stream.Ascend(p.ID, p.ID, func(e stream.Entry) bool {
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
func (r *groupRead) deliver(entries []Reply, g *stream.Group, c *stream.Consumer, now int64) []Reply {
	from, ok := g.LastID.Next()
	if !ok || !r.wantsMore(entries) {
		return entries
	}
	var ids []stream.ID
	r.stream.Ascend(from, stream.MaxID, func(e stream.Entry) bool {
		ids, entries = append(ids, e.ID), r.add(entries, e, 0, 0)
		return r.wantsMore(entries)
	})
	for _, id := range ids {
		g.Deliver(id)
		if !r.noAck {
			g.SetPending(stream.Pending{ID: id, Consumer: c, DeliveredAt: now, Deliveries: 1})
			c.ActiveAt = now
		}
	}
	return entries
}

// pending returns entries that the consumer has got but not acknowledged, and counts one more delivery of each. Of
// entries that were deleted only the ids are left.
func (r *groupRead) pending(s *stream.Stream, g *stream.Group, c *stream.Consumer, now int64) (entries []Reply) {
	from, ok := r.after.Next()
	if !ok {
		return nil
	}
	measurePending(s, g, c, from, stream.MaxID, r.count)
	var again []stream.Pending
	g.EachPending(from, c, func(p stream.Pending) bool {
		entry := Reply{Kind: ReplyArray, Array: []Reply{idReply(p.ID), {Kind: ReplyNilArray}}}
		s.Ascend(p.ID, p.ID, func(e stream.Entry) bool {
			entry = entryReply(e)
			again = append(again, p)
			return false
		})
		entries = append(entries, entry)
		return int64(len(entries)) != r.count
	})
	for _, p := range again {
		p.DeliveredAt = now
		p.CountDelivery()
		g.SetPending(p)
	}
	return entries
}
