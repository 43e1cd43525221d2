package mapchange

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

func TestEpochIsConfirmedOnceEnforced(t *testing.T) {
	at := func(epoch, changed katakv.Epoch) *placement.Map {
		return &placement.Map{Epoch: epoch, Users: []placement.User{{Name: "u", Changed: changed}}}
	}
	var e enforcement
	want := func(epoch katakv.Epoch) {
		if got := e.Confirmed(at(4, 3)); got != epoch {
			t.Errorf("got epoch %d, want %d", got, epoch)
		}
	}
	e.ports = []func(){func() { want(1) }}
	first, second := e.BeginEnforcing(at(1, 1), at(2, 2)), e.BeginEnforcing(at(2, 2), at(3, 3))
	e.BeginEnforcing(at(3, 3), at(4, 3)) // changes no user
	second()
	want(1)
	first()
	want(4)
}
