package standby

import (
	"slices"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/consistentcut"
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

// AwaitFence polls the standby's read fence until it is open, and returns its value. The fence is a sequence lock that
// is closed while a cut of the primary is partly applied, when a read of several keys could be inconsistent. If the
// request's deadline passes first, the error is [ErrApplyingCut].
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

// ReadBetweenCuts makes a read of several keys on a standby see a consistent snapshot of the primary. As the reader of
// a sequence lock (the fence), it repeats read until no cut of replicated changes was applied during the call. It
// returns the fence that protected the last call.
//
// mayWrite says that read also sends writes. A standby rejects those, so they can be repeated, unless it was promoted.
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
	op := command.New("kata|get", fenceKey)
	op.DB = slot.Followed
	return op
}

// WasOpenAt reports whether a restore point of the standby itself, cut, is consistent: the read fence was open then, so
// no cut of the primary was partly applied. reply is a later reply to [ReadFenceRecord]. If the fence was written after
// the restore point, its value at that point is unknown, and the result is false.
func WasOpenAt(cut consistentcut.Cut, reply *command.Reply) bool {
	record, found, err := kata.DecodeRecord(reply)
	return err == nil && (!found || !Fence(record.Value).Closed() &&
		slices.ContainsFunc(cut.Shards, func(p consistentcut.Position) bool {
			return p.Slots.Contains(slot.In(slot.Followed, nil)) && record.Revision.Index() <= p.Index
		}))
}

// Closed reports whether a cut is being applied.
func (f Fence) Closed() bool { return f == closedFence }

// fence returns the value of the read fence, the sequence lock that is stored with the state. It is empty if there is
// no consistent snapshot to protect, and closed while a cut is being applied. Otherwise it is the number of the next
// batch to apply, which grows with every cut that changes keys, so that readers can detect such a cut.
func (s *State) fence() Fence {
	switch {
	case s.Promoted || s.Instant.IsZero():
		return ""
	case s.Commit != nil:
		return closedFence
	}
	return Fence(strconv.FormatUint(s.Staging.First, 10))
}
