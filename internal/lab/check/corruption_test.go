package check_test

import (
	"testing"

	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/testbed/checktest"
)

func TestCorruption(t *testing.T) {
	var c check.Corruption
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
