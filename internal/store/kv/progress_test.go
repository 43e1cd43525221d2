package kv_test

import (
	"strconv"
	"testing"

	"github.com/katakv/katakv/internal/store/kv"
)

func TestCommandOnManyKeysReportsProgress(t *testing.T) {
	p, keys := newPlace(t), make([]string, 20_000)
	for i := range keys {
		keys[i] = "{a}" + strconv.Itoa(i)
	}
	for count, want := range map[int]bool{100: false, len(keys): true} {
		e, reported := kv.NewEvaluator(p.e, p.m), false
		e.Attach(kv.Host{Busy: func() { reported = true }})
		evaluate(t, e, p.m.Meta().Applied+1, noon, do("del", keys[:count]...))
		if reported != want {
			t.Errorf("DEL of %d keys reports progress: %t, want %t", count, reported, want)
		}
	}
}
