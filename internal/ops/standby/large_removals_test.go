package standby_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/feature"
)

// An older standby would misread a range deletion in a list. It stops before one, and continues once it is upgraded.
func TestOlderStandbyStopsBeforeARangeRemoval(t *testing.T) {
	p := newPair(t, 1, 1)
	p.standby.m.FeatureLevel = feature.RangeDeletions - 1
	for range 110 {
		p.primary.do("rpush", "list", strings.Repeat("v", 512<<10))
	}
	p.catchUp()
	p.primary.do("ltrim", "list", 55, -1)
	if _, err := p.step(); err == nil || !strings.Contains(err.Error(), "upgrade the standby") {
		t.Errorf("got %v", err)
	}
	p.standby.m.FeatureLevel = feature.RangeDeletions
	p.wantSynced()
}
