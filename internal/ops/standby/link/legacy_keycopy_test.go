package link

import (
	"testing"

	"github.com/katakv/katakv/internal/ops/keycopy"
	"github.com/katakv/katakv/internal/ops/standby"
)

// TestKeyCopyAdoptsLink checks what is left of how far a cluster was followed.
func TestKeyCopyAdoptsLink(t *testing.T) {
	at := standby.Link{Follow: "katakv://a:1", Since: 3, By: 7}
	s := &keyCopyState{Link: at, Import: keycopy.State{
		Positions: map[string]keycopy.Position{"a": {History: "p"}}, Processes: map[string]string{"a": "katakv"},
		Stopped: "the primary was replaced",
	}}
	recovered, anew, elsewhere := at, at, at
	resynced := at
	recovered.By, anew.Since, elsewhere.Follow, resynced.Resync = 8, 9, "katakv://b:1", 5
	for _, c := range []struct {
		what              string
		other             standby.Link
		position, partial bool // partial: it has some of the keys, which may be replaced
	}{
		{"nothing has changed", at, true, true},
		{"after 'katakv recover'", recovered, true, true},
		{"after follow=resync", resynced, false, true},
		{"after clients have written", anew, false, false},
		{"another cluster", elsewhere, false, false},
	} {
		next := s.adopt(c.other)
		if next.Link != c.other || len(next.Import.Positions) > 0 != c.position ||
			len(next.Import.Processes) > 0 != c.partial || next.Import.Stopped != "" != c.position {
			t.Errorf("%s: got %+v", c.what, next)
		}
	}
	if next := s.adopt(recovered); next.Import.Processes["a"] == "katakv" {
		t.Error("after 'katakv recover' the keys are not copied again")
	}
}
