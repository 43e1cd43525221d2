package stream

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// seenPrecision is by how many milliseconds the stored seen time of a consumer may lag while the consumer receives
// nothing. A polling consumer then causes few Raft entries.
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
	// after is the id after which the consumer's own pending entries are read; [stream.MaxID] stands for >, new ones.
	after ID
	// stream holds the key's stream.
	stream *Stream
}

// maxDeliveredBytes is the total size of entries at which an XREADGROUP stops delivering, even without COUNT. The
// next command continues after them.
const maxDeliveredBytes = 16 << 20

var _ = commands.Add(&command.Spec{
	Name: "xreadgroup",
	Syntax: "GROUP group consumer [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] " +
		"[NOACK] STREAMS key [key ...] id [id ...]",
	Arity: -7, Flags: command.SpecWrite | command.SpecReturnsValues, Since: "5.0.0", StreamsAt: 4,
	FindKeys: streamReadKeys, Wait: streamWait, Complexity: "O(N) for N entries returned", Access: "RO access",
	Exec: readGroups, Options: syntax.Check(syntax.ParseXRead),
	Summary: "Delivers new entries of streams, for the id >, to a consumer of a group, or returns its pending " +
		"entries after an id. With CLAIM, idle pending entries come before new ones",
})

// readGroups executes XREADGROUP once, without blocking: it delivers entries of each stream to a consumer of a group.
// It checks all streams before it reads any, because reading changes the group and an error must leave nothing
// changed. The reply is a nil array if no stream has anything to return.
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
		if i > 0 { // reopen: a key may be listed twice, and the earlier read may have changed it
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

// check opens one stream of an XREADGROUP, checks that the group exists, and parses the id. The id > (new entries) is
// stored as MaxID. It runs for all streams before the first one is read, so that an error leaves nothing changed.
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

// read executes XREADGROUP for one stream, and creates the consumer if needed. For the id > (r.after is MaxID), it
// delivers new entries, preceded by idle pending ones with CLAIM. For another id, it returns the consumer's own
// pending entries again. found says whether the stream appears in the reply, which for > requires an entry.
func (r *groupRead) read(tx command.Tx) (entries command.Reply, found bool) {
	s := r.stream
	g, now := s.Group(r.Group), tx.Present()
	if g == nil { // the command read too much, and is refused whatever it returns
		return entries, false
	}
	c := g.Consumer(r.Consumer)
	changed := c == nil
	if c == nil {
		c = createConsumer(tx, r.key, g, r.Consumer)
	}
	// A poll that finds nothing is saved only if the stored seen time is stale, since each save costs a Raft entry.
	stale := now-c.SeenAt >= seenPrecision
	c.SeenAt = now
	entries.Kind = command.ReplyArray
	if r.after == MaxID {
		if r.Claims {
			changed = g.PrepareClaims() || changed
			entries.Array = r.claimIdle(g, c, now)
		}
		entries.Array = r.deliver(entries.Array, g, c, now)
		found = len(entries.Array) > 0
	} else {
		entries.Array = r.pending(s, g, c, now)
		found = true
	}
	switch {
	case changed || len(entries.Array) > 0:
		s.Save()
	case stale:
		s.saveSeenTimes()
	}
	return entries, found
}

// add appends an entry to those that XREADGROUP delivers. With CLAIM it is followed by its idle time and its earlier
// deliveries. Its size counts toward r.delivered, so that the read stops at maxDeliveredBytes.
func (r *groupRead) add(entries []command.Reply, e Entry, idle int64, deliveries uint64) []command.Reply {
	entry := entryReply(e)
	if r.Claims {
		entry.Array = append(entry.Array, command.IntReply(idle), command.IntReply(int64(deliveries)))
	}
	r.delivered += entry.Bytes()
	return append(entries, r.stream.keep(entry))
}

// wantsMore reports whether another entry may follow these.
func (r *groupRead) wantsMore(entries []command.Reply) bool {
	return len(entries) == 0 || int64(len(entries)) != r.Count && r.delivered < maxDeliveredBytes
}

// claimIdle implements XREADGROUP CLAIM: it transfers to the consumer the pending entries that XNACK has released or
// that have been idle for r.MinIdle, and returns them. It skips those that were deleted from the stream. The
// transfers follow the scan, because the pending list must not change during it.
func (r *groupRead) claimIdle(g *Group, c *Consumer, now int64) (entries []command.Reply) {
	if r.MinIdle > now { // Redis counts released entries as idle since 1970
		return nil
	}
	var claimed []Pending
	stored := finder{stream: r.stream}
	g.EachIdle(now-r.MinIdle, func(p Pending) bool {
		stored.find(p.ID, func(e Entry) {
			claimed, entries = append(claimed, p), r.add(entries, e, now-p.DeliveredAt, p.Deliveries)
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

// deliver implements XREADGROUP with the id >: it appends the entries that the group has not delivered yet, and
// advances the group's position. Without NOACK they become pending for the consumer. The group is updated after the
// scan, because the store must not be written during one.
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

// pending implements XREADGROUP with an explicit id, with which a consumer recovers its unacknowledged entries. It
// returns the consumer's pending entries after r.after, and counts one more delivery of each. An entry that was
// deleted from the stream is returned as its id with nil fields, and is not counted. The updates follow the scan,
// because the pending list must not change during it.
func (r *groupRead) pending(s *Stream, g *Group, c *Consumer, now int64) (entries []command.Reply) {
	from, ok := r.after.Next()
	if !ok {
		return nil
	}
	measurePending(s, g, c, from, MaxID, r.Count)
	var again []Pending
	stored := finder{stream: s}
	g.EachPending(from, c, func(p Pending) bool {
		entry := command.Reply{
			Kind: command.ReplyArray, Array: []command.Reply{idReply(p.ID), {Kind: command.ReplyNilArray}},
		}
		stored.find(p.ID, func(e Entry) {
			entry = entryReply(e)
			again = append(again, p)
		})
		entries = append(entries, s.keep(entry))
		return int64(len(entries)) != r.Count
	})
	for _, p := range again {
		p.DeliveredAt = now
		p.CountDelivery()
		g.SetPending(p)
	}
	return entries
}
