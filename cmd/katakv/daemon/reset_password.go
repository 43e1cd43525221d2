package daemon

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/store/datadir"
)

// resetInterval is the time between two attempts to set the new password.
const resetInterval = 200 * time.Millisecond

// passwordFiles are the settings by which a running node changes the default user's password.
type passwordFiles struct {
	reset string         // the password in reset-password-file; empty: none
	watch *passwordWatch // nil: none
	// joining is nil unless the node is empty, and has a password for the cluster that it joins.
	joining *clusterPassword
}

// readPasswordFiles runs before the node starts, so that an unreadable file fails the start.
func readPasswordFiles(cfg *Config, logger *slog.Logger) (files passwordFiles, err error) {
	files.reset, err = tlsconfig.ReadNewPassword("reset-password-file", cfg.ResetPasswordFile)
	if err != nil {
		return files, err
	}
	id, _, _ := datadir.Peek(cfg.Data) // the node reports an error when it opens the directory
	if !id.Active() {                  // a member applies it in startNode
		files.joining = newClusterPassword(cfg, logger)
	}
	files.watch, err = newPasswordWatch(cfg, logger)
	return files, err
}

// start runs the tasks that keep the cluster's credentials, until ctx ends.
func (f passwordFiles) start(ctx context.Context, tasks *sync.WaitGroup, n *node.Node, logger *slog.Logger) {
	tasks.Go(func() { f.apply(ctx, n, logger) })
	tasks.Go(func() { ensureClusterKey(ctx, n) })
}

// apply returns when nothing is left to do, or ctx ends.
func (f passwordFiles) apply(ctx context.Context, n *node.Node, logger *slog.Logger) {
	if f.joining != nil {
		f.joining.applyAfterJoining(ctx, n)
	}
	if f.reset != "" {
		resetPassword(ctx, n, f.reset, logger)
	}
	if f.watch != nil {
		f.watch.run(ctx, clusterDefaultUser{resettingNode{n, logger}, auth.New(logger)})
	}
}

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
