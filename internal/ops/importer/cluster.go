package importer

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/katakv/katakv/client"
)

// cluster is a [Target].
type cluster struct{ client *client.Client }

// ToCluster writes to a cluster.
func ToCluster(c *client.Client) Target { return cluster{c} }

func (c cluster) name() string      { return "the cluster" }
func (c cluster) exactExpiry() bool { return true }

// run executes commands of different keys in one pipeline, and returns a result for each.
func (c cluster) run(ctx context.Context, database int, commands [][]any) []result {
	var batch client.Batch
	replies := make([]*client.Result[client.Value], len(commands))
	for i, args := range commands {
		replies[i] = batch.Do(args...)
	}
	// A request id for each key would fill the memory that a cluster has for them.
	_ = c.client.With(client.Database(database), client.WithoutRequestID()).Run(ctx, &batch)
	results := make([]result, len(commands))
	for i, reply := range replies {
		results[i].value, results[i].err = reply.Value()
	}
	return results
}

func (c cluster) do(ctx context.Context, database int, args []any) error {
	_, err := c.client.With(client.Database(database)).Do(ctx, args...)
	return err
}

// transact executes commands as one transaction. After errPartly the transaction took effect, but a command in it has
// failed.
func (c cluster) transact(ctx context.Context, database int, commands [][]any) error {
	var batch client.Batch
	for _, args := range commands {
		batch.Do(args...)
	}
	executed, err := c.client.With(client.Database(database)).Transact(ctx, &batch)
	if executed && err != nil {
		return errors.Join(errPartly, err)
	}
	return err
}

func (c cluster) transactAll(ctx context.Context, database int, transactions [][][]any) []error {
	results := make([]error, len(transactions))
	for i, commands := range transactions {
		results[i] = c.transact(ctx, database, commands)
	}
	return results
}

func (c cluster) keys(ctx context.Context, database int) iter.Seq2[string, error] {
	return c.client.With(client.Database(database)).Keys(ctx, "*")
}

func (c cluster) count(ctx context.Context, database int) (int64, error) {
	return c.client.With(client.Database(database)).Count(ctx)
}

// watchedCluster is a cluster whose restarts are noticed.
type watchedCluster struct {
	cluster
	// nodes begins with the node that was last found running, so that a node that hangs delays only one check.
	nodes []*Pool
}

// ToWatchedCluster is like [ToCluster]. It also compares all keys again after the nodes in the configuration have
// restarted, and stops the import if they belong to another cluster.
func ToWatchedCluster(c *client.Client, config *client.Config) Target {
	w := &watchedCluster{cluster: cluster{c}}
	for _, addr := range config.Addresses {
		source := Source{Addr: addr, TLS: config.TLS, User: config.User, Password: config.Password}
		w.nodes = append(w.nodes, NewPool(source, 1))
	}
	return w
}

func (w *watchedCluster) Durable() bool { return true }

func (w *watchedCluster) processes(ctx context.Context, known map[string]string) (map[string]string, bool, error) {
	now, survivor := map[string]string{}, -1
	var failures []error
	for i, node := range w.nodes {
		addr := node.Addr
		id, err := w.process(ctx, node, known[addr])
		if isPermanent(err) {
			return nil, false, err
		}
		if hasPrefix(err, "NOPERM") {
			return known, false, nil // an import does not require this permission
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
	first := max(survivor, slices.IndexFunc(w.nodes, func(n *Pool) bool { return now[n.Addr] != "" }))
	w.nodes[0], w.nodes[first] = w.nodes[first], w.nodes[0]
	return now, len(known) > 0 && survivor < 0, nil
}

// process returns the run_id of a node. Unless it is the known one, the node must belong to the right cluster.
func (w *watchedCluster) process(ctx context.Context, node *Pool, known string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	info, err := node.Section(ctx, "server")
	if err != nil || info["node_run_id"] == known {
		return known, err
	}
	if info, err = node.Section(ctx, "default"); err != nil {
		return "", err
	}
	if id := info[ClusterIDField]; id != "" && id != w.client.Cluster().String() {
		return "", permanentf("%s now belongs to cluster %s, and the keys were copied to cluster %v: "+
			"start the import again with --restart", node.Addr, id, w.client.Cluster())
	}
	return info["node_run_id"], nil
}
