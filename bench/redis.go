package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/freeport"
	"github.com/katakv/katakv/internal/lab/bench"
	"github.com/katakv/katakv/internal/testbed/redisproc"
)

const (
	redisMasters  = 3
	redisReplicas = 2 // of each master
	// noCluster, as the number of masters, asks for one primary without Redis Cluster.
	noCluster = 0
)

// ErrNoRedis says that the machine lacks Redis.
var ErrNoRedis = errors.New("redis-server and redis-cli are needed: install Debian's packages redis-server and redis-tools")

// system is a running cluster.
type system struct {
	addrs []string
	plain []string // addresses for clients of a single Redis; KataKV's only
	pids  []int
	http  string // of KataKV's first node
	// standalone says that clients do not speak Redis Cluster.
	standalone bool
	dir        string // of all its files
	stop       func()
	wait       int // how many replicas each write is to wait for; other systems than a durable Redis see to that themselves, or need none
	// loader is the program that loads a system which does not speak Redis's protocol; empty for others.
	loader string
	// exchange loads it by a client of its own, if it is set.
	exchange func(ctx context.Context, worker int, operations []bench.Operation) error
}

// startRedis starts masters * (1 + replicas) processes of a server and makes them a cluster. fsync is when they sync their AOF; if it
// is empty, they have none.
func startRedis(ctx context.Context, program, fsync, dir string, masters, replicas int) (_ *system, err error) {
	program, err = exec.LookPath(program)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoRedis, err)
	}
	count := max(masters, 1) * (1 + replicas)
	ports, err := freeport.Reserve(2 * count) // for clients, and for the cluster bus
	if err != nil {
		return nil, err
	}
	s := &system{dir: dir, standalone: masters == noCluster}
	if fsync == "always" {
		s.wait = 1
	}
	var servers []*redisproc.Server
	s.stop = func() {
		for _, server := range servers {
			server.Stop(stopTimeout)
		}
	}
	defer func() {
		if err != nil {
			s.stop()
		}
	}()
	for i, port := range ports[:count] {
		home := filepath.Join(dir, fmt.Sprint(port))
		if err := os.MkdirAll(home, 0o755); err != nil {
			return nil, fmt.Errorf("make a directory for Redis: %w", err)
		}
		args := []string{"--repl-diskless-sync-delay", "0"}
		if fsync != "" {
			args = append(args, "--appendonly", "yes", "--appendfsync", fsync)
		}
		if !s.standalone {
			args = append(args, "--cluster-enabled", "yes", "--cluster-port", fmt.Sprint(ports[count+i]))
		}
		server, err := redisproc.Start(ctx, program, home, fmt.Sprint(port), args...)
		if err != nil {
			return nil, err
		}
		servers, s.addrs, s.pids = append(servers, server), append(s.addrs, server.Addr), append(s.pids, server.Process.Pid)
	}
	if s.standalone {
		err = formReplication(ctx, s.addrs)
		s.addrs = s.addrs[:1]
	} else {
		err = formRedisCluster(ctx, s.addrs, replicas)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; the first server's log: %s", err, servers[0].Log())
	}
	return s, nil
}

// formRedisCluster joins the servers and waits until all agree and every replica is in sync.
func formRedisCluster(ctx context.Context, addrs []string, replicas int) error {
	cli, err := exec.LookPath("redis-cli")
	if err != nil {
		return ErrNoRedis
	}
	args := append([]string{"--cluster", "create"}, addrs...)
	args = append(args, "--cluster-replicas", fmt.Sprint(replicas), "--cluster-yes")
	if out, err := exec.CommandContext(ctx, cli, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("create the Redis cluster: %w: %s", err, out)
	}
	for _, addr := range addrs {
		if err := until(ctx, 60*time.Second, func() error {
			if err := redisSays(ctx, addr, []any{"CLUSTER", "INFO"}, "cluster_state:ok"); err != nil {
				return err
			}
			err := redisSays(ctx, addr, []any{"INFO", "replication"}, "role:master")
			if err == nil {
				return redisSays(ctx, addr, []any{"INFO", "replication"}, fmt.Sprintf("connected_slaves:%d", replicas))
			}
			return redisSays(ctx, addr, []any{"INFO", "replication"}, "master_link_status:up")
		}); err != nil {
			return fmt.Errorf("wait for the Redis cluster: %w", err)
		}
	}
	return nil
}

// redisSays returns nil if the answer to a command holds a text.
func redisSays(ctx context.Context, addr string, command []any, text string) error {
	conn, err := client.Dial(ctx, addr, client.Options{})
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	value, err := conn.Do(ctx, command...)
	if err != nil {
		return err
	}
	if !strings.Contains(value.Text(), text) {
		return fmt.Errorf("%s: no %q in the answer to %v", addr, text, command)
	}
	return nil
}
