package lock

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
)

const (
	// renewalsPerTTL leaves a renewal over half of the TTL to succeed, which by default outlasts an election.
	renewalsPerTTL = 3
	// A holder gives up 1/marginShare of the TTL before the lock can expire, because clocks differ in speed.
	marginShare = 10
	// releaseTimeout ends the attempts to delete the key, which then expires.
	releaseTimeout = 5 * time.Second
)

var (
	// ErrLost is the cause of [Lock.Context] if the lock has expired or was deleted, or may have expired.
	ErrLost = errors.New("the lock was lost")
	// ErrReleased is the cause of [Lock.Context] after [Lock.Release].
	ErrReleased = errors.New("the lock was released")
)

// Lock is one acquisition of a lock. Its holder must release it.
type Lock struct {
	claim
	token katakv.Revision
	ctx   context.Context
	end   context.CancelCauseFunc
	// released is set by the first call of Release.
	released atomic.Bool
}

// claim is a key, and the value that shows who holds it.
type claim struct {
	c     client.Commands
	key   string
	name  string
	value []byte
	ttl   time.Duration
}

// write sets the key and its TTL if a condition holds.
func (c claim) write(ctx context.Context, condition client.Condition) (client.Change, error) {
	return c.c.With(client.ExpireIn(c.ttl)).SetIf(ctx, c.key, c.value, condition)
}

// withdraw deletes the key if it still has the claim's value. It also works after ctx has ended.
func (c claim) withdraw(ctx context.Context, timeout time.Duration) (deleted bool, _ error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	change, err := c.c.DeleteIf(ctx, c.key, client.IfValue(c.value))
	return change.Applied, err
}

// newLock begins to renew a claim, whose last write was sent at a time.
func newLock(ctx context.Context, c claim, token katakv.Revision, written time.Time) *Lock {
	l := &Lock{claim: c, token: token}
	l.ctx, l.end = context.WithCancelCause(context.WithoutCancel(ctx))
	go l.renew(written)
	return l
}

// renew keeps the lock until it is released or lost. The TTL counts from when a write was sent, not answered.
func (l *Lock) renew(written time.Time) {
	validFor := l.ttl - l.ttl/marginShare
	expiry := time.AfterFunc(time.Until(written.Add(validFor)), func() { l.end(ErrLost) })
	defer expiry.Stop()
	for due := written.Add(l.ttl / renewalsPerTTL); ; {
		select {
		case <-time.After(time.Until(due)):
		case <-l.ctx.Done():
			return
		}
		sent := time.Now()
		change, err := l.write(l.ctx, client.IfValue(l.value))
		switch {
		case errors.Is(err, client.ErrClosed), err == nil && !change.Applied:
			l.end(ErrLost)
		case err != nil:
			due = time.Now().Add(l.ttl / marginShare)
		default:
			expiry.Reset(time.Until(sent.Add(validFor)))
			due = sent.Add(l.ttl / renewalsPerTTL)
		}
	}
}

// Token returns the fencing token: the revision at which the lock was acquired. Each later holder of the same key has a
// higher one, within one cluster. Renewals do not change it.
func (l *Lock) Token() katakv.Revision { return l.token }

// Context returns a context that ends with the cause [ErrLost] or [ErrReleased]. It has the values of the context of
// [Acquire], but does not end with that. If the holder is cut off, it ends shortly before the lock expires. If somebody
// deletes the key, it ends at the next renewal.
func (l *Lock) Context() context.Context { return l.ctx }

// Guard makes the transaction of a batch commit only while this acquisition holds the lock. Otherwise
// [client.Commands.Transact] returns an error that matches [client.ErrConditionFailed]. The transaction must be in the
// lock's database.
func (l *Lock) Guard(b *client.Batch) { b.Require(l.key, client.IfValue(l.value)) }

// Release ends the renewals and frees the lock, even if ctx has ended. It returns [ErrLost] if the lock was no longer
// held. After any other error, the lock expires by itself. Further calls return nil.
func (l *Lock) Release(ctx context.Context) error {
	wasReleased := l.released.Swap(true)
	if wasReleased {
		return nil
	}
	l.end(ErrReleased)
	deleted, err := l.withdraw(ctx, releaseTimeout)
	if err == nil && !deleted {
		return ErrLost
	}
	return err
}
