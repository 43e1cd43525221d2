package space_test

import (
	"testing"

	"github.com/katakv/katakv/internal/store/space"
)

const mib, gib = 1 << 20, 1 << 30

func TestMarks(t *testing.T) {
	for _, c := range []struct{ total, data, want int64 }{
		{100 * gib, 0, 512 * mib}, {1000 * mib, 0, 200 * mib}, {1024 * gib, 640 * gib, 10 * gib},
	} {
		if got := space.MarksOf(c.total, c.data).Low; got != c.want {
			t.Errorf("%d of %d bytes used: got a mark of %d, want %d", c.data, c.total, got, c.want)
		}
	}
}

func TestPendingCompactionRaisesTheMark(t *testing.T) {
	for excess, want := range map[int64]bool{0: false, 512 * mib: false, 513 * mib: true} {
		got := space.Marks{Low: 512 * mib}.Judge(space.Status{}, space.Usage{FreeBytes: gib, ExcessBytes: excess})
		if got.NearlyFull != want || got.Reserve.Low {
			t.Errorf("an excess of %d bytes: got %+v, want nearly full: %v", excess, got, want)
		}
	}
}

func TestEvictionIsTheLastResort(t *testing.T) {
	for _, c := range []struct {
		name  string
		usage space.Usage
		want  int
	}{
		{"still compacting", space.Usage{FreeBytes: 400 * mib, DataBytes: 6 * gib}, 0},
		{"compacted", space.Usage{FreeBytes: 400 * mib, DataBytes: 6 * gib, Compacted: true}, 10},
		{"little data", space.Usage{FreeBytes: 400 * mib, DataBytes: gib, Compacted: true}, space.MaxEvictPercent},
		{"filled by other files", space.Usage{FreeBytes: 400 * mib, DataBytes: 100 * mib, Compacted: true}, 0},
	} {
		if got := (space.Marks{Low: 512 * mib}).Judge(space.Status{}, c.usage).Reserve.EvictPercent; got != c.want {
			t.Errorf("%s: got %d %%, want %d", c.name, got, c.want)
		}
	}
}

func TestFullestReplicaSetsTheAllowance(t *testing.T) {
	got := space.Allow([]space.Reserve{{Bytes: 256 * mib, EvictPercent: 5}, {Bytes: 64 * mib, Low: true}}, 8)
	if want := (space.Allowance{BytesPerSecond: mib, CommandBytes: 4 * mib, OnlyDeletions: true}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestHistoryBudget(t *testing.T) {
	marks, budget := space.Marks{Low: 40 * mib}, int64(0)
	for _, step := range []struct{ free, want int64 }{
		{190 * mib, 128 * mib}, {180 * mib, 64 * mib}, {190 * mib, 64 * mib}, {70 * mib, 8 * mib}, {55 * mib, 1}, {160 * mib, 64 * mib},
	} {
		if budget = marks.HistoryBudget(budget, space.Usage{FreeBytes: step.free}); budget != step.want {
			t.Errorf("%d MiB free: got %d, want %d", step.free/mib, budget, step.want)
		}
	}
}
