package kv_test

import (
	"strconv"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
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

func TestProbesReportProgress(t *testing.T) {
	l := newLeaderOf(t, engine.NewMemory(), 1, new(slot.All))
	applyAt(t, l.writer, l.machine, noon, do("bf.reserve", "filter", "0.01", "1000000000"), onItems("bf.madd", 0, 2000))
	for count, want := range map[int]bool{100: false, 2000: true} {
		e, reported := kv.NewEvaluator(l.engine, l.machine), false
		e.Attach(kv.Host{Busy: func() { reported = true }})
		evaluate(t, e, l.machine.Meta().Applied+1, noon, onItems("bf.madd", 0, count))
		if reported != want {
			t.Errorf("BF.MADD of %d known items reports progress: %t, want %t", count, reported, want)
		}
	}
}
