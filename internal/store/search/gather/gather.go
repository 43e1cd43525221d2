package gather

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/definitions"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// shardsAtOnce is the most shards to which one call of Next sends reads.
const shardsAtOnce = 64

// pauses starts low, because most builds that a search meets are those of new, small indexes.
var pauses = backoff.Exponential{First: time.Millisecond, Max: 100 * time.Millisecond}

// Request is a command in rounds, such as a [search.Request].
type Request interface {
	// Next returns the message for all shards, or false after the last round.
	Next() (message []byte, more bool)
	// Atomic reports whether the round of that message must see no part of a cross-shard transaction.
	Atomic() bool
	// Receive takes the answers, in the order of their slots.
	Receive(answers [][]byte) error
}

// Building is the error of a search that has waited too long for its index. It wraps a [katakv.Error].
type Building struct {
	Progress float64 // from 0 to 1
}

// Error implements error.
func (b *Building) Error() string { return b.Unwrap().Error() }

// Unwrap returns the error for clients.
func (b *Building) Unwrap() error {
	return katakv.Errorf(katakv.CodeTryAgain,
		"the index is still being built (%d%% done): retry once FT.INFO shows indexing 0", int(b.Progress*100))
}

// Gather is the state of one scatter-gather search on the client's node. Set the exported fields, then alternate Next
// and Receive. A round sends one message of the request to all shards. A step is one pair of Next and Receive; a round
// takes several steps if reads must be retried, or if there are many shards.
type Gather struct {
	Index   *schema.Index
	Request Request
	// Timeout limits the whole request, and BuildWait the wait for an index that is being built.
	Timeout, BuildWait time.Duration
	// Settled enables atomic rounds. It is nil if some nodes may not support them.
	Settled Settled

	message []byte
	// Invariant: within a round, each slot of the database is in exactly one fragment of these three lists.
	missing, asked, done []fragment
	retries              int
	building             bool   // a shard of the last step is building the index
	retryReason          []byte // why a shard of the last step was unavailable

	// The rest is for atomic rounds: see atomicity.go. A round on a single shard needs no checks.
	wantsAtomic, atomic bool
	overtaken           bool // a shard has failed its check in this pass
	passes              int  // those of this round that have failed
	awaitsHold          bool
	hold                uint64 // the ID of the hold for the next step, or zero
}

// fragment is one shard's share of a request: a range of slots. It is sent to the shard that owns the first of them.
type fragment struct {
	slot.Range
	// behind, if not nil, has the times that the shard must log, through a barrier, before the search is sent again.
	// clocked is set once that barrier has succeeded.
	behind  []int64
	clocked bool
	unbuilt float64 // the share of the index that the shard has yet to build
	settled katakv.Index
	// answered is set if answer is valid, perhaps from an earlier pass.
	answered bool
	answer   []byte
}

func isBehind(p fragment) bool { return p.behind != nil }

// Ranges returns the slots of a database, as one range for each shard that a search must query. Only database 0 is
// sharded; every other database lies in a single slot.
func Ranges(m *placement.Map, database uint8) (ranges []slot.Range) {
	if database != 0 {
		return []slot.Range{slotsOf(database)}
	}
	ranges = make([]slot.Range, 0, len(m.Shards))
	for i := range m.Shards {
		if slots := m.Shards[i].Slots; slots != nil {
			ranges = append(ranges, *slots)
		}
	}
	return ranges
}

func slotsOf(database uint8) slot.Range {
	if home := slot.In(database, nil); database != 0 {
		return slot.Range{First: home, Last: home}
	}
	return slot.All
}

// Next returns the next batch of strong reads, one for each slot range that has no answer yet, or none if the request
// is complete. It fails once the request has timed out. elapsed is the time since the request began. m may be outdated.
// The reads are either all searches or all barriers. A barrier makes a shard log its current time, so that expired
// documents stay expired after a failover.
func (g *Gather) Next(m *placement.Map, elapsed time.Duration) ([]command.Operation, error) {
	if len(g.missing) == 0 && !g.beginRound(m) {
		return nil, nil
	}
	switch {
	case g.building && elapsed >= min(g.BuildWait, g.Timeout):
		return nil, g.progress()
	case elapsed >= g.Timeout && g.retryReason != nil:
		return nil, katakv.Errorf(katakv.CodeTryAgain, "%s", g.retryReason)
	case elapsed >= g.Timeout:
		return nil, search.ErrTimeout
	}
	// Barriers go first, in a batch of their own, because a search cannot be batched with other commands.
	barriers := slices.ContainsFunc(g.missing, isBehind)
	operations := make([]command.Operation, 0, min(len(g.missing), shardsAtOnce))
	g.asked = slices.Grow(g.asked[:0], cap(operations))
	// Each fragment that gets a read moves from missing to asked, in the order in which Receive gets the replies.
	g.missing = slices.DeleteFunc(g.missing, func(p fragment) bool {
		switch {
		case len(operations) == shardsAtOnce && g.hold == 0, isBehind(p) != barriers:
			return false
		case barriers:
			operations = append(operations, internode.SearchBarrier(p.First, p.behind...))
		default:
			operations = append(operations, g.searchFor(p, g.Timeout-elapsed).Operation())
		}
		g.asked = append(g.asked, p)
		return true
	})
	g.hold = 0
	return operations, nil
}

func (g *Gather) searchFor(p fragment, timeout time.Duration) internode.Search {
	s := internode.Search{
		Slot: p.First, Index: g.Index.ID, Timeout: timeout, Clocked: p.clocked,
		Atomic: g.atomic, Settled: p.settled, Hold: g.hold,
	}
	if !p.answered {
		s.Message = g.message
	}
	return s
}

// beginRound fetches the request's next message, and marks the slots of every shard as unanswered. It returns false if
// the request has no further round.
func (g *Gather) beginRound(m *placement.Map) (more bool) {
	if g.message, more = g.Request.Next(); !more {
		return false
	}
	ranges := Ranges(m, uint8(g.Index.Database))
	g.missing, g.done = slices.Grow(g.missing, len(ranges)), slices.Grow(g.done[:0], len(ranges))
	g.wantsAtomic = g.Settled != nil && g.Request.Atomic()
	g.atomic, g.passes = g.wantsAtomic && len(ranges) > 1, 0
	for _, slots := range ranges {
		p := fragment{Range: slots}
		if g.atomic {
			g.settle(&p)
		}
		g.missing = append(g.missing, p)
	}
	return true
}

// progress returns the error for a search that has waited too long for an index build. The progress is the average over
// the shards, weighted by their numbers of slots. Shards that have answered count as fully built.
func (g *Gather) progress() *Building {
	unbuilt := 0.0
	for _, p := range g.missing {
		unbuilt += p.unbuilt * float64(p.Len())
	}
	const most = 0.99 // clients treat 1 as a finished build
	return &Building{min(1-unbuilt/float64(slotsOf(uint8(g.Index.Database)).Len()), most)}
}

// Receive processes the replies to the reads that Next returned, and returns the backoff before the next call of Next.
// Once every slot has an answer, it passes the answers to the request. An error ends the request. It is a
// [katakv.Error], such as [definitions.ErrChanged], or an error of [Request.Receive].
func (g *Gather) Receive(replies []command.Reply) (pause time.Duration, err error) {
	g.building, g.retryReason = false, nil
	for i, p := range g.asked {
		wait, err := g.handleReply(p, &replies[i])
		if err != nil {
			return 0, err
		}
		// The backoff grows once per step, however many shards need a retry.
		if wait && pause == 0 {
			pause = pauses.Delay(g.retries)
			g.retries++
		}
	}
	if len(g.missing) > 0 {
		return pause, nil
	}
	if g.isTorn() {
		g.repeatRound()
		return 0, nil
	}
	return 0, g.endRound()
}

// handleReply handles one shard's reply for a slot range. It stores a usable answer in g.done, and returns the slots
// that still lack one to g.missing, to be sent again. It reports whether that retry needs a backoff.
func (g *Gather) handleReply(p fragment, reply *command.Reply) (wait bool, err error) {
	// This is the reply to a barrier, so the search itself is sent next.
	if isBehind(p) {
		if reply.Err != nil && reply.Err.Code != katakv.CodeNotLeader { // CodeNotLeader means a split
			return false, reply.Err
		}
		g.missing = append(g.missing, fragment{Range: p.Range, clocked: reply.Err == nil, settled: p.settled})
		return false, nil
	}
	o, err := outcomeOf(reply)
	if err != nil {
		return false, err
	}
	switch covered := o.slotsIn(slotsOf(uint8(g.Index.Database))); {
	case o.kind == undefined:
		return false, definitions.ErrChanged
	// A document expires at o.a, and the shard's clock may have reached o.b. Next sends a barrier with those times,
	// which makes the shard log its time before the search is repeated.
	case o.kind == clockBehind:
		p.behind = []int64{o.a, o.b}
	case o.kind == unavailable && len(o.answer) > 0:
		g.retryReason = o.answer
	case o.kind == overtaken, o.kind == unchanged:
		if g.handleCheck(p, o) {
			return false, nil
		}
	case o.kind == building:
		p.unbuilt, g.building = 1-float64(o.a)/progressUnits, true
	// An answer that extends beyond the requested slots is discarded, because another shard answers for those too. It
	// comes from a shard that has yet to apply a split.
	case o.kind == answered && covered.Valid() && covered.First == p.First && covered.Last <= p.Last:
		g.done = append(g.done, fragment{
			Range: covered, clocked: p.clocked, settled: p.settled, answered: true, answer: o.answer,
		})
		// If the shard has split since the cluster map was read, its answer covers only the first of the slots.
		if covered.Last < p.Last {
			g.missing = append(g.missing, fragment{Range: slot.Range{First: covered.Last + 1, Last: p.Last}})
		}
		return false, nil
	}
	g.missing = append(g.missing, p)
	return !isBehind(p), nil
}

// endRound passes the answers of a complete round to the request. They are sorted by slot, so that the result does not
// depend on which shards needed retries.
func (g *Gather) endRound() error {
	slices.SortFunc(g.done, func(a, b fragment) int { return int(a.First) - int(b.First) })
	answers := make([][]byte, len(g.done))
	for i := range g.done {
		answers[i] = g.done[i].answer
	}
	// Otherwise the answers would stay in memory throughout the next round.
	clear(g.done)
	clear(g.asked)
	return g.Request.Receive(answers)
}
