package keycopy

import (
	"strconv"
	"testing"

	"github.com/katakv/katakv/internal/store/rdb"
)

func TestAllSkippedKeysAreCounted(t *testing.T) {
	r, record := &run{}, &rdb.Record{Key: []byte("key"), Skipped: "a module's type"}
	r.mu.refused = map[Key]string{}
	for i := range maxRefused + 7 {
		if err := r.skipped(t.Context(), Key{0, strconv.Itoa(i)}, record, taskCopy); err != nil {
			t.Fatal(err)
		}
	}
	if counted, named := r.progress().Refused, len(r.problems()); counted != maxRefused+7 || named != maxDescribed {
		t.Errorf("got %d keys counted and %d named, want %d and %d", counted, named, maxRefused+7, maxDescribed)
	}
}
