package simcheck_test

import (
	"testing"

	"github.com/katakv/katakv/internal/testbed/checktest"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

func TestStates(t *testing.T) {
	var s simcheck.States
	checktest.WantError(t, s.Compare(m1, 5, 0xa, "applied"))
	checktest.WantError(t, s.Compare(m2, 5, 0xa, "applied"))
	checktest.WantError(t, s.Compare(m2, 6, 0xb, "applied"))
	checktest.WantError(t, s.Compare(other, 5, 0xc, "applied"))
	checktest.WantError(t, s.Compare(m3, 5, 0xd, "restart"), "s1/r13", "index 5", "0d (restart)", "0a of s1/r11 (applied)")
}

func TestSnapshots(t *testing.T) {
	var s simcheck.Snapshots
	checktest.WantError(t, s.Taken(m1, 5, 0xa))
	checktest.WantError(t, s.Taken(m2, 5, 0xa))
	checktest.WantError(t, s.Installed(m3, 5, 0xa))
	checktest.WantError(t, s.Installed(m3, 5, 0xb), "s1/r13", "index 5", "0b", "0a was taken")
	checktest.WantError(t, s.Installed(m3, 6, 0xa), "s1/r13", "index 6", "nobody took")
	checktest.WantError(t, s.Installed(other, 5, 0xa), "s2/r11", "nobody took")
	checktest.WantError(t, s.Taken(m2, 5, 0xc), "s1/r12", "index 5", "0c")
}
