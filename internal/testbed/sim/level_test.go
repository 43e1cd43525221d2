package sim_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/testbed/sim"
)

// TestFeatureLevelRises finds a cluster that begins at the previous release's level.
func TestFeatureLevelRises(t *testing.T) {
	for seed := uint64(1); seed < 100; seed++ {
		c := newCluster(t, sim.Options{Seed: seed, Controlled: true})
		if c.FeatureLevel() == katakv.MaxFeatureLevel {
			continue
		}
		if err := c.RunUntil(time.Minute, func() bool { return c.FeatureLevel() == katakv.MaxFeatureLevel }); err != nil {
			t.Fatal(err)
		}
		if level := c.FeatureLevel(); level != katakv.MaxFeatureLevel {
			t.Errorf("seed %d: the level stays at %d", seed, level)
		}
		return
	}
	t.Error("no cluster begins below the highest level")
}
