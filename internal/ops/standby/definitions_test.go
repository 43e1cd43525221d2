package standby_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/search/definitions"
	"github.com/katakv/katakv/internal/store/search/schema"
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

	p.standby.m.FeatureLevel = feature.PatchStandby
	define(p.primary, "primary")
	if _, err := p.step(); err == nil || !strings.Contains(err.Error(), "upgrade the standby") {
		t.Errorf("an older standby got %v", err)
	}
	p.standby.m.FeatureLevel = feature.Search
	wantStamp("primary")
}

func TestOlderStandbyStopsBeforeNewIndexOptions(t *testing.T) {
	for options, stops := range map[string]bool{
		"TEXT_RULES 1 SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2":  false,
		"TEXT_RULES 1 SCHEMA v VECTOR FLAT 6 TYPE FLOAT16 DIM 2 DISTANCE_METRIC L2":  true,
		"TEXT_RULES 1 SCHEMA v VECTOR FLAT 6 TYPE BFLOAT16 DIM 2 DISTANCE_METRIC L2": true,
		"TEXT_RULES 1 SCHEMA v VECTOR FLAT 6 type int8 DIM 2 DISTANCE_METRIC L2":     true,
		"TEXT_RULES 1 SCHEMA v VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2":    true,
		"TEXT_RULES 2 SCHEMA t TEXT": true,
	} {
		p := newPair(t, 1, 1)
		p.standby.m.FeatureLevel = feature.Search
		p.catchUp()
		ix, err := schema.Parse(bytes.Fields([]byte("index " + options)))
		if err != nil {
			t.Fatal(err)
		}
		ask := func(op command.Operation) command.Reply { return p.primary.execute(op).Reply }
		create := func(e *definitions.Edit) *katakv.Error { return e.Create(ix) }
		if err := new(definitions.Catalog).Update(ask, func() uint64 { return 1 }, create); err != nil {
			t.Fatal(err)
		}
		if _, err := p.step(); stops != strings.Contains(fmt.Sprint(err), "feature level 13: upgrade the standby") {
			t.Errorf("%s: got %v", options, err)
		}
	}
}
