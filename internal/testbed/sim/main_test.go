package sim_test

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // as in katasim: a simulation allocates much and keeps little
	m.Run()
}
