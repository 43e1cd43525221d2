package placement

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv"
)

func TestSetMaxValueBytes(t *testing.T) {
	const current = 1 << 20
	for _, test := range []struct {
		bytes   int
		refusal string
	}{
		{current + 1, ""},
		{katakv.MaxValueBytes, ""},
		{katakv.MaxValueBytes + 1, "at most 64MiB"},
		{current - 1, "cannot be lowered"},
		{0, "cannot be lowered"},
		{current, ErrNoChange.Error()},
	} {
		m := &Map{Settings: Settings{Replicas: 1, MaxValueBytes: current}}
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
	m := &Map{Settings: Settings{Replicas: 1, MaxValueBytes: katakv.MaxValueBytes}}
	for limit, accepted := range map[int]bool{32 << 20: true, 8 << 20: true, 8<<20 - 1: false} {
		_, err := m.Apply(Change{SetMaxValueBytes: &SetMaxValueBytes{MaxValueBytes: limit}})
		if (err == nil) != accepted {
			t.Errorf("limit of %d bytes: got %v", limit, err)
		}
	}
}
