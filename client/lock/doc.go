// Package lock provides distributed locks and leader elections.
//
//	l, err := lock.Acquire(ctx, c, "locks/report", lock.Options{})
//	if err != nil {
//		return err
//	}
//	defer l.Release(ctx)
//	return buildReport(l.Context(), l.Token())
//
// A lock is one key with a TTL, whose value is unique to its holder. The holder renews it in the background, so it
// expires only if that process ends or is cut off. Waiters watch the key. They get the lock in no particular order: a
// fair queue would need a key and renewals for each waiter.
//
// An election is a lock whose holder is the leader: each candidate calls [Acquire] with its name, and others call
// [Observe] or [CurrentHolder].
//
// # Fencing
//
// A process can be paused at any instruction, and go on after its lock has expired. So no check of its own makes a
// write safe, and whatever the lock protects must do the check:
//
//   - For keys in this cluster, add [Lock.Guard] to a transaction.
//   - For another system, send [Lock.Token] along, and have it reject a token below the highest that it has seen.
//
// The guard compares the holder's value, not the revision, which each renewal changes.
//
// # Concurrency
//
// A [Lock] may be used from any goroutine. It has one of its own until it is released or lost. Locks are not reentrant.
package lock
