package stream

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// claimOptions are the arguments of XCLAIM after the consumer.
type claimOptions struct {
	minIdle       int64
	ids           []ID
	force, justID bool
	deliveredAt   int64
	deliveries    int64 // -1: one more than before
	lastID        ID
}

func errClaimOption(option string) *katakv.Error {
	return syntax.Invalidf("Invalid %s option argument for XCLAIM", option)
}

// parseClaim parses the arguments of XCLAIM. The first argument that is not an id ends the ids and begins the
// options. It runs only after the group is found, so that errors come in Redis's order.
func parseClaim(args [][]byte, now int64) (o claimOptions, err *katakv.Error) {
	o.deliveredAt, o.deliveries = now, -1
	var ok bool
	if o.minIdle, ok = syntax.ParseInt(args[4]); !ok {
		return o, syntax.Invalidf("Invalid min-idle-time argument for XCLAIM")
	}
	rest := args[5:]
	for ; len(rest) > 0; rest = rest[1:] {
		id, ok := ParseID(rest[0], 0)
		if !ok {
			break
		}
		o.ids = append(o.ids, id)
	}
	for len(rest) > 0 && err == nil {
		rest, err = o.option(rest, now)
	}
	// An impossible delivery time is corrected, not rejected: a client may have computed it with a skewed clock.
	if o.deliveredAt < 0 || o.deliveredAt > now {
		o.deliveredAt = now
	}
	return o, err
}

// option parses the XCLAIM option at the start of args, and returns the remaining arguments. IDLE and TIME both set
// the new delivery time: one relative to now, the other absolute.
func (o *claimOptions) option(args [][]byte, now int64) (rest [][]byte, err *katakv.Error) {
	var ok bool
	switch option := args[0]; {
	case syntax.EqualFold(option, "force"):
		o.force = true
		return args[1:], nil
	case syntax.EqualFold(option, "justid"):
		o.justID = true
		return args[1:], nil
	case len(args) == 1: // all other options need a value
	case syntax.EqualFold(option, "idle"):
		idle, ok := syntax.ParseInt(args[1])
		if o.deliveredAt = now - idle; !ok {
			return nil, errClaimOption("IDLE")
		}
		return args[2:], nil
	case syntax.EqualFold(option, "time"):
		if o.deliveredAt, ok = syntax.ParseInt(args[1]); !ok {
			return nil, errClaimOption("TIME")
		}
		return args[2:], nil
	case syntax.EqualFold(option, "retrycount"):
		if o.deliveries, ok = syntax.ParseInt(args[1]); !ok {
			return nil, errClaimOption("RETRYCOUNT")
		}
		return args[2:], nil
	case syntax.EqualFold(option, "lastid"):
		o.lastID, err = parseExactID(args[1], 0)
		return args[2:], err
	}
	return nil, syntax.Invalidf("Unrecognized XCLAIM option '%s'", syntax.Echoed(args[0]))
}

// claimer gives pending entries of a group to a consumer.
type claimer struct {
	stream  *Stream
	entries finder
	group   *Group
	to      *Consumer
	now     int64
	justID  bool
	reply   command.Reply // the entries, or their ids
	// changed is set once the command has changed more than the consumer's seen time.
	changed bool
}

// newClaimer prepares XCLAIM or XAUTOCLAIM for the consumer named in args[3]. As in Redis, it creates the consumer if
// needed and updates its seen time, even if nothing is claimed afterwards.
func newClaimer(tx command.Tx, args [][]byte, s *Stream, g *Group, justID bool) *claimer {
	c := &claimer{
		stream: s, entries: finder{stream: s}, group: g, now: tx.Present(), justID: justID,
		reply: command.Reply{Kind: command.ReplyArray},
	}
	if c.to = g.Consumer(args[3]); c.to == nil {
		c.to, c.changed = createConsumer(tx, args[1], g, args[3]), true
	}
	c.to.SeenAt = c.now
	return c
}

// entry looks up a stream entry for XCLAIM or XAUTOCLAIM, and returns its reply: the whole entry, or only the id with
// JUSTID. found is false if the entry was deleted or trimmed, which can happen while it is still pending.
func (c *claimer) entry(id ID) (reply command.Reply, found bool) {
	c.entries.find(id, func(e Entry) {
		if found = true; c.justID {
			reply = idReply(id)
		} else {
			reply = entryReply(e)
		}
	})
	return c.stream.keep(reply), found
}

// take transfers a pending entry to the claiming consumer, and appends entry to the command's reply.
func (c *claimer) take(p Pending, entry command.Reply) {
	p.Consumer = c.to
	c.to.ActiveAt = c.now
	c.group.SetPending(p)
	c.reply.Array = append(c.reply.Array, entry)
	c.changed = true
}

// drop removes the id of a deleted entry from the pending entries, if it is there.
func (c *claimer) drop(id ID) {
	deleted := c.group.DeletePending(id)
	c.changed = c.changed || deleted
}

// save ends the command.
func (c *claimer) save() {
	if c.changed {
		c.stream.Save()
	} else {
		c.stream.saveSeenTimes()
	}
}

var _ = commands.Add(&command.Spec{
	Name: "xclaim",
	Syntax: "key group consumer min-idle-time id [id ...] [IDLE ms] " +
		"[TIME unix-time-milliseconds] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID lastid]",
	Arity: -6, Flags: command.SpecWrite | command.SpecFast | command.SpecReturnsValues | command.SpecConsumes,
	Since: "5.0.0", Complexity: "O(1) for each id", Access: "RW update", Tips: "nondeterministic_output",
	Exec:    onGroup(claim),
	Summary: "Gives pending entries to another consumer if they were delivered long enough ago, and returns them",
})

// claim executes XCLAIM: it transfers to a consumer the listed pending entries that have been idle for at least
// min-idle-time, and replies with them. FORCE also claims entries that are not pending. An id that the stream no
// longer has is dropped from the pending list, since it can never be delivered. JUSTID does not count as a delivery.
func claim(tx command.Tx, args [][]byte, s *Stream, g *Group) command.Reply {
	o, err := parseClaim(args, tx.Present())
	if err != nil {
		return command.ErrorReply(err)
	}
	c := newClaimer(tx, args, s, g, o.justID)
	if g.LastID.Less(o.lastID) {
		g.LastID, c.changed = o.lastID, true
	}
	for _, id := range o.ids {
		entry, exists := c.entry(id)
		if !exists {
			c.drop(id)
			continue
		}
		p, found := g.Pending(id)
		if !found && !o.force || found && !p.IdleFor(o.minIdle, c.now) {
			continue
		}
		if !found {
			p = Pending{ID: id, Deliveries: 1}
		}
		p.DeliveredAt = o.deliveredAt
		if o.deliveries >= 0 {
			p.Deliveries = uint64(o.deliveries)
		} else if !o.justID {
			p.CountDelivery()
		}
		c.take(p, entry)
	}
	c.save()
	return c.reply
}

// autoClaimOptions are the arguments of XAUTOCLAIM after the consumer.
type autoClaimOptions struct {
	minIdle int64
	from    ID
	count   int64
	justID  bool
}

const (
	// defaultClaims is how many entries XAUTOCLAIM claims without COUNT.
	defaultClaims = 100
	// attemptsForEach is how many pending entries XAUTOCLAIM looks at for each that it may return, as in Redis.
	attemptsForEach = 10
	maxClaims       = math.MaxInt64 / 16
)

// parseAutoClaim parses the arguments of XAUTOCLAIM. COUNT has an upper limit so that its product with
// attemptsForEach cannot overflow.
func parseAutoClaim(args [][]byte) (o autoClaimOptions, err *katakv.Error) {
	var ok bool
	if o.minIdle, ok = syntax.ParseInt(args[4]); !ok {
		return o, syntax.Invalidf("Invalid min-idle-time argument for XAUTOCLAIM")
	}
	if o.from, err = parseRangeStart(args[5]); err != nil {
		return o, err
	}
	o.count = defaultClaims
	for rest := args[6:]; len(rest) > 0; rest = rest[1:] {
		switch {
		case syntax.EqualFold(rest[0], "count") && len(rest) > 1:
			rest = rest[1:]
			if o.count, ok = syntax.ParseInt(rest[0]); !ok || o.count < 1 || o.count > maxClaims {
				return o, syntax.Invalidf("COUNT must be > 0")
			}
		case syntax.EqualFold(rest[0], "justid"):
			o.justID = true
		default:
			return o, syntax.ErrSyntax
		}
	}
	return o, nil
}

var _ = commands.Add(&command.Spec{
	Name: "xautoclaim", Syntax: "key group consumer min-idle-time start [COUNT count] [JUSTID]", Arity: -6,
	Flags: command.SpecWrite | command.SpecFast | command.SpecReturnsValues | command.SpecConsumes, Since: "6.2.0",
	Complexity: "O(1) if COUNT is small", Access: "RW delete", Tips: "nondeterministic_output",
	Exec: onGroup(autoClaim), Options: syntax.Check(parseAutoClaim),
	Summary: "Like XCLAIM for the pending entries from an id on, and returns a cursor, the entries, and the ids of " +
		"those that were deleted",
})

// maxClaimedAtOnce is more entries than a command may look up. Trying would take seconds.
const maxClaimedAtOnce = 1 << 20

// autoClaim executes XAUTOCLAIM: it scans the group's pending entries from a cursor, and transfers up to COUNT idle
// ones to a consumer. Pending ids whose entries were deleted are dropped, and count toward COUNT. As in Redis, the
// scan examines at most attemptsForEach times COUNT entries. The reply has the next cursor, the claimed entries and
// the dropped ids.
func autoClaim(tx command.Tx, args [][]byte, s *Stream, g *Group) command.Reply {
	o, _ := parseAutoClaim(args)
	c := newClaimer(tx, args, s, g, o.justID)
	var next ID // where the next call is to begin
	var claimed []Pending
	var entries, deleted []command.Reply
	var gone []ID
	attempts := o.count * attemptsForEach
	if min(o.count, int64(g.PendingCount())) > maxClaimedAtOnce {
		attempts = manyEntries // so many would exceed the read limit; the client continues at the cursor
	}
	g.EachPending(o.from, nil, func(p Pending) bool {
		if attempts == 0 || int64(len(claimed)+len(gone)) == o.count {
			next = p.ID
			return false
		}
		attempts--
		entry, exists := c.entry(p.ID)
		switch {
		case !exists:
			gone, deleted = append(gone, p.ID), append(deleted, idReply(p.ID))
		case p.IdleFor(o.minIdle, c.now):
			claimed, entries = append(claimed, p), append(entries, entry)
		}
		return true
	})
	// The changes are applied only now, because the pending list must not change during the scan.
	for _, id := range gone {
		c.drop(id)
	}
	for i, p := range claimed {
		if p.DeliveredAt = c.now; !o.justID {
			p.CountDelivery()
		}
		c.take(p, entries[i])
	}
	c.save()
	return command.Reply{
		Kind:  command.ReplyArray,
		Array: []command.Reply{idReply(next), c.reply, {Kind: command.ReplyArray, Array: deleted}},
	}
}
