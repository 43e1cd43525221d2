package transport

import (
	"testing"

	"github.com/katakv/katakv/internal/raft/wire"
)

// TestLastingFailureIsLoggedOnce lets a node find another one at a peer's address, for long.
func TestLastingFailureIsLoggedOnce(t *testing.T) {
	where := &addresses{}
	other := startNode(t, 3, where, nil)
	where.set(2, other.address)
	var attempts chan struct{}
	a := startNode(t, 1, where, func(cfg *Config) { attempts = countDials(cfg) })
	a.Send(2, &wire.MapRequest{})
	a.Send(2, &wire.RaftBatch{})
	for range 4 * warnAfterFailures {
		<-attempts
	}
	if n := a.log.count("no connection to node"); n != 1 {
		t.Errorf("got %d log lines, want 1: %q", n, a.log)
	}
}

func TestRestartingMemberIsLoggedAsSuch(t *testing.T) {
	where := &addresses{}
	startNode(t, 2, where, func(cfg *Config) { cfg.Identity, cfg.Restarting = Identity{}, true })
	var attempts chan struct{}
	a := startNode(t, 1, where, func(cfg *Config) { attempts = countDials(cfg) })
	a.Send(2, &wire.MapRequest{})
	for range 2 * warnAfterFailures {
		<-attempts
	}
	if a.log.count("is restarting") != 1 || a.log.count("cluster") != 0 {
		t.Errorf("got %q, want one line about a restart, and none about a missing cluster", a.log)
	}
}
