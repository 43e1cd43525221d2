package placement

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
)

func TestSetMaxValueBytes(t *testing.T) {
	const current = 1 << 20
	for _, test := range []struct {
		level   katakv.FeatureLevel
		bytes   int
		refusal string
	}{
		{feature.RaiseValueLimit, current + 1, ""},
		{feature.RaiseValueLimit, katakv.MaxValueBytes, ""},
		{feature.RaiseValueLimit, katakv.MaxValueBytes + 1, "at most 64MiB"},
		{feature.RaiseValueLimit, current - 1, "cannot be lowered"},
		{feature.RaiseValueLimit, 0, "cannot be lowered"},
		{feature.RaiseValueLimit, current, ErrNoChange.Error()},
		{feature.RaiseValueLimit - 1, current, ErrNoChange.Error()},
		{feature.RaiseValueLimit - 1, current + 1, "need feature level 11"},
	} {
		m := &Map{FeatureLevel: test.level, Settings: Settings{Replicas: 1, MaxValueBytes: current}}
		next, err := m.Apply(Change{SetMaxValueBytes: &SetMaxValueBytes{MaxValueBytes: test.bytes}})
		switch {
		case (err == nil) != (test.refusal == ""), !strings.Contains(fmt.Sprint(err), test.refusal):
			t.Errorf("%+v: got %v", test, err)
		case err == nil && next.Settings.MaxValueBytes != test.bytes:
			t.Errorf("%+v: got a limit of %d bytes", test, next.Settings.MaxValueBytes)
		}
	}
}

// Scripts that were written for a default of 8 MiB set limits between that and 64 MiB.
func TestDefaultValueLimitMayBeLowered(t *testing.T) {
	m := &Map{FeatureLevel: feature.RaiseValueLimit, Settings: Settings{Replicas: 1, MaxValueBytes: katakv.MaxValueBytes}}
	for limit, accepted := range map[int]bool{32 << 20: true, 8 << 20: true, 8<<20 - 1: false} {
		_, err := m.Apply(Change{SetMaxValueBytes: &SetMaxValueBytes{MaxValueBytes: limit}})
		if (err == nil) != accepted {
			t.Errorf("limit of %d bytes: got %v", limit, err)
		}
	}
}
