package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

const (
	// LivenessLimit is how long it may take after all faults have ended until every shard has accepted a write through
	// every node, on a machine that runs all nodes and the clients.
	LivenessLimit = 30 * time.Second

	// convergeLimit is how long the replicas may take to become equal after the last write.
	convergeLimit = 30 * time.Second

	// pollPause is the time between two comparisons of all replicas.
	pollPause = 100 * time.Millisecond
)

// heal ends all injected faults, so that the cluster's recovery can be checked. It repairs the network and the disks,
// resumes paused nodes, and restarts stopped ones unless they are lost for good. An error means that the test harness
// failed.
func (st *environment) heal() error {
	var errs []error
	if st.network != nil {
		errs = append(errs, st.network.Heal())
	}
	for _, mount := range st.mounts {
		mount.Clear()
	}
	for i, disk := range st.disks {
		var noPower bool
		st.change(i+1, func(c *condition) { noPower = c.noPower })
		// A disk without power cannot be changed. start remounts it below.
		if !noPower {
			errs = append(errs, disk.Free())
		}
	}
	for _, n := range st.cluster.Nodes {
		if n.Running() {
			errs = append(errs, ignoreIfExited(n, n.Resume()))
		}
		errs = append(errs, st.restartAfterFullDisk(n), st.start(n))
	}
	st.faults.endAll()
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("heal the cluster: %w", err)
	}
	return nil
}

// awaitWrites is the liveness check after all faults have ended. It waits until every shard has accepted a write
// through every node that can run, and returns how long that took. Exceeding limit is a violation. Nodes are tried in
// parallel, so that a failed node does not use up the time of the others.
func (st *environment) awaitWrites(ctx context.Context, shards []shardSlots, limit time.Duration) time.Duration {
	began := clock.Monotonic()
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := inParallel(st.cluster.Nodes, func(n *localcluster.Node) error {
		if st.lost(n.ID) {
			return nil
		}
		err := st.writeToShards(limited, n, shards)
		if err != nil && ctx.Err() == nil {
			st.faults.logf("VIOLATION: %v", err)
			st.tally.violate("%v after all faults ended, %v", limit, err)
		}
		return err
	})
	took := clock.Monotonic() - began
	if err == nil {
		st.faults.logf("every shard accepts writes through every node, %.1f s after healing", took.Seconds())
	}
	return took
}

// writeToShards checks that a node has recovered after the faults: it writes one key of each shard through that node,
// and retries until ctx ends.
func (st *environment) writeToShards(ctx context.Context, n *localcluster.Node, shards []shardSlots) error {
	d := &plainConnection{
		addrs: []string{n.Plain}, options: client.Options{Timeout: 2 * time.Second},
		// A separate tally keeps these probes' errors out of the run's results.
		tally: newTally(),
	}
	defer d.close()
	for _, s := range shards {
		key := s.slots.Key(fmt.Sprintf("life:%v:%d", s.id, n.ID))
		if err := st.writeUntilAcked(ctx, n, d, key); err != nil {
			return fmt.Errorf("shard %v takes no write through node %d (running: %v): %w", s.id, n.ID, n.Running(), err)
		}
	}
	st.change(n.ID, func(c *condition) { c.diskFilled = false }) // it has recovered, so nothing explains a later exit
	return nil
}

// writeUntilAcked probes a node's recovery after the faults: it retries a SET of key until it succeeds or ctx ends.
func (st *environment) writeUntilAcked(
	ctx context.Context, n *localcluster.Node, d *plainConnection, key string,
) error {
	for {
		// A node whose disk was full may log its shutdown only after heal has checked for that.
		if err := st.restartAfterFullDisk(n); err != nil {
			return err
		}
		c := &call{op: operation(check.Set, []string{key}, "1")}
		if d.exchange(ctx, []*call{c}) && c.err == nil {
			return nil
		}
		if err := clock.Sleep(ctx, retryPause); err != nil {
			return cmp.Or(c.err, err)
		}
	}
}

// longLocks lists, as text for messages, the shards in which a cross-shard transaction has held key locks for a long
// time, or returns "" if there are none. The cluster's status sets LockedSince only for such shards.
func (st *environment) longLocks(ctx context.Context) (string, error) {
	v, err := st.view(ctx, 0)
	if err != nil {
		return "", err
	}
	var locks []string
	for _, s := range v.Shards {
		if !s.LockedSince.IsZero() {
			locks = append(locks, fmt.Sprintf("%v for %.0f s", s.ID, clock.Wall().Sub(s.LockedSince).Seconds()))
		}
	}
	return strings.Join(locks, ", "), nil
}

// awaitUnlocked checks that the cluster finishes the cross-shard transactions that faults have interrupted. It polls
// until no shard reports long-held key locks. Exceeding LivenessLimit is a violation, unless the run was canceled.
func (st *environment) awaitUnlocked(ctx context.Context) {
	limit, cancel := context.WithTimeout(ctx, LivenessLimit)
	defer cancel()
	for {
		locks, err := st.longLocks(limit)
		if err == nil && locks == "" {
			return
		}
		if clock.Sleep(limit, pollPause) != nil {
			if ctx.Err() == nil {
				st.tally.violate("%v after all faults ended, transactions still lock keys of %s (%v)",
					LivenessLimit, locks, err)
			}
			return
		}
	}
}

// position is an applied index of a shard.
type position struct{ shard, applied uint64 }

// awaitEqual checks that replicas converge after a chaos run. It polls until all replicas of each shard have the same
// applied index and checksum. Different checksums at one index are a violation, and so is exceeding convergeLimit.
func (st *environment) awaitEqual(ctx context.Context) {
	// Kept across polls, so that replicas that reach an index at different times are compared too.
	seen := map[position]string{}
	began := clock.Monotonic()
	limit, cancel := context.WithTimeout(ctx, convergeLimit)
	defer cancel()
	for {
		behind, err := st.compare(limit, seen)
		var differ *differError
		if errors.As(err, &differ) {
			st.tally.violate("%v", differ)
			return
		}
		if err == nil && len(behind) == 0 {
			st.faults.logf("all replicas are equal, %.1f s after the last write", (clock.Monotonic() - began).Seconds())
			return
		}
		if clock.Sleep(limit, pollPause) != nil {
			if ctx.Err() == nil {
				st.tally.violate("%v after the last write, replicas are not equal (%v): %s",
					convergeLimit, err, strings.Join(behind, ", "))
			}
			return
		}
	}
}

// differError reports that two replicas differ.
type differError struct{ text string }

func (e *differError) Error() string { return e.text }

// compare fetches the checksums of all running replicas, and adds them to seen, which has those of earlier calls. It
// returns a [*differError] if two checksums of a shard differ at the same applied index. Otherwise it returns the
// shards whose replicas are still at different indexes, and so cannot be compared yet.
func (st *environment) compare(ctx context.Context, seen map[position]string) (behind []string, err error) {
	indexes := map[uint64]map[uint64]bool{} // applied indexes by shard
	for _, n := range st.running() {
		var answer struct {
			Checksums []adminapi.Checksum `json:"checksums"`
		}
		if err := adminapi.Fetch(ctx, n.HTTP, "/v1/checksums", &answer); err != nil {
			return nil, err
		}
		for _, row := range answer.Checksums {
			at := position{uint64(row.Shard), uint64(row.Applied)}
			if sum, ok := seen[at]; ok && sum != row.Checksum {
				return nil, &differError{fmt.Sprintf(
					"shard %v at applied index %v: checksum %s at node %d, %s elsewhere",
					row.Shard, row.Applied, row.Checksum, n.ID, sum)}
			}
			seen[at] = row.Checksum
			if indexes[at.shard] == nil {
				indexes[at.shard] = map[uint64]bool{}
			}
			indexes[at.shard][at.applied] = true
		}
	}
	return behindShards(indexes), nil
}

// behindShards returns the names of the shards whose replicas are at different indexes.
func behindShards(indexes map[uint64]map[uint64]bool) []string {
	var behind []string
	for shard, applied := range indexes {
		if len(applied) > 1 {
			behind = append(behind, fmt.Sprintf("shard s%d", shard))
		}
	}
	return behind
}
