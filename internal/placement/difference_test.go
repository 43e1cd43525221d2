package placement_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/require"
)

// TestDifferencesLeadToTheSameMap applies differences to a map from before the first one, as a node does that lags.
func TestDifferencesLeadToTheSameMap(t *testing.T) {
	for _, seed := range require.Seeds(t, 20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		m := newMap(t, 3+rng.IntN(3), 3, 1+rng.IntN(3))
		recorded, behind := m, m
		var differences [][]byte
		for step := range 200 {
			next, err := m.Apply(drawChange(rng, m, step))
			if err != nil {
				continue
			}
			if m = next; rng.IntN(3) > 0 {
				continue // several changes in one difference
			}
			differences = append(differences, placement.NewDifference(recorded, m).Encode())
			recorded = m
			if got, err := behind.ApplyDifferences(differences); err != nil {
				t.Fatalf("seed %d: from epoch %d to %d: %v", seed, behind.Epoch, m.Epoch, err)
			} else if !bytes.Equal(got.Encode(), m.Encode()) {
				t.Fatalf("seed %d: got %s, want %s", seed, got.Encode(), m.Encode())
			}
			if rng.IntN(4) == 0 {
				behind, differences = m, nil
			}
		}
	}
}

// A difference is refused if it begins after the map, or if the result is not the map that it was made for.
func TestDifferenceOfAnotherMap(t *testing.T) {
	first := newMap(t, 3, 4, 3)
	second := apply(t, first, join("d"))
	third := apply(t, second, join("e"))
	for name, differences := range map[string][][]byte{
		"none":      nil,
		"too late":  {placement.NewDifference(second, third).Encode()},
		"incorrect": {bytes.Replace(placement.NewDifference(first, third).Encode(), []byte("d:7001"), []byte("x:7001"), 1)},
		"no JSON":   {{1}},
	} {
		if got, err := first.ApplyDifferences(differences); err == nil {
			t.Errorf("%s: got %s, want an error", name, got.Encode())
		}
	}
}

func TestPartnersAreMutual(t *testing.T) {
	for _, nodes := range []int{1, 2, 7, 8, 40} {
		m := newMap(t, nodes, 2*nodes, min(nodes, 3))
		for i := range m.Nodes {
			self := m.Nodes[i].ID
			partners := m.Partners(self)
			if len(partners) < min(nodes-1, 6) || len(partners) > 6+2*7 {
				t.Errorf("%v of %d nodes has %d partners", self, nodes, len(partners))
			}
			for _, id := range partners {
				if id == self || !slices.Contains(m.Partners(id), self) {
					t.Errorf("%v of %d nodes has the partner %v, which does not have it", self, nodes, id)
				}
			}
		}
	}
}
