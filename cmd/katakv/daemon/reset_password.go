package daemon

import (
	"context"
	"log/slog"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node"
)

// resetInterval is the time between two attempts to set the new password.
const resetInterval = 200 * time.Millisecond

// resettingNode is the node through which the password is reset.
type resettingNode struct {
	*node.Node
	logger *slog.Logger
}

// AwaitEpoch only logs a missing confirmation: retrying a committed reset would overwrite later password changes.
func (n resettingNode) AwaitEpoch(ctx context.Context, epoch katakv.Epoch) error {
	if err := n.Changes.AwaitEpoch(ctx, epoch); err != nil {
		n.logger.Warn("some nodes may still require the old password", "error", err)
	}
	return nil
}

// resetPassword implements --reset-password-file, with which an operator recovers from a lost password: it gives the
// default user the new password and all permissions. It retries until the cluster accepts the change or ctx ends, and
// logs an error only if it differs from the previous one.
func resetPassword(ctx context.Context, n *node.Node, password string, logger *slog.Logger) {
	lastError, entry := "", auth.New(logger)
	for ctx.Err() == nil {
		// With resettingNode, a committed reset succeeds even if other nodes do not confirm it, and is not repeated.
		err := entry.Change(ctx, resettingNode{n, logger},
			auth.SetUser(katakv.DefaultUser, access.FullAccessRules(password)), "by", "--reset-password-file")
		if err == nil {
			logger.Warn("reset the default user's password and permissions: " +
				"remove --reset-password-file before the next start")
			return
		}
		if m := n.Topology().Map; m != nil && err.Error() != lastError {
			lastError = err.Error()
			logger.Info("the default user's password cannot be reset yet", "error", err)
		}
		clock.SleepUnless(ctx.Done(), resetInterval)
	}
}
