package servers

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/base/freeport"
)

// Cluster has the processes of a trial. Clients use the first, or the primaries of a Redis Cluster.
type Cluster []*Process

// Setup says where servers run, and with which resources.
type Setup struct {
	// Nodes is the size of a KataKV cluster. Other servers ignore it.
	Nodes int
	// Shards is the number of shards of a KataKV cluster; zero means the default.
	Shards int
	// MemoryBytes is the memory of each process. If Confined is set, a control group enforces it, and it includes the
	// page cache. That needs root.
	MemoryBytes int64
	Confined    bool
	// Volume is the directory for the data, and LogDir that for the logs.
	Volume, LogDir string
}

// Start starts the nodes, and waits until all accept writes.
func Start(ctx context.Context, spec Spec, setup Setup) (Cluster, error) {
	nodes := setup.Nodes
	switch {
	case spec.RedisCluster:
		nodes = 2 * RedisPrimaries
	case !spec.IsKataKV():
		nodes = 1
	}
	variables, err := nodeVariables(nodes)
	if err != nil {
		return nil, err
	}
	var c Cluster
	for i := range nodes {
		dir := filepath.Join(setup.Volume, fmt.Sprint("data", i+1))
		logName := filepath.Join(setup.LogDir, fmt.Sprint("log", i+1))
		p, err := startProcess(spec, &setup, variables[i], dir, logName)
		if err != nil {
			return nil, errors.Join(err, c.Stop())
		}
		c = append(c, p)
	}
	if spec.RedisCluster {
		err = c.formRedisCluster(ctx)
	} else {
		err = c.awaitWrites(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	return c, nil
}

func (c Cluster) awaitWrites(ctx context.Context) error {
	for _, p := range c {
		err := p.await(ctx, p.checkReady)
		if err != nil {
			return p.Explain(ctx, err)
		}
	}
	return nil
}

// nodeVariables returns the environment of each node of a new cluster.
func nodeVariables(nodes int) ([][]string, error) {
	if nodes == 1 {
		return [][]string{{"KATAKV_SYNC=everysec"}}, nil
	}
	ports, err := freeport.Reserve(nodes)
	if err != nil {
		return nil, err
	}
	var peers []string
	for _, port := range ports {
		peers = append(peers, net.JoinHostPort(loopback, strconv.Itoa(port)))
	}
	var variables [][]string
	secret := rand.Text() + rand.Text()
	for _, peer := range peers {
		variables = append(variables, []string{
			"KATAKV_PEER_LISTEN=" + peer, "KATAKV_PEERS=" + strings.Join(peers, ","), "KATAKV_CLUSTER_SECRET=" + secret,
		})
	}
	return variables, nil
}

// Each calls f for every node, and joins the errors.
func (c Cluster) Each(f func(*Process) error) error {
	var errs []error
	for _, p := range c {
		errs = append(errs, f(p))
	}
	return errors.Join(errs...)
}

// Stop kills all nodes.
func (c Cluster) Stop() error { return c.Each((*Process).Stop) }

// Counters returns the sums over all nodes, but the mean of the written bytes.
func (c Cluster) Counters(ctx context.Context) (sum Counters, err error) {
	err = c.Each(func(p *Process) error {
		own, err := p.Counters(ctx)
		sum.WrittenBytes += own.WrittenBytes / float64(len(c))
		sum.Stalls += own.Stalls
		sum.CoreReads += own.CoreReads
		sum.Elections += own.Elections
		return err
	})
	return sum, err
}

// Largest returns the largest value that measure returns for a node.
func (c Cluster) Largest(measure func(*Process) (float64, error)) (largest float64, err error) {
	err = c.Each(func(p *Process) error {
		value, err := measure(p)
		largest = max(largest, value)
		return err
	})
	return largest, err
}
