package keycopy

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// lateWrite is how long a write of unknown outcome may still take effect. A node that has not noticed the end of the
// connection, as behind a proxy, may propose it until shortly before the request timeout.
const lateWrite = katakv.DefaultRequestTimeout + time.Second

var (
	retryBackoff = backoff.Exponential{First: 50 * time.Millisecond, Max: 2 * time.Second}
	// reconnectBackoff starts lower, because the master's replication backlog is overwritten meanwhile.
	reconnectBackoff = backoff.Exponential{First: 10 * time.Millisecond, Max: retryBackoff.Max}
)

// retry calls do until it succeeds, with exponential backoff. It gives up on a permanent error, on denied access, when
// ctx ends, or when nothing in the whole run has succeeded for GiveUpAfter.
func (r *run) retry(ctx context.Context, do func() error) error {
	for pause := retryBackoff.First; ; pause = retryBackoff.Next(pause) {
		err := do()
		if err == nil {
			r.succeeded()
			return nil
		}
		// A write of unknown outcome may still take effect. Wait that out, or it could overwrite the newer value that
		// the retry writes.
		if errors.Is(err, client.ErrUnknown) {
			pause = max(pause, lateWrite)
		}
		if err := r.awaitRetry(ctx, err, pause); err != nil {
			return err
		}
	}
}

// awaitRetry records a failure, if there is one, and pauses. It returns an error if the run must end instead.
func (r *run) awaitRetry(ctx context.Context, failure error, pause time.Duration) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if failure != nil {
		if err := r.failed(failure); err != nil {
			return err
		}
	}
	return clock.Sleep(ctx, pause)
}

// succeeded records that both sides work.
func (r *run) succeeded() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.lastSuccess = clock.Wall()
	r.mu.progress.Trouble = ""
}

// failed records a failure for the progress report, and returns nil if the caller should retry. It returns an error if
// the failure is permanent, access is denied, or nothing in the run has succeeded for GiveUpAfter.
func (r *run) failed(err error) error {
	if remote.IsPermanent(err) || remote.IsDenied(err) {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.progress.Trouble = err.Error()
	if clock.Wall().Sub(r.mu.lastSuccess) > r.config.GiveUpAfter {
		return fmt.Errorf("no progress for %v: %w", r.config.GiveUpAfter, err)
	}
	return nil
}
