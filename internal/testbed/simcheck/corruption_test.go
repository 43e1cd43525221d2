package simcheck_test

import (
	"testing"

	"github.com/katakv/katakv/internal/testbed/checktest"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

func TestCorruption(t *testing.T) {
	var c simcheck.Corruption
	checktest.WantError(t, c.Opened(1))
	checktest.WantError(t, c.Answered(1))
	c.Damaged(1, "bit 5 of byte 812")
	checktest.WantError(t, c.Opened(2))
	checktest.WantError(t, c.Answered(2))
	checktest.WantError(t, c.Opened(1), "n1 opened", "bit 5 of byte 812")
	checktest.WantError(t, c.Answered(1), "n1 answered", "bit 5 of byte 812")
	c.Replaced(1)
	checktest.WantError(t, c.Opened(1))
	checktest.WantError(t, c.Answered(1))
}
