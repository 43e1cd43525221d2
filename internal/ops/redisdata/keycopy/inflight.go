package keycopy

import (
	"context"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// drainingTarget is a [Target] whose calls in flight survive a cancellation. Closing the connection would not stop a
// write that the server has received: it could take effect after the run has ended, and overwrite what the user or the
// next run has written since.
type drainingTarget struct{ target Target }

// writer returns the target for writes.
func (r *run) writer() drainingTarget { return drainingTarget{r.config.Target} }

// draining returns a context for one write to the target, which ends only [lateWrite] after ctx. So a canceled run
// waits for its writes in flight, which could otherwise take effect after it has ended and overwrite newer data. If ctx
// has ended already, it is returned as it is, and no new write begins.
func draining(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Err() != nil {
		return ctx, func() {}
	}
	call, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		_ = clock.Sleep(call, lateWrite)
		cancel()
	})
	return call, func() {
		stop()
		cancel()
	}
}

func (d drainingTarget) Run(ctx context.Context, database int, commands [][]any) []remote.Result {
	ctx, done := draining(ctx)
	defer done()
	return d.target.Run(ctx, database, commands)
}

func (d drainingTarget) Do(ctx context.Context, database int, args []any) error {
	ctx, done := draining(ctx)
	defer done()
	return d.target.Do(ctx, database, args)
}

func (d drainingTarget) Transact(ctx context.Context, database int, commands [][]any) error {
	ctx, done := draining(ctx)
	defer done()
	return d.target.Transact(ctx, database, commands)
}

func (d drainingTarget) TransactAll(ctx context.Context, database int, transactions [][][]any) []error {
	ctx, done := draining(ctx)
	defer done()
	return d.target.TransactAll(ctx, database, transactions)
}
