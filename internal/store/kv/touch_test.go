package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// operationsOf parses commands that are separated by semicolons.
func operationsOf(commands string) (ops []command.Operation) {
	for line := range strings.SplitSeq(commands, ";") {
		words := strings.Fields(line)
		ops = append(ops, do(words[0], words[1:]...))
	}
	return ops
}

// newIdlePlace has a list, and a group whose consumers were last seen a minute ago. The consumer busy has two pending
// entries, of which 2-1 was deleted.
func newIdlePlace(t *testing.T, otherConsumers int) *place {
	p := newPlace(t)
	p.do(operationsOf("rpush l a b; xadd s 1-1 f v; xadd s 2-1 f v; xgroup|create s g 0; " +
		"xreadgroup GROUP g busy STREAMS s >; xdel s 2-1; xgroup|createconsumer s g idle")...)
	for i := range otherConsumers {
		p.do(do("xgroup|createconsumer", "s", "g", fmt.Sprint("other", i)))
	}
	p.clock += 60_000
	return p
}

// TestOnlyChangesOfDataAreCounted checks both counts by which snapshots become due, with each case in one entry.
func TestOnlyChangesOfDataAreCounted(t *testing.T) {
	const poll = "xreadgroup GROUP g idle STREAMS s >"
	for commands, want := range map[string]bool{
		poll:                                    false,
		poll + "; xautoclaim s g idle 999999 3": false,
		"xreadgroup GROUP g idle STREAMS s 0":   false,
		"xreadgroup GROUP g idle CLAIM 999999 STREAMS s >": false,
		"xclaim s g idle 999999 1-1 9-9":                   false,
		"ltrim l 0 -1":                                     false,

		"xreadgroup GROUP g new STREAMS s >":          true,
		"xreadgroup GROUP g busy STREAMS s 0":         true,
		"xreadgroup GROUP g idle CLAIM 0 STREAMS s >": true,
		"xclaim s g new 999999 1-1":                   true,
		"xclaim s g idle 0 1-1 JUSTID":                true,
		"xclaim s g idle 999999 2-1":                  true,
		"xclaim s g idle 999999 1-1 LASTID 5-5":       true,
		"xautoclaim s g idle 999999 0":                true,
		"xautoclaim s g idle 0 0 COUNT 1":             true,
		"xack s g 1-1; " + poll:                       true,
		poll + "; xack s g 1-1":                       true,
		"ltrim l 0 0":                                 true,
		"rpush l c; ltrim l 0 -1; ltrim l 0 -1":       true,
		"ltrim l 0 -1; rpush l c; ltrim l 0 -1":       true,
		"expire l 100; ltrim l 0 -1":                  true,
	} {
		for _, otherConsumers := range []int{0, 20} { // a large group has its consumers in subkeys
			p := newIdlePlace(t, otherConsumers)
			writes, applied := p.w.KeyWrites(), p.m.Meta().Applied
			replies := p.do(operationsOf(commands)...)
			if counted := p.w.KeyWrites() > writes; counted != want {
				t.Errorf("%s => %s: counted is %v, want %v", commands, replies, counted, want)
			}
			changed := katakv.Index(read(p.m, p.e, internode.LastChange(0)).Array[0].Int)
			if (changed > applied) != want {
				t.Errorf("%s: the last change is at %d, and the entry follows %d", commands, changed, applied)
			}
		}
	}
}

func TestTouchStoresTheSeenTime(t *testing.T) {
	for _, otherConsumers := range []int{0, 20} {
		p := newIdlePlace(t, otherConsumers)
		p.do(operationsOf("xreadgroup GROUP g idle STREAMS s >")...)
		consumers := read(p.m, p.e, do("xinfo|consumers", "s", "g")).Array
		const idleField = 5
		if busy, idle := consumers[0].Array[idleField].Int, consumers[1].Array[idleField].Int; busy != 60_000 || idle != 0 {
			t.Errorf("got idle times %d and %d, want 60000 and 0", busy, idle)
		}
	}
}

func TestTouchHasItsLevel(t *testing.T) {
	p := newIdlePlace(t, 0)
	data, _ := evaluate(t, kv.NewEvaluator(p.e, p.m), p.m.Meta().Applied+1, p.clock, do("ltrim", "l", "0", "-1"))
	entry, err := layout.DecodeEntry(data)
	must(t, err)
	if !layout.IsTouch(entry.Data) || entry.Level != byte(layout.LevelTouches) {
		t.Errorf("got an entry of level %d with effect %d", entry.Level, entry.Data[0])
	}
}
