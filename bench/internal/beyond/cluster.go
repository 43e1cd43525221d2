package beyond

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

// cluster has the processes of a trial. Clients use the first.
type cluster []*process

// startCluster starts the nodes, with their data below volume and their logs in logDir. It waits until all accept
// writes.
func startCluster(ctx context.Context, spec serverSpec, options *Options, volume, logDir string) (cluster, error) {
	nodes := options.Nodes
	if spec.kvrocks {
		nodes = 1
	}
	variables, err := nodeVariables(nodes)
	if err != nil {
		return nil, err
	}
	var c cluster
	for i := range nodes {
		dir, logName := filepath.Join(volume, fmt.Sprint("data", i+1)), filepath.Join(logDir, fmt.Sprint("log", i+1))
		p, err := startProcess(spec, variables[i], dir, logName, options.MemoryBytes)
		if err != nil {
			return nil, errors.Join(err, c.stop())
		}
		c = append(c, p)
	}
	for _, p := range c {
		if err := p.awaitWrites(ctx); err != nil {
			return nil, errors.Join(p.explain(ctx, err), c.stop())
		}
	}
	return c, nil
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

// each calls f for every node, and joins the errors.
func (c cluster) each(f func(*process) error) error {
	var errs []error
	for _, p := range c {
		errs = append(errs, f(p))
	}
	return errors.Join(errs...)
}

func (c cluster) stop() error { return c.each((*process).stop) }

// counters returns the sums over all nodes, but the mean of the written bytes.
func (c cluster) counters(ctx context.Context) (sum counters, err error) {
	err = c.each(func(p *process) error {
		own, err := p.counters(ctx)
		sum.writtenBytes += own.writtenBytes / float64(len(c))
		sum.stalls += own.stalls
		sum.coreReads += own.coreReads
		sum.elections += own.elections
		return err
	})
	return sum, err
}

// largest returns the largest value that measure returns for a node.
func (c cluster) largest(measure func(*process) (float64, error)) (largest float64, err error) {
	err = c.each(func(p *process) error {
		value, err := measure(p)
		largest = max(largest, value)
		return err
	})
	return largest, err
}
