package bootstrap_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/raft/wire"
)

func TestCopiesOfOneVolume(t *testing.T) {
	copied := func(process string, lastWrite int64) []*wire.NodeStatus {
		s := single(t, 1, "a:1", process)
		s.Starting, s.LastWrite = process, lastWrite
		return []*wire.NodeStatus{s}
	}
	serving, earlierRelease := []*wire.NodeStatus{single(t, 1, "c:1", "c")}, copied("c", 0)
	earlierRelease[0].Process = ""
	const undecided = "Delete none yet"
	for name, test := range map[string]struct {
		b, c []*wire.NodeStatus
		want string
	}{
		"another is later": {copied("b", 2000), copied("c", 3000), "c:1 at 1970-01-01 00:00:03.000 UTC, a:1 at 1970-01-01 00:00:02.000 UTC, " +
			"b:1 at 1970-01-01 00:00:02.000 UTC. Keep the volume of c:1,"},
		"this is the latest":     {copied("b", 1000), copied("c", 0), "c:1 none in its log. Keep the volume of a:1,"},
		"the third is empty":     {copied("b", 3000), []*wire.NodeStatus{{Empty: true}}, "Keep the volume of b:1,"},
		"the third is silent":    {copied("b", 2000), nil, undecided},
		"the third serves":       {copied("b", 2000), serving, undecided},
		"the third does not say": {copied("b", 2000), earlierRelease, undecided},
	} {
		own := copied("a", 2000)
		for _, hadConflict := range []bool{false, true} {
			want := bootstrap.Stop
			if hadConflict && test.want == undecided {
				want = bootstrap.Wait
			}
			startup := bootstrap.Startup{Peers: threePeers, Own: own[0], HadConflict: hadConflict}
			got, reason := startup.Step(t.Context(), network{"a:1": own, "b:1": test.b, "c:1": test.c}.ask)
			if got != want || !strings.Contains(reason.Error(), test.want) {
				t.Errorf("%s, after a conflict %v: got action %v (%v), want %v (%s)", name, hadConflict, got, reason, want, test.want)
			}
		}
	}
}
