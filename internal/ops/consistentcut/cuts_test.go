package consistentcut_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	_ "github.com/katakv/katakv/internal/store/command/catalog"
)

var noon = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

// aMap has the meta shard and two with data.
func aMap(t *testing.T) *placement.Map {
	t.Helper()
	m, err := placement.Bootstrap(1, []placement.Node{{Weight: 1, Addresses: placement.Addresses{
		Peer: "a:1", Cluster: "a:2", Plain: "a:3", HTTP: "a:4",
	}}}, 2, placement.Settings{Replicas: 1, MaxValueBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func names(ops []command.Operation) (names []string) {
	for i := range ops {
		names = append(names, ops[i].Spec.Name+" "+ops[i].Shard().String())
	}
	return names
}

// answers are those of two shards at their indexes.
func answers(m *placement.Map, first, second katakv.Index) []consistentcut.Answer {
	return []consistentcut.Answer{
		{Index: first, Reply: command.SlotRangeReply(m.Shards[1].Slots)},
		{Index: second, Reply: command.SlotRangeReply(m.Shards[2].Slots)},
	}
}

func TestCut(t *testing.T) {
	m := aMap(t)
	refused := answers(m, 5, 7)
	refused[1].Reply = command.ErrorReply(katakv.Errorf(katakv.CodeClusterDown, "no leader"))
	silent := answers(m, 5, 7)
	silent[0] = consistentcut.Answer{}
	divided := answers(m, 5, 7)
	divided[1].Reply = command.SlotRangeReply(&slot.Range{First: m.Shards[2].Slots.First, Last: slot.All.Last - 1})
	for _, tt := range []struct {
		name         string
		held, resume []consistentcut.Answer
		want         bool
	}{
		{"nothing changes", answers(m, 5, 7), answers(m, 5, 7), true},
		{"a write comes in between", answers(m, 5, 7), answers(m, 5, 8), false},
		{"a shard cannot hold", refused, answers(m, 5, 7), false},
		{"a shard cannot be asked again", answers(m, 5, 7), refused, false},
		{"no answers, since the node stops", silent, silent, false},
		{"a shard was split", answers(m, 5, 7), divided, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var c consistentcut.Coordinator
			a := c.Begin(time.Hour, m)
			if got, want := names(a.Hold()), []string{"holdwrites s1", "holdwrites s2"}; !reflect.DeepEqual(got, want) {
				t.Fatalf("got %q; want %q", got, want)
			}
			if got, want := names(a.Resume(tt.held, noon)), []string{"resumewrites s1", "resumewrites s2"}; !reflect.DeepEqual(got, want) {
				t.Fatalf("got %q; want %q", got, want)
			}
			cut, ok := a.Cut(tt.resume)
			if ok != tt.want {
				t.Fatalf("got %v, %+v; want %v", ok, cut, tt.want)
			}
			want := consistentcut.Cut{Time: noon, Shards: []consistentcut.Position{
				{Shard: 1, Index: 5, Slots: *m.Shards[1].Slots}, {Shard: 2, Index: 7, Slots: *m.Shards[2].Slots},
			}}
			if ok && !reflect.DeepEqual(cut, want) {
				t.Errorf("got %+v; want %+v", cut, want)
			}
		})
	}
}

// There is an attempt a second, and times of day go on even if the clock goes back a little.
func TestTimesOfCuts(t *testing.T) {
	m, c := aMap(t), consistentcut.Coordinator{}
	var last time.Time
	count := 0
	for now := time.Duration(0); now < 10*time.Second; now += 90 * time.Millisecond {
		a := c.Begin(now, m)
		if a == nil {
			continue
		}
		a.Resume(answers(m, 5, 7), noon.Add(-now/4))
		cut, ok := a.Cut(answers(m, 5, 7))
		if !ok || !cut.Time.After(last) {
			t.Fatalf("at %v: got %v, %v after %v", now, ok, cut.Time, last)
		}
		last = cut.Time
		count++
	}
	if count != 10 {
		t.Errorf("%d cuts in ten seconds", count)
	}
}

// Once a clock that was ahead is set right, cuts have the right time again.
func TestClockThatWasAhead(t *testing.T) {
	m, c := aMap(t), consistentcut.Coordinator{}
	for i, want := range []time.Time{noon.Add(time.Hour), noon, noon.Add(time.Second)} {
		a := c.Begin(time.Duration(i)*time.Second, m)
		a.Resume(answers(m, 5, 7), want)
		if cut, ok := a.Cut(answers(m, 5, 7)); !ok || !cut.Time.Equal(want) {
			t.Errorf("got %v, %v; want %v", ok, cut.Time, want)
		}
	}
}

// A lost answer costs one cut, and a shard that never answers does not make the others hold back writes again and again.
func TestAnswersThatTakeLong(t *testing.T) {
	m, c := aMap(t), consistentcut.Coordinator{}
	slow := c.Begin(0, m)
	slow.Resume(answers(m, 5, 7), noon)
	next := c.Begin(time.Second, m)
	if a := c.Begin(2*time.Second, m); a != nil {
		t.Error("a third attempt begins beside two")
	}
	next.Resume(answers(m, 6, 7), noon.Add(time.Second))
	if cut, ok := next.Cut(answers(m, 6, 7)); !ok || cut.Shards[0].Index != 6 {
		t.Errorf("got %v, %+v", ok, cut)
	}
	if cut, ok := slow.Cut(answers(m, 5, 7)); ok {
		t.Errorf("the cut %+v comes after a later one", cut)
	}
	if c.Begin(3*time.Second, m) == nil || c.Begin(4*time.Second, m) == nil {
		t.Error("no attempt begins when the others have ended")
	}
}
