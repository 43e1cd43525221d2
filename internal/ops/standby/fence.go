package standby

import (
	"slices"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/cuts"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
)

// Fence is a sequence lock for reads of several keys. It is closed while a cut is being applied, and has another value
// after each one. So a read has seen one cut if strong reads before and after it find the same open fence.
//
// The empty fence is open, and protects nothing: the data is not consistent yet, or the standby is promoted.
type Fence string

const closedFence Fence = "closed"

// fenceBackoff sets the time between two reads of a closed fence. Most cuts are applied within a few of them.
var fenceBackoff = backoff.Exponential{First: time.Millisecond, Max: 16 * time.Millisecond}

// ErrApplyingCut refuses a read that has found no time between two cuts.
var ErrApplyingCut = katakv.Errorf(katakv.CodeTryAgain,
	"the standby is applying a backlog of changes, and cannot read several keys consistently yet: try again")

// FenceReader is the node on which one request waits for the fence.
type FenceReader interface {
	// Fence returns the reply to a strong [ReadFence].
	Fence() (Fence, *katakv.Error)
	// Pause waits. It returns false instead if the request is canceled or past its deadline.
	Pause(time.Duration) bool
}

// AwaitFence returns the fence once it is open.
func AwaitFence(r FenceReader) (Fence, *katakv.Error) {
	for retry := 0; ; retry++ {
		fence, err := r.Fence()
		if err != nil || !fence.Closed() {
			return fence, err
		}
		if !r.Pause(fenceBackoff.Delay(retry)) {
			return "", ErrApplyingCut
		}
	}
}

// ReadBetweenCuts calls read until no cut was applied meanwhile, and returns the fence that protected the last call.
//
// mayWrite says that read also sends writes. A standby refuses those, so they can be repeated, unless it was promoted.
func ReadBetweenCuts(r FenceReader, mayWrite bool, read func()) (Fence, *katakv.Error) {
	for {
		before, err := AwaitFence(r)
		if err != nil {
			return "", err
		}
		read()
		// An open fence has another value after each applied cut, so equal values mean that none was applied during
		// read. An empty fence may mean a promotion: then the writes may have taken effect, and must not be repeated.
		switch after, err := r.Fence(); {
		case err != nil && mayWrite:
			return "", katakv.Errorf(katakv.CodeUnknown, "%s", err.Message)
		case err != nil, after == before, after == "" && mayWrite:
			return after, err
		case !r.Pause(0):
			return "", ErrApplyingCut
		}
	}
}

// ReadFence returns the operation whose reply is the fence, as a string or nil.
func ReadFence() command.Operation { return get(fenceKey) }

// ReadFenceRecord is [ReadFence] with a reply that is a [kata.Record], for [WasOpenAt].
func ReadFenceRecord() command.Operation {
	op := kata.GetRecord(fenceKey, 0)
	op.DB = slot.Followed
	return op
}

// WasOpenAt reports whether the fence was open at a cut of the standby itself, given a later reply to
// [ReadFenceRecord]. It is false if that is not known, because the fence was written since.
func WasOpenAt(cut cuts.Cut, reply *command.Reply) bool {
	record, found, err := kata.DecodeRecord(reply)
	return err == nil && (!found || !Fence(record.Value).Closed() &&
		slices.ContainsFunc(cut.Shards, func(p cuts.Position) bool {
			return p.Slots.Contains(slot.In(slot.Followed, nil)) && record.Revision.Index() <= p.Index
		}))
}

// Closed reports whether a cut is being applied.
func (f Fence) Closed() bool { return f == closedFence }

func (s *State) fence() Fence {
	switch {
	case s.Promoted || s.Instant.IsZero():
		return ""
	case s.Commit != nil:
		return closedFence
	}
	return Fence(strconv.FormatUint(s.Staging.First, 10))
}
