package gather

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/definitions"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// rounds is a request of two rounds that keeps their answers.
type rounds [][][]byte

func (r *rounds) Next() ([]byte, bool) { return fmt.Append(nil, len(*r)), len(*r) < 2 }

func (*rounds) Atomic() bool { return true }

func (r *rounds) Receive(answers [][]byte) error {
	*r = append(*r, answers)
	return nil
}

func run(database uint8, known []slot.Range, shard func(*command.Operation) command.Reply) (r rounds, err error) {
	m := &placement.Map{Shards: []placement.Shard{{}}}
	for i := range known {
		m.Shards = append(m.Shards, placement.Shard{Slots: &known[i]})
	}
	g := Gather{Index: &schema.Index{Database: int(database)}, Request: &r, Timeout: time.Hour, BuildWait: time.Minute}
	for elapsed := time.Duration(0); ; {
		operations, err := g.Next(m, elapsed)
		if err != nil || operations == nil {
			return r, err
		}
		var replies []command.Reply
		for i := range operations {
			if operations[i].Spec != operations[0].Spec {
				return nil, errors.New("searches and barriers share a step")
			}
			replies = append(replies, shard(&operations[i]))
		}
		pause, err := g.Receive(replies)
		if elapsed += pause; err != nil {
			return r, err
		}
	}
}

// Shards split during the request, and the map is behind or ahead of them.
func TestEverySlotIsCoveredOnce(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		layouts := [][]slot.Range{slot.Split(1 + random.IntN(2)*random.IntN(100))}
		for range 8 {
			last, at := slices.Clone(layouts[len(layouts)-1]), katakv.Slot(random.IntN(katakv.SlotCount))
			if i := slices.IndexFunc(last, func(r slot.Range) bool { return r.Contains(at) }); last[i].First < at {
				last = append(last, slot.Range{First: at, Last: last[i].Last})
				last[i].Last = at - 1
			}
			layouts = append(layouts, last)
		}
		database, barriers := uint8(seed%2*5), map[katakv.Slot]bool{}
		got, err := run(database, layouts[random.IntN(len(layouts))], func(op *command.Operation) command.Reply {
			if len(layouts) > 1 && random.IntN(4) == 0 {
				layouts = layouts[1:]
			}
			s, isSearch := internode.SearchOf(op)
			switch choice := random.IntN(6); {
			case !isSearch:
				barriers[op.Slot()] = true
				return command.IntReply(0)
			case s.Clocked && !barriers[s.Slot]:
				t.Fatalf("seed %d: the clock of slot %d was not advanced", seed, s.Slot)
			case choice < 3:
				return outcome{kind: []kind{building, clockBehind, unavailable}[choice]}.reply()
			}
			r := layouts[0][slices.IndexFunc(layouts[0], func(r slot.Range) bool { return r.Contains(s.Slot) })]
			return outcome{answered, int64(r.First), int64(r.Last), fmt.Appendf(nil, "%s %d %d", s.Message, r.First, r.Last)}.reply()
		})
		if err != nil || len(got) != 2 {
			t.Fatalf("seed %d: got %d rounds, %v", seed, len(got), err)
		}
		for round, answers := range got {
			want := slotsOf(database)
			for _, answer := range answers {
				var asked int
				var r slot.Range
				_, err := fmt.Sscan(string(answer), &asked, &r.First, &r.Last)
				if err != nil || asked != round || !r.Contains(want.First) || database == 0 && r.First != want.First {
					t.Fatalf("seed %d, round %d: got %q", seed, round, answers)
				}
				want.First = r.Last + 1
			}
			if want.First <= want.Last {
				t.Fatalf("seed %d, round %d: %q lack the slots %v", seed, round, answers, want)
			}
		}
	}
}

func TestOneShardFailsTheRequest(t *testing.T) {
	down, halves := katakv.Errorf(katakv.CodeClusterDown, "no leader"), slot.Split(2)
	for want, reply := range map[error]command.Reply{
		down:                   command.ErrorReply(down),
		definitions.ErrChanged: outcome{kind: undefined}.reply(),
		search.ErrTimeout:      Unavailable(),
		&Building{0.75}:        outcome{kind: building, a: progressUnits / 2}.reply(),
	} {
		got, err := run(0, halves, func(op *command.Operation) command.Reply {
			if op.Slot() == 0 {
				return outcome{kind: answered, b: int64(halves[0].Last)}.reply()
			}
			return reply
		})
		if len(got) > 0 || err == nil || err.Error() != want.Error() {
			t.Errorf("got %q and %v, want only %v", got, err, want)
		}
	}
}
