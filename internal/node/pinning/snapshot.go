package pinning

import (
	"cmp"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// renewInterval lets a pin survive the loss of one renewal.
const renewInterval = internode.PinLife / 3

// Snapshot is the state of several shards at one moment. A nil Snapshot stands for their present states.
type Snapshot struct {
	service *Service
	// taken is closed once attempt or err is set, and unused after the last Release.
	taken, unused chan struct{}
	attempt       *attempt
	err           *katakv.Error
	// The service's lock guards users, and scope until the snapshot begins. The service itself is a user until then.
	scope Scope
	users int
}

// Topology returns the topology by which the snapshot has chosen its shards, or present if it is nil.
func (s *Snapshot) Topology(present *router.Topology) *router.Topology {
	if s == nil {
		return present
	}
	return s.attempt.topology
}

// Covers reports whether the snapshot has all slots of the ranges. A nil Snapshot has.
func (s *Snapshot) Covers(ranges []slot.Range) bool {
	if s == nil {
		return true
	}
	for _, r := range ranges {
		for next := int(r.First); next <= int(r.Last); {
			pinned := s.attempt.pinAt(katakv.Slot(next)).Slots
			if !pinned.Contains(katakv.Slot(next)) {
				return false
			}
			next = int(pinned.Last) + 1
		}
	}
	return true
}

// Reading makes an operation that counts or lists keys from a slot on read the snapshot. Its reply may then be
// [internode.ErrPinLost]. The database of the operation must be set.
func (s *Snapshot) Reading(op command.Operation) command.Operation {
	if s == nil {
		return op
	}
	return s.attempt.step(internode.ReadPin, s.attempt.pinAt(op.Slot())).Reading(op)
}

// Release ends a caller's use of the snapshot. It does not block.
func (s *Snapshot) Release() {
	if s == nil {
		return
	}
	s.service.mu.Lock()
	defer s.service.mu.Unlock()
	s.users--
	if s.users == 0 {
		close(s.unused)
	}
}

// attempt is one try to pin all shards of a scope at the same moment.
type attempt struct {
	service  *Service
	id       uint64
	topology *router.Topology
	hold     time.Duration
	// searches, unless zero, is the number of searches for which the attempt only holds participants.
	searches uint32
	// pins are the replies of the shards, in slot order. time is the latest of their times.
	pins []internode.Pinned
	time int64
}

// shardsOf returns the first slot of each shard in a scope.
func shardsOf(t *router.Topology, scope Scope) (firsts []katakv.Slot) {
	slots := scope.slots()
	for next := int(slots.First); next <= int(slots.Last); {
		shard, leader := t.ShardAt(katakv.Slot(next))
		if !scope.LedOnly || leader == t.Self {
			firsts = append(firsts, shard.Slots.First)
		}
		next = int(shard.Slots.Last) + 1
	}
	return firsts
}

// run pins the shards, and then has them confirm their pins.
//
// Invariant: no shard is asked to confirm before all have pinned. Only then were all confirmed states current at one
// instant. None of them has a prepared participant, so each transaction is in all of its shards or in none.
func (a *attempt) run(scope Scope) (internode.PinVerdict, *katakv.Error) {
	if a.topology.Map.Settings.Follow != "" {
		return a.runOnStandby(scope)
	}
	complete, err := a.pin(scope)
	if !complete {
		return internode.PinOutdated, err
	}
	verdict := internode.PinCurrent
	if len(a.pins) == 1 && a.hold == 0 { // it was current when it was taken
		return verdict, nil
	}
	for _, call := range a.ask(internode.ConfirmPin) {
		own := internode.PinVerdict(call.Reply.Int)
		if call.Reply.Err != nil || own == internode.PinOutdated {
			return internode.PinOutdated, call.Reply.Err
		}
		verdict = max(verdict, own)
	}
	return verdict, nil
}

// runOnStandby pins the shards of a standby. Only a state between two cuts of the primary is consistent there, and no
// key changes during one, so the pins need no hold and no confirmation.
func (a *attempt) runOnStandby(scope Scope) (internode.PinVerdict, *katakv.Error) {
	var complete bool
	var pinErr *katakv.Error
	a.hold = 0
	fenceErr := a.service.cfg.BetweenCuts(a.service.ctx, func() {
		a.release()
		a.pins = nil
		complete, pinErr = a.pin(scope)
	})
	if !complete || fenceErr != nil {
		return internode.PinOutdated, cmp.Or(fenceErr, pinErr)
	}
	return internode.PinCurrent, nil
}

// pin sends TakePin until the replies cover the slots of the scope, and reports whether all shards have pinned.
func (a *attempt) pin(scope Scope) (complete bool, failure *katakv.Error) {
	complete = true
	for wanted := shardsOf(a.topology, scope); len(wanted) > 0 && complete; {
		operations := make([]command.Operation, len(wanted))
		for i, first := range wanted {
			step := internode.PinStep{Action: internode.TakePin, Slot: first, ID: a.id, Hold: a.hold}
			step.Counted, step.Searches = scope.Counted, a.searches
			if a.searches > 0 {
				step.Action = internode.HoldParticipants
			}
			operations[i] = step.Operation()
		}
		var rest []katakv.Slot
		for i, call := range a.service.cfg.Ask(a.service.ctx, operations...) {
			pinned, err := internode.DecodePinned(&call.Reply)
			complete = complete && pinned.Index != 0
			if err != nil {
				failure = err
				continue
			}
			a.pins, a.time = append(a.pins, pinned), max(a.time, pinned.Time)
			// A shard that was split since the topology has fewer slots.
			shard, _ := a.topology.ShardAt(wanted[i])
			if pinned.Slots.Last < shard.Slots.Last {
				rest = append(rest, pinned.Slots.Last+1)
			}
		}
		wanted = rest
	}
	slices.SortFunc(a.pins, func(p, q internode.Pinned) int { return cmp.Compare(p.Slots.First, q.Slots.First) })
	return complete && len(a.pins) > 0, failure
}

// pinAt returns the pin that has a slot, or another one if none has.
func (a *attempt) pinAt(s katakv.Slot) internode.Pinned {
	at, _ := slices.BinarySearchFunc(a.pins, s, func(p internode.Pinned, wanted katakv.Slot) int {
		return cmp.Compare(p.Slots.Last, wanted)
	})
	return a.pins[min(at, len(a.pins)-1)]
}

func (a *attempt) step(action internode.PinAction, p internode.Pinned) internode.PinStep {
	return internode.PinStep{Action: action, Slot: p.Slots.First, ID: a.id, Index: p.Index, Time: a.time}
}

// ask sends a step to all shards that have answered TakePin.
func (a *attempt) ask(action internode.PinAction) []router.Call {
	if len(a.pins) == 0 {
		return nil
	}
	operations := make([]command.Operation, len(a.pins))
	for i, p := range a.pins {
		operations[i] = a.step(action, p).Operation()
	}
	return a.service.cfg.Ask(a.service.ctx, operations...)
}

// keep renews the pins until unused is closed, and then releases them. It ignores errors: a read finds out whether its
// pin is lost.
func (a *attempt) keep(unused <-chan struct{}) {
	renewals := clock.NewTicker(renewInterval)
	defer renewals.Stop()
	for {
		select {
		case <-renewals.C:
			a.ask(internode.ConfirmPin)
		case <-unused:
			a.release()
			return
		case <-a.service.ctx.Done():
			return
		}
	}
}

// release ignores errors, because holds and pins end by themselves.
func (a *attempt) release() { a.ask(internode.ReleasePin) }
