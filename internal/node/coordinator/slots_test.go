package coordinator_test

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/syntax"
)

// modelSlot is what the leader of a slot does with prepares and steps, by docs/decisions/0046-transactions-over-shards.md.
type modelSlot struct {
	number     katakv.Slot
	values     map[string]string
	revisions  map[string]katakv.Revision
	last       katakv.Revision
	prepared   map[txn.ID]*txn.Participant
	decisions  map[txn.ID]txn.Outcome
	lists      map[txn.ID][]katakv.Slot   // all slots of transactions that have their primary here
	remembered map[string][]command.Reply // by request id; nil: a watched key had changed
	found      map[txn.ID]time.Duration   // when old first saw a prepared participant
}

func newModelSlot(number katakv.Slot) *modelSlot {
	return &modelSlot{
		number: number, values: make(map[string]string), revisions: make(map[string]katakv.Revision),
		prepared:   make(map[txn.ID]*txn.Participant),
		decisions:  make(map[txn.ID]txn.Outcome),
		lists:      make(map[txn.ID][]katakv.Slot),
		remembered: make(map[string][]command.Reply), found: make(map[txn.ID]time.Duration),
	}
}

// keysOf returns the keys that a participant locks.
func keysOf(p *txn.Participant) map[string]bool {
	keys := make(map[string]bool)
	for _, w := range p.Watched {
		keys[string(w.Key)] = true
	}
	for i := range p.Commands {
		for k := range p.Commands[i].NumKeys() {
			keys[string(p.Commands[i].Key(k))] = true
		}
	}
	return keys
}

// prepare handles a prepare. It returns false if that has to wait for a lock.
func (s *modelSlot) prepare(p *txn.Participant) (answer txn.ParticipantAnswer, answered bool) {
	if s.decisions[p.Transaction] == txn.Aborted {
		return txn.ParticipantAnswer{Outcome: txn.ParticipantRefused}, true
	}
	if p.Idempotent != nil {
		if replies, found := s.remembered[string(p.Idempotent.ID)]; found && replies == nil {
			return txn.ParticipantAnswer{Outcome: txn.ParticipantChanged}, true
		} else if found {
			return txn.ParticipantAnswer{Outcome: txn.ParticipantRecalled, Replies: replies}, true
		}
	}
	keys, waits := keysOf(p), false
	for id, held := range s.prepared {
		locked := false
		for key := range keysOf(held) {
			locked = locked || keys[key]
		}
		if !locked {
			continue
		}
		lower := p.Transaction.Node < id.Node || p.Transaction.Node == id.Node && p.Transaction.Number < id.Number
		if p.Repeats < held.Repeats || p.Repeats == held.Repeats && !lower {
			return txn.ParticipantAnswer{
				Outcome: txn.ParticipantConflict, Key: []byte("hot"), Priority: held.Repeats, HasPriority: true,
			}, true
		}
		waits = true
	}
	if waits {
		return txn.ParticipantAnswer{}, false
	}
	for _, w := range p.Watched {
		if s.revisions[string(w.Key)] != w.Revision {
			if p.Idempotent != nil {
				s.remembered[string(p.Idempotent.ID)] = nil
			}
			return txn.ParticipantAnswer{Outcome: txn.ParticipantChanged}, true
		}
	}
	s.prepared[p.Transaction], s.lists[p.Transaction] = p, p.Slots
	return txn.ParticipantAnswer{Outcome: txn.ParticipantLogged, Replies: s.execute(p, false)}, true
}

// execute executes the commands of a participant. Unless apply is set, their changes are dropped.
func (s *modelSlot) execute(p *txn.Participant, apply bool) []command.Reply {
	values, replies := make(map[string]string), make([]command.Reply, len(p.Commands))
	get := func(key []byte) string {
		if v, changed := values[string(key)]; changed {
			return v
		}
		return s.values[string(key)]
	}
	for i := range p.Commands {
		op := &p.Commands[i]
		key := op.Args[1]
		switch op.Spec.FullName() {
		case "get":
			replies[i] = command.BulkReply([]byte(get(key)))
		case "mget":
			replies[i].Kind = command.ReplyArray
			for _, key := range op.Args[1:] {
				replies[i].Array = append(replies[i].Array, command.BulkReply([]byte(get(key))))
			}
		case "mset":
			for a := 1; a < len(op.Args); a += 2 {
				values[string(op.Args[a])] = string(op.Args[a+1])
			}
			replies[i] = command.OKReply()
		case "append":
			values[string(key)] = get(key) + string(op.Args[2])
			replies[i] = command.IntReply(int64(len(values[string(key)])))
		case "incrby":
			n, _ := strconv.ParseInt(get(key), 10, 64)
			by, _ := syntax.ParseInt(op.Args[2])
			values[string(key)] = strconv.FormatInt(n+by, 10)
			replies[i] = command.IntReply(n + by)
		default:
			panic("the model does not know " + strings.ToUpper(op.Spec.FullName()))
		}
	}
	if apply {
		s.last++
		for key, value := range values {
			s.values[key], s.revisions[key] = value, s.last
		}
		if p.Idempotent != nil {
			s.remembered[string(p.Idempotent.ID)] = replies
		}
	}
	return replies
}

// step takes a step.
func (s *modelSlot) step(id txn.ID, step txn.Step) txn.State {
	end := func(apply bool) {
		if p := s.prepared[id]; p != nil && apply {
			s.execute(p, true)
		}
		delete(s.prepared, id)
	}
	decided := s.decisions[id]
	switch step {
	case txn.StepAsk:
		if decided == txn.Unknown && s.prepared[id] == nil {
			s.decisions[id] = txn.Aborted
		}
	case txn.StepCommit:
		if decided == txn.Unknown && s.prepared[id] != nil {
			s.decisions[id] = txn.Committed
			end(true)
		}
	case txn.StepAbort:
		if decided == txn.Unknown {
			s.decisions[id] = txn.Aborted
			end(false)
		}
	case txn.StepApply:
		end(true)
	case txn.StepApplyEarly:
		if s.prepared[id] != nil {
			s.decisions[id] = txn.Committed
			end(true)
		}
	case txn.StepDrop:
		end(false)
	case txn.StepForget:
		delete(s.decisions, id)
	}
	state := txn.State{Outcome: s.decisions[id], Slots: s.lists[id]}
	if state.Outcome == txn.Unknown && s.prepared[id] != nil {
		state.Outcome = txn.Logged
	}
	return state
}

// old returns the participants that have been prepared for a second, in the order of their ids.
func (s *modelSlot) old(now time.Duration) []*txn.Participant {
	var old []*txn.Participant
	for id, p := range s.prepared {
		if _, known := s.found[id]; !known {
			s.found[id] = now
		}
		if now-s.found[id] >= time.Second {
			old = append(old, p)
		}
	}
	slices.SortFunc(old, func(a, b *txn.Participant) int {
		return cmp.Or(cmp.Compare(a.Transaction.Node, b.Transaction.Node),
			cmp.Compare(a.Transaction.Number, b.Transaction.Number))
	})
	return old
}

// read reads a value outside of transactions. It returns false while the key is locked.
func (s *modelSlot) read(key string) (value string, revision katakv.Revision, ok bool) {
	for _, held := range s.prepared {
		if keysOf(held)[key] {
			return "", 0, false
		}
	}
	return s.values[key], s.revisions[key], true
}
