package standby_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// A base copy assembles a large value under a staging key, in these databases too.
func TestLargeValuesInInternalDatabases(t *testing.T) {
	p := newPair(t, 1, 1)
	p.primary.execute(operation(slot.Functions, "set", "libraries", strings.Repeat("f", 2<<20)))
	for i := range 300 {
		p.primary.execute(operation(slot.Indexes, "hset", "definitions", fmt.Sprint(i), strings.Repeat("d", 4000)))
	}
	p.wantSynced()
}

func TestIndexDefinitions(t *testing.T) {
	p := newPair(t, 2, 3)
	define := func(c *cluster, stamp string) {
		c.execute(internode.WriteDefinitions(nil, []byte(stamp), [][]byte{[]byte("name"), []byte("value")}))
	}
	wantStamp := func(want string) {
		t.Helper()
		p.catchUp()
		if got := p.standby.execute(internode.DefinitionsStamp()).Reply; string(got.Bulk) != want {
			t.Errorf("the standby has the definitions %q, want %q", got.Bulk, want)
		}
	}
	define(p.standby, "own")
	wantStamp("")

	p.standby.m.FeatureLevel = katakv.MinFeatureLevel - 1
	define(p.primary, "primary")
	if _, err := p.step(); err == nil || !strings.Contains(err.Error(), "upgrade the standby") {
		t.Errorf("an older standby got %v", err)
	}
	p.standby.m.FeatureLevel = katakv.MinFeatureLevel
	wantStamp("primary")
}
