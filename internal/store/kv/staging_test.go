package kv_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// TestStagingKeyIsHidden checks that listings and the change feed show a staged value only once it is renamed.
func TestStagingKeyIsHidden(t *testing.T) {
	const name = command.StagingPrefix + "{t}1"
	e := engine.NewMemory()
	w, s := kv.NewWriter(e), makeReplica(t, e, 1, every())
	changeHistory(t, w, s, 1)
	m := &mirror{t: t, next: s.Meta().Applied + 1, keys: map[modelKey]cdc.KeyChange{}}
	listings := []command.Operation{
		keyspace.ListRange(slot.All, []byte("*"), 1000, 10),
		internode.PreviousScan(0, slot.Of([]byte(name)), nil, nil),
		scanOf(0, keyrange.Range{}, keyrange.Stored).Operation(0),
		scanOf(0, keyrange.Range{}, keyrange.Descending).Operation(0),
	}
	for _, step := range []struct {
		write command.Operation
		told  []string
	}{{do("rpush", name, "a"), nil}, {do("rename", name, "{t}list"), []string{"set {t}list"}}} {
		applyAt(t, w, s, noon, step.write)
		if m.read(s, e, cdc.Query{Database: cdc.AllDatabases}); !slices.Equal(m.log, step.told) {
			t.Errorf("the feed has %q, want %q", m.log, step.told)
		}
		for _, op := range listings {
			if got := text(read(s, e, op)); strings.Contains(got, "{t}") != (step.told != nil) {
				t.Errorf("after %s: %s returns %s", step.write.Args[0], op.Args[0], got)
			}
		}
	}
}
