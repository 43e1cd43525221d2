package importer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/katakv/katakv/client"
)

// restartable is a [Target] that can lose acknowledged writes while its processes are down: a Redis without
// persistence, or a cluster whose disks are rolled back.
type restartable interface {
	// processes returns the run_id of the target's processes by address. known is the previous result, and restarted
	// is set if none of those processes was found.
	processes(ctx context.Context, known map[string]string) (now map[string]string, restarted bool, err error)
}

// checkTarget schedules passes over all keys if the target has restarted since the last call. The caller holds
// r.settling, so that a saved state has the new processes only together with these passes.
func (r *run) checkTarget(ctx context.Context) error {
	target, ok := r.config.Target.(restartable)
	if !ok {
		return nil
	}
	now, restarted, err := target.processes(ctx, r.targets)
	if err != nil {
		return fmt.Errorf("ask %s for INFO: %w", r.config.Target.name(), err)
	}
	r.targets = now
	if !restarted {
		return nil
	}
	if _, durable := target.(*watchedCluster); durable { // it has most likely lost nothing
		r.config.OnNote("the cluster's nodes have restarted: every key is compared again")
		r.addJobs(r.compareJobs())
	} else {
		r.beginAnew("the Redis has restarted")
	}
	return nil
}

func (s *server) info(ctx context.Context, section string) (serverInfo, error) {
	reply := s.run(ctx, 0, [][]any{{"INFO", section}})[0]
	return parseInfo(reply.value.Text()), reply.err
}

func (s *server) processes(ctx context.Context, known map[string]string) (map[string]string, bool, error) {
	info, err := s.info(ctx, "server")
	if err != nil {
		return nil, false, err
	}
	now := map[string]string{s.source.Addr: info["run_id"]}
	return now, len(known) > 0 && !maps.Equal(now, known), nil
}

// watchedCluster is a cluster whose restarts are noticed.
type watchedCluster struct {
	cluster
	// nodes begins with the node that was last found running, so that a node that hangs delays only one check.
	nodes []*server
}

// ToWatchedCluster is like [ToCluster]. It also compares all keys again after the nodes in the configuration have
// restarted, and stops the import if they belong to another cluster.
func ToWatchedCluster(c *client.Client, config *client.Config) Target {
	w := &watchedCluster{cluster: cluster{c}}
	for _, addr := range config.Addresses {
		source := Source{Addr: addr, TLS: config.TLS, User: config.User, Password: config.Password}
		w.nodes = append(w.nodes, &server{source: source, idle: make(chan *sourceConn, 1)})
	}
	return w
}

func (w *watchedCluster) processes(ctx context.Context, known map[string]string) (map[string]string, bool, error) {
	now, survivor := map[string]string{}, -1
	var failures []error
	for i, node := range w.nodes {
		addr := node.source.Addr
		id, err := w.process(ctx, node, known[addr])
		if _, lasts := errors.AsType[*lastingError](err); lasts {
			return nil, false, err
		}
		if reply, ok := errors.AsType[*client.ReplyError](err); ok && reply.Prefix == "NOPERM" {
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
	first := max(survivor, slices.IndexFunc(w.nodes, func(n *server) bool { return now[n.source.Addr] != "" }))
	w.nodes[0], w.nodes[first] = w.nodes[first], w.nodes[0]
	return now, len(known) > 0 && survivor < 0, nil
}

// process returns the run_id of a node. Unless it is the known one, the node must belong to the right cluster.
func (w *watchedCluster) process(ctx context.Context, node *server, known string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	info, err := node.info(ctx, "server")
	if err != nil || info["node_run_id"] == known {
		return known, err
	}
	if info, err = node.info(ctx, "default"); err != nil {
		return "", err
	}
	if id := info[ClusterIDField]; id != "" && id != w.client.Cluster().String() {
		return "", lasting("%s now belongs to cluster %s, and the keys were copied to cluster %v: "+
			"start the import again with --restart", node.source.Addr, id, w.client.Cluster())
	}
	return info["node_run_id"], nil
}
