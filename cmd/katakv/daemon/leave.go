package daemon

import (
	"context"
	"log/slog"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/katakv/katakv/cmd/katakv/kubernetes"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/clientaffinity"
	"github.com/katakv/katakv/internal/ops/affinity"
)

// switchTime is how long clients get to react to +switch-master before the old master executes commands again.
const switchTime = 200 * time.Millisecond

// kubernetesTimeout bounds a query, which delays the shutdown if a firewall drops it. A failed query is repeated.
const kubernetesTimeout = 3 * time.Second

// leave is the first step of a graceful shutdown. The node keeps serving, but fails its readiness check and gives up
// its leaderships and the role of Sentinel master, so that clients of all kinds move to other nodes. leave returns once
// the shutdown delay and the wait for a quorum are over, or when the node fails.
func leave(n *node.Node, plain *server.Server, cfg *Config, logger *slog.Logger) error {
	if cfg.ShutdownQuorumWait > 0 && kubernetes.RunsInPod() {
		// The wait can last a day, and a kubelet or container runtime that restarts meanwhile may repeat its SIGTERM.
		// The rest of the shutdown needs no signal to end either: it has stopTimeout.
		signal.Ignore(syscall.SIGTERM)
		logger.Info("further SIGTERM signals are ignored in a pod: SIGINT aborts the shutdown")
	}
	if err := n.Steering.AwaitFreshNames(cfg.ShutdownQuorumWait, n.Failed()); err != nil {
		return err
	}
	if n.Steering.ServesSentinelClients() {
		// Some clients react to +switch-master by closing their connections and repeating what had no reply. No write
		// may be running then.
		resume := plain.Suspend()
		n.Steering.Leave()
		time.Sleep(switchTime)
		resume()
	} else {
		n.Steering.Leave()
	}
	options := clientaffinity.ShutdownOptions{
		Delay: cfg.ShutdownDelay, QuorumWait: cfg.ShutdownQuorumWait, Failed: n.Failed(),
	}
	if cfg.StatefulSet != "" {
		options.Intent = intentOf(kubernetes.InPod(cfg.StatefulSet), logger)
	}
	return n.Steering.AwaitShutdown(options)
}

// intentOf returns a function that queries the Kubernetes API whether the StatefulSet's pods will be replaced (a
// restart) or removed (a teardown). In a restart, nodes stop one at a time to keep their quorums; in a teardown, they
// need not wait. The function is called repeatedly, so it logs each message only once.
func intentOf(set kubernetes.StatefulSet, logger *slog.Logger) func() affinity.Intent {
	var failure, restart sync.Once
	return func() affinity.Intent {
		ctx, cancel := context.WithTimeout(context.Background(), kubernetesTimeout)
		defer cancel()
		switch wanted, err := set.WantsPods(ctx); {
		case err != nil:
			failure.Do(func() {
				logger.Warn("cannot ask Kubernetes whether the cluster is being removed: "+
					"if this pod outlasts an uninstall, delete it with --grace-period=1", "error", err)
			})
			return affinity.IntentUnknown
		case wanted:
			restart.Do(func() { logger.Info("all running pods are deleted, but will be replaced: they take turns") })
			return affinity.IntentRestart
		default:
			return affinity.IntentTeardown
		}
	}
}
