package keycopy

import (
	"context"
	"fmt"
	"iter"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// Target is where keys are written. Its methods are called concurrently.
type Target interface {
	// Run executes commands, each on a key of a database, in any order. They may be sent again, and must allow that. If
	// the error of a result matches [client.ErrUnknown], the command may take effect for some time.
	Run(ctx context.Context, database int, commands [][]any) []remote.Result
	// Do executes one command exactly once, unless it returns an error.
	Do(ctx context.Context, database int, args []any) error
	// Transact executes commands on keys of one slot together, once and in their order. The error is
	// [remote.ErrPartial] if some have taken effect and others cannot.
	Transact(ctx context.Context, database int, commands [][]any) error
	// TransactAll does the same for several transactions, in any order, and returns an error or nil for each.
	TransactAll(ctx context.Context, database int, transactions [][][]any) []error
	// Keys lists the keys of a database.
	Keys(ctx context.Context, database int) iter.Seq2[string, error]
	// Count returns how many keys a database has.
	Count(ctx context.Context, database int) (int64, error)
	// ExactExpiry reports whether the target has PEXPIRETIME, as Redis does since 7.0.
	ExactExpiry() bool
	// Name is how messages call the target.
	Name() string
}

// Restartable is a [Target] that can lose acknowledged writes while its processes are down: a Redis without
// persistence, or a cluster whose disks are rolled back.
type Restartable interface {
	// Processes returns the run_id of the target's processes by address. known is the previous result, and restarted
	// is set if none of those processes was found.
	Processes(ctx context.Context, known map[string]string) (now map[string]string, restarted bool, err error)
	// Durable reports whether a restart has most likely lost nothing, so that comparing all keys is enough.
	Durable() bool
}

// Searchable is a [Target] that gets the source's search indexes.
type Searchable interface {
	// Executor executes commands without keys in a database.
	Executor(database int) remote.Executor
}

// checkTarget detects a restart of the target since the last call, which may have lost keys. It then schedules a
// comparison of all keys for a durable target, and a full copy for any other. Once the run has started, the caller
// holds r.settling, so that a saved state has the new run_ids only together with these jobs.
func (r *run) checkTarget(ctx context.Context) error {
	target, ok := r.config.Target.(Restartable)
	if !ok {
		return nil
	}
	now, restarted, err := target.Processes(ctx, r.targets)
	if err != nil {
		return fmt.Errorf("ask %s for INFO: %w", r.config.Target.Name(), err)
	}
	r.targets = now
	if !restarted {
		return nil
	}
	if target.Durable() {
		r.config.OnNote("the cluster's nodes have restarted: every key is compared again")
		r.addJobs(r.compareJobs())
	} else {
		r.recopyAll("the Redis has restarted")
	}
	return nil
}
