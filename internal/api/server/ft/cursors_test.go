package ft

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/schema"
)

func TestCursorLimitsAndExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cs, row := cursors{open: map[uint64]*cursor{}, maxBytes: 5 * maxPageBytes}, make([]byte, maxPageBytes/2)
		add := func(bytes int) uint64 {
			options := search.CursorOptions{Rows: 100, MaxIdle: time.Minute}
			id, _ := cs.add(1, &cursor{CursorOptions: options, rows: slices.Repeat([][]byte{row}, 9), rowBytes: bytes})
			return id
		}
		large := add(cs.maxBytes)
		if add(1) != 0 {
			t.Error("the memory limit was exceeded")
		}
		for range maxCursors {
			add(0)
		}
		if all, _ := cs.count(func(*schema.Index) bool { return false }); all != maxCursors {
			t.Errorf("got %d cursors, want %d", all, maxCursors)
		}
		for range 3 { // each read restarts the idle time
			time.Sleep(40 * time.Second)
			read := cursorRead{ID: large}
			failed := cs.read(read, func(*cursor) error { // neither a slow batch nor its failure ends the cursor
				time.Sleep(time.Hour)
				if !cs.read(cursorRead{ID: large, Probe: true}, nil).Found {
					t.Error("the probe has missed a read")
				}
				return search.ErrTimeout
			})
			if failed.Err == nil || failed.Rows != nil {
				t.Fatalf("got %d rows and %v", len(failed.Rows), failed.Err)
			}
			if page := cs.read(read, func(*cursor) error { return nil }); len(page.Rows) != 2 || page.Next != large {
				t.Fatalf("got %d rows and cursor %d, want 2 and %d", len(page.Rows), page.Next, large)
			}
		}
		time.Sleep(2 * time.Minute)
		if all, _ := cs.count(func(*schema.Index) bool { return false }); all != 0 || add(cs.maxBytes) == 0 {
			t.Errorf("%d idle cursors or their memory remain", all)
		}
	})
}
