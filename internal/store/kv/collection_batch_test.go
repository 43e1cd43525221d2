package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

func onItems(name string, from, to int) command.Operation {
	args := []string{"filter"}
	for i := from; i < to; i++ {
		args = append(args, fmt.Sprint(i))
	}
	return do(name, args...)
}

// aheadLog is a reader that counts the reads of subkeys that were not announced.
type aheadLog struct {
	engine.Reader
	announced          map[string]bool
	calls, unannounced int
	readsUntilDiskMode int
}

func (l *aheadLog) WaitsForDisk() bool { return l.unannounced >= l.readsUntilDiskMode }

func (l *aheadLog) ReadAhead(keys [][]byte) {
	l.calls++
	for _, key := range keys {
		l.announced[string(key)] = true
	}
}

func (l *aheadLog) GetShared(key []byte) ([]byte, error) {
	if layout.IsSubkey(key) && !l.announced[string(key)] {
		l.unannounced++
	}
	return l.Reader.GetShared(key)
}

func TestProbesAreReadTogether(t *testing.T) {
	l := newLeaderOf(t, engine.NewMemory(), 1, new(slot.All))
	applyAt(t, l.writer, l.machine, noon, do("bf.reserve", "filter", "0.01", "1000000000"), onItems("bf.madd", 0, 100))
	for _, tt := range []struct {
		name         string
		warmUp       *kv.WarmUp
		calls, pages int
	}{
		{"present items", l.machine.WarmUpReads([]command.Operation{onItems("bf.mexists", 0, 100)}, noon), 3, 800},
		{"absent items", l.machine.WarmUpReads([]command.Operation{onItems("bf.mexists", 100, 200)}, noon), 1, 100},
		{"additions", kv.NewEvaluator(l.engine, l.machine).WarmUp([]command.Operation{onItems("bf.madd", 100, 200)}), 1, 800},
	} {
		log := &aheadLog{Reader: l.engine, announced: map[string]bool{}}
		for _, part := range tt.warmUp.Parts() {
			part.Ahead = log
			part.Run(log)
		}
		if log.calls != tt.calls || len(log.announced) != tt.pages || log.unannounced > 0 {
			t.Errorf("%s: got %d pages in %d calls and %d others, want %d in %d",
				tt.name, len(log.announced), log.calls, log.unannounced, tt.pages, tt.calls)
		}
	}
}

func TestProbesAreReadTogetherOnceReadsWait(t *testing.T) {
	l := newLeaderOf(t, engine.NewMemory(), 1, new(slot.All))
	applyAt(t, l.writer, l.machine, noon, do("bf.reserve", "filter", "0.01", "1000000000"), onItems("bf.madd", 0, 1))
	log := &aheadLog{Reader: l.engine, announced: map[string]bool{}, readsUntilDiskMode: 1}
	answers := kv.NewAnswers(log)
	answers.ReadAheadWith(log)
	answers.Read(l.machine, new(onItems("bf.mexists", 100, 600)))
	if log.unannounced != 32 || len(log.announced) != 500-32 {
		t.Errorf("got %d pages one by one and %d together, want 32 and the rest", log.unannounced, len(log.announced))
	}
}

func TestFiltersLogLittle(t *testing.T) {
	p := newPlace(t)
	for _, tt := range []struct {
		op        command.Operation
		mostBytes int
	}{
		{do("bf.reserve", "filter", "0.01", "1000000000"), 200},
		{onItems("bf.madd", 0, 100), 66_000},
		{onItems("bf.madd", 0, 100), 0},
		{onItems("bf.add", 100, 101), 850},
	} {
		data, _ := evaluate(t, kv.NewEvaluator(p.e, p.m), p.m.Meta().Applied+1, p.clock, tt.op)
		if data != nil {
			applyEntry(t, p.w, p.m, data)
		}
		if len(data) > tt.mostBytes {
			t.Errorf("%.30s: got an entry of %d bytes, want at most %d", tt.op.Args[:2], len(data), tt.mostBytes)
		}
	}
}

// With other defaults, the filter could lack items that the client was told are in it.
func TestParticipantKeepsTheBloomDefaultsOfItsTrial(t *testing.T) {
	changed := placement.BloomDefaults{ErrorRate: 0.001, InitialSize: 7, Expansion: -1}
	for want, defaults := range map[string][2]placement.BloomDefaults{"100 240 1 1 2": {{}, changed}, "7 112 1 1": {changed, {}}} {
		p, id := newPlace(t), attempt(1)
		for i, op := range []command.Operation{
			participantOf(id, "a", do("bf.add", "a", "item")).Operation(), txn.StepOf(id, slot.Of([]byte("a")), txn.StepCommit),
		} {
			e := kv.NewEvaluator(p.e, p.m)
			e.Settings().Bloom = defaults[i]
			data, _ := evaluate(t, e, p.m.Meta().Applied+1, p.clock, op)
			applyEntry(t, p.w, p.m, data)
		}
		info := do("bf.info", "a")
		reply := p.m.Read(p.e, &info)
		var got strings.Builder
		for _, field := range reply.In(2).Array {
			if field.Kind == command.ReplyInt {
				fmt.Fprint(&got, " ", field.Int)
			}
		}
		if got.String() != " "+want {
			t.Errorf("got the properties%s, want %s", &got, want)
		}
	}
}
