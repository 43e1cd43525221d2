package ft

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/store/search"
)

func TestCursorLimitsAndExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cs, row := cursors{open: map[uint64]*cursor{}, maxBytes: 1000}, make([]byte, maxPageBytes/2)
		add := func(bytes int) uint64 {
			options := search.CursorOptions{Rows: 100, MaxIdle: time.Minute}
			id, _ := cs.add(1, &cursor{CursorOptions: options, rows: slices.Repeat([][]byte{row}, 9), bytes: bytes})
			return id
		}
		large := add(cs.maxBytes)
		if add(1) != 0 {
			t.Error("the memory limit was exceeded")
		}
		for range maxCursors {
			add(0)
		}
		if all, _ := cs.count(0); all != maxCursors {
			t.Errorf("got %d cursors, want %d", all, maxCursors)
		}
		for range 3 { // each read restarts the idle time
			time.Sleep(40 * time.Second)
			if page := cs.read(activity.CursorRead{ID: large}); len(page.Rows) != 2 || page.Next != large {
				t.Fatalf("got %d rows and cursor %d, want 2 and %d", len(page.Rows), page.Next, large)
			}
		}
		time.Sleep(2 * time.Minute)
		if all, _ := cs.count(0); all != 0 || add(cs.maxBytes) == 0 {
			t.Errorf("%d idle cursors or their memory remain", all)
		}
	})
}
