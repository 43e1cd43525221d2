package statetransfer

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

func isFollower(katakv.ShardID, katakv.NodeID) bool { return true }

func TestRemainingTime(t *testing.T) {
	for name, test := range map[string]struct {
		left []uint64 // each second
		want uint64
	}{
		"too early":              {[]uint64{1000, 900}, 0},
		"steady":                 {[]uint64{1000, 900, 800}, 8},
		"the snapshot begins":    {[]uint64{0, 0, 1000, 900, 800}, 8},
		"writes outpace it":      {[]uint64{1000, 1100, 1200, 1300}, 0},
		"it hangs":               {[]uint64{1000, 1000, 1000, 1000}, 0},
		"an old rate is ignored": {[]uint64{9000, 200, 190, 180, 170, 160, 150, 140, 130, 120, 110, 100}, 10},
	} {
		u, copies := NewCatchUps(slog.New(slog.DiscardHandler)), []wire.Copy{{Shard: 1, Node: 2}}
		for second, left := range test.left {
			copies[0].Left, copies[0].LogBytes = left/2, left/2
			u.Update(time.Duration(second)*time.Second, copies, isFollower)
		}
		if got := copies[0].Seconds; got != test.want {
			t.Errorf("%s: got %d s, want %d", name, got, test.want)
		}
	}
}

func TestOnlyLongCopiesAreLogged(t *testing.T) {
	for seconds, want := range map[int]int{2: 0, 20: 3} {
		var log strings.Builder
		u := NewCatchUps(slog.New(slog.NewTextHandler(&log, nil)))
		for second := range seconds {
			u.Update(time.Duration(second)*time.Second, []wire.Copy{{Shard: 1, Node: 2}}, isFollower)
		}
		u.Update(time.Duration(seconds)*time.Second, nil, isFollower)
		if got := strings.Count(log.String(), "\n"); got != want {
			t.Errorf("a copy of %d s: got %d lines, want %d:\n%s", seconds, got, want, &log)
		}
	}
}
