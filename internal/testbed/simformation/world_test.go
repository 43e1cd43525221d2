package simformation_test

import (
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/internal/testbed/simformation"
)

func TestFormations(t *testing.T) {
	seeds := uint64(300)
	if require.Full() {
		seeds = 5000
	}
	for seed := range seeds {
		if err := simformation.Run(seed); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}
