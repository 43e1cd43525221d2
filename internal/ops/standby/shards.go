package standby

import (
	"errors"
	"fmt"
	"sort"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/base/subcode"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

const (
	// requestBytes is the size from which a request to a shard takes no steps of a further log entry of the primary.
	// Other requests of the shard wait while it is executed.
	requestBytes = 512 << 10
	// maxRequestBytes also divides the steps of one entry, so that every request fits into a message between nodes.
	maxRequestBytes = 16 << 20
)

// errDiverged is wrapped by the error for a step that does not fit the standby's data.
var errDiverged = errors.New("the standby's data differs from the primary's, so all keys are copied again")

// shards sends batches to the shards of the standby.
type shards struct {
	cluster Cluster
	// slots are those of each shard, ascending, as the shards themselves have reported them; nil: not known.
	slots []slot.Range
}

// discover finds the slot ranges of the standby's shards, and returns the highest batch number that any of them has
// seen. It walks the slots with requests for batch 0, which change nothing. The cluster map would not do: during a
// split its ranges differ from those of the shards, which accept a batch only for exactly their own range.
func (s *shards) discover() (seen uint64, err error) {
	var found []slot.Range
	for next := katakv.Slot(0); next < katakv.SlotCount; {
		query := internode.StandbyApply{Slots: slot.Range{First: next, Last: next}}
		answer, err := internode.DecodeStandbyApplied(&s.cluster.Ask([]command.Operation{query.Operation()})[0])
		if err != nil {
			return 0, fmt.Errorf("ask the standby's shard of slot %d: %w", next, err)
		}
		found, seen, next = append(found, answer.Slots), max(seen, answer.Position.Batch), answer.Slots.Last+1
	}
	s.slots = found
	return seen, nil
}

// numberedStep is a step with its number in the batch.
type numberedStep struct {
	number uint64
	step   internode.StandbyStep
}

// fragment is what one shard has yet to apply of a batch.
type fragment struct {
	slots slot.Range
	steps []numberedStep
}

// apply returns once every shard has applied its steps of a batch. All earlier batches must be applied.
func (s *shards) apply(batch uint64, steps []byte) error {
	return s.send(internode.StandbyApply{Batch: batch}, steps, false)
}

// mark sends a batch without steps to every shard. That disables expiry there, or enables it if promote is set.
func (s *shards) mark(batch uint64, promote bool) error {
	return s.send(internode.StandbyApply{Batch: batch, Promote: promote}, nil, true)
}

// send distributes a batch of replicated steps to the standby's shards, and returns once each has applied its steps.
// With toAll, shards without steps get the request too. If a shard was split meanwhile, send discovers the new slot
// ranges and sends the whole batch again.
func (s *shards) send(request internode.StandbyApply, steps []byte, toAll bool) error {
	for {
		if s.slots == nil {
			if _, err := s.discover(); err != nil {
				return err
			}
		}
		left, err := s.divide(steps, toAll)
		for err == nil && len(left) > 0 {
			left, err = s.round(request, left)
		}
		if err != nil || s.slots != nil {
			return err
		}
		// A shard was split. Both halves have its position, and skip what it had applied.
	}
}

// divide splits a batch into one fragment for each shard that has steps in it. With toAll, every shard gets one.
func (s *shards) divide(steps []byte, toAll bool) ([]fragment, error) {
	byShard := make([][]numberedStep, len(s.slots))
	// Steps are numbered within the whole batch, not within a fragment. So a shard's position keeps its meaning when
	// the shard is split and the batch is divided differently. A step with a range of slots, such as a flush, goes to
	// every shard that overlaps the range.
	for number := uint64(1); len(steps) > 0; number++ {
		step, rest, err := internode.TakeStandbyStep(steps)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errDiverged, err)
		}
		i := sort.Search(len(s.slots), func(i int) bool { return s.slots[i].Last >= step.Slots.First })
		for ; i < len(s.slots) && s.slots[i].First <= step.Slots.Last; i++ {
			byShard[i] = append(byShard[i], numberedStep{number, step})
		}
		steps = rest
	}
	var fragments []fragment
	for i, steps := range byShard {
		if toAll || len(steps) > 0 {
			fragments = append(fragments, fragment{s.slots[i], steps})
		}
	}
	return fragments, nil
}

// round sends each of the standby's shards one request with the next steps of its fragment of a batch, and returns the
// fragments that still have steps. A step that a shard rejects as invalid means that the standby's data has diverged.
// If a shard reports other slots than expected, it was split: round then clears s.slots and returns nothing, so that
// the caller divides the batch again.
func (s *shards) round(request internode.StandbyApply, fragments []fragment) (left []fragment, err error) {
	operations := make([]command.Operation, len(fragments))
	for i := range fragments {
		operations[i] = fragments[i].nextRequest(request)
	}
	for i, reply := range s.cluster.Ask(operations) {
		answer, err := internode.DecodeStandbyApplied(&reply)
		switch h := fragments[i]; {
		case reply.Err != nil && subcode.Public(reply.Err.Code) == katakv.CodeInvalid:
			return nil, fmt.Errorf("%w: %w", errDiverged, err)
		case err != nil:
			return nil, fmt.Errorf("apply changes to the standby's slots %v: %w", h.slots, err)
		case answer.Slots != h.slots:
			s.slots = nil
			return nil, nil
		default:
			// The reported position decides what is left, not what was sent: a shard stops early when its log entry is
			// full, and may be ahead because of another applier.
			if h.skip(request.Batch, answer.Position); len(h.steps) > 0 {
				left = append(left, h)
			}
		}
	}
	return left, nil
}

// nextRequest returns the request that carries the next steps of a fragment, one shard's share of a replicated batch.
// It ends the request at about requestBytes, but only between two log entries of the primary, so that even a stale read
// of one slot sees whole transactions. Only an entry above maxRequestBytes is divided.
func (h *fragment) nextRequest(request internode.StandbyApply) command.Operation {
	request.Slots = h.slots
	for i := range h.steps {
		next, size := &h.steps[i], len(request.Steps)
		if size >= requestBytes && !next.step.Joined || size > 0 && size+len(next.step.Data) > maxRequestBytes {
			break
		}
		request.Add(next.number, &next.step)
	}
	return request.Operation()
}

// skip removes the steps up to a shard's position.
func (h *fragment) skip(batch uint64, applied internode.StandbyPosition) {
	for len(h.steps) > 0 && !applied.Before(internode.StandbyPosition{Batch: batch, Step: h.steps[0].number}) {
		h.steps = h.steps[1:]
	}
}
