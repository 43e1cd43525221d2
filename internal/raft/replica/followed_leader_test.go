package replica

import (
	"testing"

	"github.com/katakv/katakv"
)

// The core may call Campaign just after a victory. A pre-vote request would free its receiver from the lease grant.
func TestLeaderAsksForNoPreVote(t *testing.T) {
	a := newAlone(t)
	a.Election.target.Voters = []katakv.ReplicaID{1, 2}
	if a.Election.Campaign(); len(a.raft.outbox) > 0 {
		t.Errorf("the leader sends %v", a.raft.outbox)
	}
}
