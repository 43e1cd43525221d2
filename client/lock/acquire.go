package lock

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/backoff"
)

const (
	// DefaultTTL is how long others wait for a holder that has crashed. It lets a live one ride out a failover.
	DefaultTTL = 10 * time.Second
	// MinTTL is the shortest TTL. A shorter one would expire during an ordinary pause of the process or the disk.
	MinTTL = 100 * time.Millisecond
	// maxNameBytes keeps the value well below the limit of conditions.
	maxNameBytes = 4 << 10
	// withdrawTimeout limits the attempt to undo an acquisition whose outcome is unknown.
	withdrawTimeout = 250 * time.Millisecond
)

// ErrHeld is the error of [TryAcquire] if somebody holds the lock.
var ErrHeld = errors.New("the lock is held")

// retryDelays apply while a waiter's watch does not show a holder, although its attempts fail.
var retryDelays = backoff.Exponential{First: 10 * time.Millisecond, Max: time.Second}

// racePauses limit the random pause of a waiter that has lost the race for a free lock.
var racePauses = backoff.Exponential{First: 4 * time.Millisecond, Max: 500 * time.Millisecond}

// Store is a [*client.Client], or its [client.Commands] with options such as the database.
type Store interface {
	With(options ...client.Option) client.Commands
}

// Options configure an acquisition. The zero value works.
type Options struct {
	// TTL is how long the lock outlives its last renewal. Zero means [DefaultTTL].
	TTL time.Duration
	// Name tells others who holds the lock, such as the address of a leader: see [Holder].
	Name string
}

// TryAcquire takes a lock if it is free, and otherwise returns [ErrHeld].
func TryAcquire(ctx context.Context, c Store, key string, options Options) (*Lock, error) {
	own, err := newClaim(ctx, c, key, options)
	if err != nil {
		return nil, fmt.Errorf("lock %q: %w", key, err)
	}
	return own.try(ctx)
}

// newClaim returns a claim without a holder's id. It fails if a holder could not renew or release the lock, as without
// permission or during an upgrade.
func newClaim(ctx context.Context, c Store, key string, options Options) (claim, error) {
	// A request id of the caller would stand for all of the lock's writes.
	own := claim{c: c.With(client.RequestID("")), key: key, ttl: cmp.Or(options.TTL, DefaultTTL), name: options.Name}
	switch {
	case own.ttl < MinTTL:
		return own, fmt.Errorf("a TTL of %v is too short: choose at least %v", own.ttl, MinTTL)
	case len(own.name) > maxNameBytes:
		return own, fmt.Errorf("the name is over the limit of %d bytes: shorten it", maxNameBytes)
	}
	_, err := own.c.With(client.WithoutRequestID()).DeleteIf(ctx, key, client.IfValue([]byte(rand.Text())))
	isRefused := errors.Is(err, client.ErrNotApplied) && !mayRetry(ctx, err)
	if isRefused {
		return own, err
	}
	return own, nil
}

// try makes one attempt, under a new id.
func (c claim) try(ctx context.Context) (*Lock, error) {
	c.value = Holder{ID: rand.Text(), Name: c.name}.value()
	written := time.Now()
	change, err := c.write(ctx, client.IfAbsent())
	token, isTaken := change.Revision, change.Applied
	// After a slow answer, as during a failover, little or nothing of the TTL may be left.
	if err == nil && isTaken && time.Since(written) > c.ttl/renewalsPerTTL {
		written = time.Now()
		change, err = c.write(ctx, client.IfValue(c.value))
	}
	switch {
	case err == nil && change.Applied:
		return newLock(ctx, c, token, written), nil
	case err == nil:
		return nil, ErrHeld
	case isTaken || errors.Is(err, client.ErrUnknown):
		_, _ = c.withdraw(ctx, withdrawTimeout) // otherwise the key expires
	}
	return nil, fmt.Errorf("lock %q: %w", c.key, err)
}

// Acquire waits until it holds a lock. It outlasts failures of the cluster, and returns an error only if ctx ends, the
// client is closed, or no retry can help. ctx does not limit how long the lock is held.
func Acquire(ctx context.Context, c Store, key string, options Options) (*Lock, error) {
	own, err := newClaim(ctx, c, key, options)
	if err != nil {
		return nil, fmt.Errorf("lock %q: %w", key, err)
	}
	l, err := own.try(ctx)
	if !mayRetry(ctx, err) {
		return l, err
	}
	watchCtx, stopWatch := context.WithCancel(ctx)
	defer stopWatch()
	sightings := watchInBackground(watchCtx, c, key)
	// A watch may skip a holder who comes and goes quickly. So a failed attempt is repeated after a delay, unless the
	// watch shows the holder meanwhile: it then also shows the release.
	var retry <-chan time.Time
	random := mathrand.New(mathrand.NewPCG(uint64(time.Now().UnixNano()), 0))
	for failures, lostRaces := 0, 0; ; failures++ {
		select {
		case s := <-sightings:
			if s.err != nil {
				return nil, fmt.Errorf("lock %q: %w", key, s.err)
			}
			retry, failures = nil, 0
			if s.isHeld {
				continue
			}
		case <-retry:
		case <-ctx.Done():
			return nil, fmt.Errorf("lock %q: %w", key, ctx.Err())
		}
		l, err = own.try(ctx)
		if !mayRetry(ctx, err) {
			return l, err
		}
		// Otherwise all waiters would get each handover's events, and write after each release.
		select {
		case <-time.After(time.Duration(random.Int64N(int64(racePauses.Delay(lostRaces))))):
		case <-ctx.Done():
		}
		lostRaces++
		retry = time.After(retryDelays.Delay(failures))
	}
}

// mayRetry reports whether a later attempt may get the lock.
func mayRetry(ctx context.Context, err error) bool {
	failure, isFailure := errors.AsType[*client.Error](err)
	hasTimedOut := isFailure && failure.Ended != nil && !errors.Is(err, client.ErrClosed)
	return errors.Is(err, ErrHeld) || hasTimedOut && ctx.Err() == nil
}

// sighting is what a watch has found out about a lock.
type sighting struct {
	isHeld bool
	err    error
}

// watchInBackground reports the state of a lock whenever its key changes, until ctx ends.
func watchInBackground(ctx context.Context, c Store, key string) <-chan sighting {
	sightings := make(chan sighting)
	go func() {
		for holder, err := range Observe(ctx, c, key) {
			select {
			case sightings <- sighting{holder.IsHeld(), err}:
			case <-ctx.Done():
				return
			}
		}
	}()
	return sightings
}
