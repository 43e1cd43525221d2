package importer

import (
	"context"
	"fmt"
	"iter"
)

// Target is where keys are written. Its methods are called concurrently.
type Target interface {
	// run executes commands, each on a key of a database, in any order. They may be sent again, and must allow that. If
	// the error of a result matches [client.ErrUnknown], the command may take effect for some time.
	run(ctx context.Context, database int, commands [][]any) []result
	// do executes one command exactly once, unless it returns an error.
	do(ctx context.Context, database int, args []any) error
	// transact executes commands on keys of one slot together, once and in their order. The error is errPartly if some
	// have taken effect and others cannot.
	transact(ctx context.Context, database int, commands [][]any) error
	// transactAll does the same for several transactions, in any order, and returns an error or nil for each.
	transactAll(ctx context.Context, database int, transactions [][][]any) []error
	// keys lists the keys of a database.
	keys(ctx context.Context, database int) iter.Seq2[string, error]
	// count returns how many keys a database has.
	count(ctx context.Context, database int) (int64, error)
	// exactExpiry reports whether there is PEXPIRETIME.
	exactExpiry() bool
	// name is how messages call the target.
	name() string
}

// restartable is a [Target] that can lose acknowledged writes while its processes are down: a Redis without
// persistence, or a cluster whose disks are rolled back.
type restartable interface {
	// processes returns the run_id of the target's processes by address. known is the previous result, and restarted
	// is set if none of those processes was found.
	processes(ctx context.Context, known map[string]string) (now map[string]string, restarted bool, err error)
	// Durable reports whether a restart has most likely lost nothing, so that comparing all keys is enough.
	Durable() bool
}

// checkTarget schedules passes over all keys if the target has restarted since the last call. The caller holds
// r.settling, so that a saved state has the new processes only together with these passes.
func (r *run) checkTarget(ctx context.Context) error {
	target, ok := r.config.Target.(restartable)
	if !ok {
		return nil
	}
	now, restarted, err := target.processes(ctx, r.targets)
	if err != nil {
		return fmt.Errorf("ask %s for INFO: %w", r.config.Target.name(), err)
	}
	r.targets = now
	if !restarted {
		return nil
	}
	if target.Durable() {
		r.config.OnNote("the cluster's nodes have restarted: every key is compared again")
		r.addJobs(r.compareJobs())
	} else {
		r.beginAnew("the Redis has restarted")
	}
	return nil
}
