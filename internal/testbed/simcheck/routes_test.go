package simcheck_test

import (
	"testing"

	"github.com/katakv/katakv/internal/testbed/checktest"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

func TestRoutes(t *testing.T) {
	var r simcheck.Routes
	checktest.WantError(t, r.Knows(1, 1, 5, 3, 2)) // a guess
	checktest.WantError(t, r.Knows(1, 1, 5, 2, 2))
	checktest.WantError(t, r.Knows(1, 2, 5, 3, 3))
	checktest.WantError(t, r.Knows(2, 1, 5, 3, 2))
	checktest.WantError(t, r.Knows(1, 1, 5, 3, 2), "n1 takes n3", "s1", "term 5", "n2 won")
	checktest.WantError(t, r.Knows(1, 1, 5, 2, 2))
	checktest.WantError(t, r.Knows(1, 1, 5, 0, 2))
	checktest.WantError(t, r.Knows(1, 1, 5, 3, 2))
	checktest.WantError(t, r.Knows(1, 1, 6, 2, 2))
	checktest.WantError(t, r.Knows(1, 1, 7, 3, 0))
	checktest.WantError(t, r.Knows(1, 2, 5, 3, 3))
	r.Restarted(1)
	checktest.WantError(t, r.Knows(1, 2, 5, 2, 3))
}
