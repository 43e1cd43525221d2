package importer

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// clusterTarget is the [keycopy.Target] of an import: a KataKV cluster, reached through the Go client.
type clusterTarget struct{ client *client.Client }

// ToCluster writes to a cluster.
func ToCluster(c *client.Client) keycopy.Target { return clusterTarget{c} }

func (c clusterTarget) Name() string      { return "the cluster" }
func (c clusterTarget) ExactExpiry() bool { return true }

// Run executes independent commands on the cluster in one pipeline, and returns a result for each.
func (c clusterTarget) Run(ctx context.Context, database int, commands [][]any) []remote.Result {
	var batch client.Batch
	replies := make([]*client.Result[client.Value], len(commands))
	for _, i := range inSlotOrder(commands) {
		replies[i] = batch.Do(commands[i]...)
	}
	// These commands are safe to repeat, so they need no request ids. An id for each key would exhaust the memory that
	// the cluster has for request ids. Errors are taken from the individual replies.
	_ = c.client.With(client.Database(database), client.WithoutRequestID()).Run(ctx, &batch)
	results := make([]remote.Result, len(commands))
	for i, reply := range replies {
		results[i].Value, results[i].Err = reply.Value()
	}
	return results
}

// inSlotOrder returns the indexes of commands, sorted by the slots of their keys and then by index. The client sends a
// long pipeline in parts. In this order a part goes to few shards, which gives them large log entries.
func inSlotOrder(commands [][]any) []int {
	order := make([]int, len(commands))
	for i, args := range commands {
		order[i] = int(slotOf(routingKey(args)))*len(commands) + i
	}
	slices.Sort(order)
	for i := range order {
		order[i] %= len(commands)
	}
	return order
}

// slotOf returns the slot of a key, which is a string or bytes.
func slotOf(key any) katakv.Slot {
	if name, ok := key.(string); ok {
		return slot.Of([]byte(name))
	}
	name, _ := key.([]byte)
	return slot.Of(name)
}

func (c clusterTarget) Do(ctx context.Context, database int, args []any) error {
	_, err := c.client.With(client.Database(database)).Do(ctx, args...)
	return err
}

func (c clusterTarget) Executor(database int) remote.Executor {
	return c.client.With(client.Database(database), client.WithoutRequestID()).Do
}

// Transact executes commands on the cluster as one transaction, without a rollback, as a Redis target does. That also
// works below [feature.Rollbacks]. If one of the commands failed, the error includes [remote.ErrPartial].
func (c clusterTarget) Transact(ctx context.Context, database int, commands [][]any) error {
	if len(commands) == 0 {
		return nil
	}
	args := []any{"KATA", "TRANSACTION", routingKey(commands[0]), 0}
	for _, command := range commands {
		args = append(append(args, len(command)), command...)
	}
	replies, err := c.client.With(client.Database(database)).Do(ctx, args...)
	for _, reply := range replies.Elems {
		if reply.Err() != nil {
			return errors.Join(remote.ErrPartial, reply.Err())
		}
	}
	return err
}

// routingKey returns the key of a command that writes one. A wrong guess only costs a redirect.
func routingKey(command []any) any {
	if name, _ := command[0].(string); name == "XGROUP" {
		return command[2]
	}
	return command[1]
}

func (c clusterTarget) TransactAll(ctx context.Context, database int, transactions [][][]any) []error {
	results := make([]error, len(transactions))
	for i, commands := range transactions {
		results[i] = c.Transact(ctx, database, commands)
	}
	return results
}

func (c clusterTarget) Keys(ctx context.Context, database int) iter.Seq2[string, error] {
	return c.client.With(client.Database(database)).Keys(ctx, "*")
}

func (c clusterTarget) Count(ctx context.Context, database int) (int64, error) {
	return c.client.With(client.Database(database)).Count(ctx)
}

// watchedCluster is a clusterTarget that implements [keycopy.Restartable], so that the import detects a restart of the
// cluster.
type watchedCluster struct {
	clusterTarget
	// nodes begins with the node that was last found running, so that a node that hangs delays only one check.
	nodes []*remote.Pool
}

// ToWatchedCluster is like [ToCluster]. It also compares all keys again after the nodes in the configuration have
// restarted, and stops the import if they belong to another cluster.
func ToWatchedCluster(c *client.Client, config *client.Config) keycopy.Target {
	w := &watchedCluster{clusterTarget: clusterTarget{c}}
	for _, addr := range config.Addresses {
		source := remote.Server{Addr: addr, TLS: config.TLS, User: config.User, Password: config.Password}
		w.nodes = append(w.nodes, remote.NewPool(source, 1))
	}
	return w
}

func (w *watchedCluster) Durable() bool { return true }

// Processes returns the run_id of the cluster's nodes by address, and reports whether the cluster has restarted: no
// node that answers still has its run_id from known, the previous result. The import then compares all keys again,
// since the nodes' disks may have been rolled back. One surviving process shows that the cluster as a whole did not
// restart.
func (w *watchedCluster) Processes(ctx context.Context, known map[string]string) (map[string]string, bool, error) {
	now, survivor := map[string]string{}, -1
	var failures []error
	for i, node := range w.nodes {
		addr := node.Addr
		id, err := w.process(ctx, node, known[addr])
		if remote.IsPermanent(err) {
			return nil, false, err
		}
		if remote.HasPrefix(err, "NOPERM") {
			return known, false, nil // INFO is optional for an import: skip the check
		}
		switch {
		case err != nil:
			failures = append(failures, err)
			continue
		case id == known[addr] && i == 0:
			return known, false, nil
		case id == known[addr]:
			survivor = i
		}
		now[addr] = id
	}
	if len(now) == 0 {
		return nil, false, errors.Join(failures...)
	}
	// Move a reachable node, preferably a survivor, to the front, so that the next call needs only one request.
	first := max(survivor, slices.IndexFunc(w.nodes, func(n *remote.Pool) bool { return now[n.Addr] != "" }))
	w.nodes[0], w.nodes[first] = w.nodes[first], w.nodes[0]
	return now, len(known) > 0 && survivor < 0, nil
}

// process returns the run_id of a node. If that differs from known, the node is new or has restarted. It is then
// checked to belong to the cluster that the keys were copied to, and the error is permanent if it does not.
func (w *watchedCluster) process(ctx context.Context, node *remote.Pool, known string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, remote.NodeTimeout)
	defer cancel()
	info, err := node.Section(ctx, "server")
	if err != nil || info["node_run_id"] == known {
		return known, err
	}
	if info, err = node.Section(ctx, "default"); err != nil {
		return "", err
	}
	if id := info[remote.ClusterIDField]; id != "" && id != w.client.Cluster().String() {
		return "", remote.Permanentf("%s now belongs to cluster %s, and the keys were copied to cluster %v: "+
			"start the import again with --restart", node.Addr, id, w.client.Cluster())
	}
	return info["node_run_id"], nil
}
