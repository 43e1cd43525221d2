package placement_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/placement"
)

func TestCriticalZones(t *testing.T) {
	for _, test := range []struct {
		zones    string // one for each node; "-" is none
		replicas int
		want     string
		enough   bool
	}{
		{"- - -", 3, "", false},
		{"a a a", 3, "", false},
		{"a a -", 3, "", false},
		{"a b c", 3, "", true},
		{"a a b c", 3, "", true},
		{"a a b -", 3, "", true},
		{"a a b", 3, "a", false},
		{"a a b b", 3, "a b", false},
		{"a a b", 1, "", false},
		{"a a b", 2, "", false},
		{"a a b c", 4, "a", false},
		{"a a b b", 4, "a b", false},
		{"a a b b c", 5, "", true},
		{"a a a b c", 5, "a", false},
	} {
		zones := strings.Fields(test.zones)
		nodes := nodesAt(len(zones))
		for i := range nodes {
			nodes[i].Zone = strings.Trim(zones[i], "-")
		}
		m, err := placement.Bootstrap(1, nodes, 12, placement.Settings{Replicas: test.replicas})
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, zone := range placement.CriticalZones(m) {
			names = append(names, zone.Zone)
		}
		if got := strings.Join(names, " "); got != test.want || placement.HasEnoughZones(m) != test.enough {
			t.Errorf("zones %s, %d replicas: got %q and enough zones %v, want %q and %v",
				test.zones, test.replicas, got, placement.HasEnoughZones(m), test.want, test.enough)
		}
	}
}
