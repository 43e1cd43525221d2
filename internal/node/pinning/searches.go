package pinning

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// HoldTransactions makes all shards refuse new cross-shard transactions, and waits for the open ones. It returns the ID
// of the hold, and the applied indexes of the shards that have answered. Each shard then awaits one
// [internode.LeaveHold] for the caller. failures is the number of holds that were too short for the caller.
func (s *Service) HoldTransactions(ctx context.Context, failures int) (uint64, []internode.Pinned, *katakv.Error) {
	snapshot, err := s.await(ctx, Scope{searchHold: holdAfter(failures)})
	if err != nil {
		return 0, nil, err
	}
	defer snapshot.Release()
	return snapshot.attempt.id, snapshot.attempt.pins, nil
}

// holdForSearches begins a hold for all users of a snapshot, and returns when it has ended. It ignores errors, because
// a search checks each shard's view itself.
func (s *Service) holdForSearches(snapshot *Snapshot, searches int) {
	a, began := s.newAttempt(), clock.Monotonic()
	a.hold, a.searches = snapshot.scope.searchHold, uint32(searches)
	_, _ = a.pin(snapshot.scope)
	snapshot.attempt = a
	close(snapshot.taken)
	a.ask(internode.AwaitHold)
	s.restAfter(began, len(a.topology.Map.Nodes))
}

// holdAfter returns the time limit of a hold, which doubles with each earlier one that has failed.
func holdAfter(failures int) time.Duration {
	return min(firstHold<<min(failures, maxAttempts), internode.MaxPinHold)
}
