package placement

import (
	"strings"
	"testing"

	"github.com/katakv/katakv"
)

func TestNewSettingNeedsItsLevel(t *testing.T) {
	row := &typed[SetHold, bool]{field: func(s *Settings) *bool { return &s.Hold }, level: katakv.MaxFeatureLevel}
	hold := row.bind(&SetHold{Hold: true})
	m := &Map{FeatureLevel: katakv.MaxFeatureLevel - 1, Settings: Settings{Replicas: 1, MaxValueBytes: 1 << 20}}
	if _, err := hold.apply(m); err == nil || !strings.Contains(err.Error(), "need feature level") {
		t.Errorf("below the level: got %v", err)
	}
	m.FeatureLevel++
	if next, err := hold.apply(m); err != nil || !next.Settings.Hold {
		t.Errorf("at the level: got %+v, %v", next, err)
	}
}
