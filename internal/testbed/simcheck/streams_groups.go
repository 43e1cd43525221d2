package simcheck

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// StreamGroup describes a group of consumers at the end of a history.
type StreamGroup struct {
	// Last is the id of the last entry that was delivered to the group.
	Last StreamID
	// Pending has the consumer of each pending entry.
	Pending map[StreamID]int
}

// groupEntry is what a group did with one entry.
type groupEntry struct {
	delivered *StreamEvent
	taken     []*StreamEvent // its delivery and the claims that returned it
	listed    []*StreamEvent // reads of pending entries that returned it
	acked     *StreamEvent   // the first acknowledgement with a reply
	maybe     bool           // an acknowledgement had no reply
}

// groupHistory is the history of one group.
type groupHistory struct {
	*streamHistory
	name    string
	end     StreamGroup
	entries map[StreamID]*groupEntry
	// lostReplies says of consumers since when they may have been given entries without getting the reply.
	lostReplies map[int]time.Duration
}

// checkGroup checks a group that has been there from the beginning of the stream.
//
//   - Each entry is delivered as new once.
//   - It then belongs to that consumer until it is acknowledged or another consumer claims it.
//   - Nobody gets it once it is acknowledged.
//   - No entry is lost: what is not pending in the end was acknowledged, trimmed, or not delivered yet.
//   - No consumer waits in vain while there are new entries.
func (h *streamHistory) checkGroup(name string, end StreamGroup) {
	g := &groupHistory{
		streamHistory: h, name: name, end: end,
		entries: make(map[StreamID]*groupEntry), lostReplies: make(map[int]time.Duration),
	}
	g.collect()
	never, _ := h.trimmed(0, check.Never)
	for _, e := range h.entries {
		own := g.entry(e.ID)
		owner, pending := end.Pending[e.ID]
		if pending {
			own.listed = append(own.listed, &StreamEvent{
				Client: owner, Step: ListPending, Group: name, Call: check.Never, Return: check.Never,
				Entries: []StreamEntry{e.StreamEntry},
			})
		}
		switch passed := e.ID.Compare(end.Last) <= 0; {
		case !passed && (pending || own.delivered != nil):
			h.Add("group %s has gone back to %v, behind %v: %v", name, end.Last, e.ID, own.delivered)
		case passed && !pending && own.acked == nil && !own.maybe && e.ID.Compare(never) >= 0:
			h.Add("group %s has lost an entry: %v; delivered by %v", name, e.add, own.delivered)
		}
		g.checkOwners(e, own)
	}
	for i := range h.events {
		if e := &h.events[i]; e.Group == name && e.Step == DeliverEntries && e.Outcome == katakv.OutcomeApplied &&
			len(e.Entries) == 0 && !e.Unread {
			g.checkWait(e)
		}
	}
}

func (g *groupHistory) entry(id StreamID) *groupEntry {
	e := g.entries[id]
	if e == nil {
		e = &groupEntry{}
		g.entries[id] = e
	}
	return e
}

// collect finds out what the group did with each entry.
func (g *groupHistory) collect() {
	for i := range g.events {
		e := &g.events[i]
		if e.Group != g.name || e.Outcome == katakv.OutcomeNotApplied {
			continue
		}
		if e.Outcome == katakv.OutcomeUnknown && (e.Step == DeliverEntries || e.Step == ClaimEntries) {
			if since, lost := g.lostReplies[e.Client]; !lost || e.Call < since {
				g.lostReplies[e.Client] = e.Call
			}
		}
		for _, got := range e.Entries {
			own := g.entry(got.ID)
			switch e.Step {
			case DeliverEntries:
				if own.delivered != nil {
					g.Add("delivered twice as new: %v; %v", own.delivered, e)
				}
				own.delivered = e
				own.taken = append(own.taken, e)
			case ClaimEntries:
				own.taken = append(own.taken, e)
			case ListPending:
				own.listed = append(own.listed, e)
			case AckEntries:
				if e.Outcome == katakv.OutcomeUnknown {
					own.maybe = true
				} else if own.acked == nil || e.Return < own.acked.Return {
					own.acked = e
				}
			default:
			}
		}
	}
}

// checkOwners checks who had an entry, and when.
func (g *groupHistory) checkOwners(e *streamEntry, own *groupEntry) {
	for _, later := range [][]*StreamEvent{own.taken, own.listed} {
		for _, had := range later {
			if own.acked != nil && own.acked.Return < had.Call {
				g.Add("%v was acknowledged, and comes back: %v; %v", e.StreamEntry, own.acked, had)
			}
		}
	}
	for _, had := range own.listed {
		if since, lost := g.lostReplies[had.Client]; lost && since < had.Return {
			continue
		}
		for _, take := range own.taken {
			if take.Client != had.Client && take.Return < had.Call && !takenAgain(own.taken, had.Client, take.Call) {
				g.Add("%v has two consumers: %v; %v", e.StreamEntry, take, had)
			}
		}
	}
}

// takenAgain reports whether a consumer may have taken an entry after a time.
func takenAgain(taken []*StreamEvent, consumer int, since time.Duration) bool {
	for _, t := range taken {
		if t.Client == consumer && t.Return > since {
			return true
		}
	}
	return false
}

// checkWait looks for entries that a consumer should have been given instead of nothing.
func (g *groupHistory) checkWait(wait *StreamEvent) {
	may, _ := g.trimmed(0, wait.Return)
	for _, e := range g.streamHistory.entries {
		if e.add.Return >= max(wait.Call, wait.Until) || e.ID.Compare(may) < 0 {
			continue
		}
		by := g.entry(e.ID).delivered
		if by != nil && by.Call > wait.Return || by == nil && e.ID.Compare(g.end.Last) > 0 {
			g.Add("a consumer waited in vain, while there was %v: %v", e.add, wait)
			return
		}
	}
}
