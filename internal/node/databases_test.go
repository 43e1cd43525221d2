package node_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
)

// TestPlainDatabaseZeroHidesNoKeys checks that the plain port keeps its database 0 while that has keys.
func TestPlainDatabaseZeroHidesNoKeys(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	change := func(to placement.PlainDatabase0) error {
		return c.nodes[0].Changes.Change(t.Context(), placement.Change{SetPlainDatabase0: &placement.SetPlainDatabase0{Database: to}})
	}
	single := command.New("del", []byte("k"))
	single.DB = slot.Single
	in1 := set("k", "in a database that is no concern of this")
	in1.DB = 1
	c.do(0, in1)
	for _, tt := range []struct {
		to     placement.PlainDatabase0
		delete command.Operation // of the only key there
	}{{placement.DatabaseSingle, command.New("del", []byte("k"))}, {placement.DatabaseSpread, single}} {
		key := set("k", "v")
		key.DB = tt.delete.DB
		c.do(0, key)
		if err := change(tt.to); err == nil || !strings.Contains(err.Error(), "holds keys") {
			t.Errorf("%s with a key: got %v", tt.to, err)
		}
		c.do(0, tt.delete)
		if err := change(tt.to); err != nil {
			t.Errorf("%s without keys: %v", tt.to, err)
		}
		require.Eventually(t, patience, func() error { // the node may hear of it after the meta shard's leader
			if got := c.nodes[0].Topology().Map.Settings.PlainDatabase0; got != tt.to {
				return fmt.Errorf("the map says %q, want %q", got, tt.to)
			}
			return nil
		})
	}
}
