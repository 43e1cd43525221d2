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
	"github.com/katakv/katakv/internal/lab/bench"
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

// startRedis starts masters * (1 + replicas) processes of a server and makes them a cluster. fsync is when they sync their files.
func startRedis(ctx context.Context, server, fsync, dir string, masters, replicas int) (*system, error) {
	server, err := exec.LookPath(server)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoRedis, err)
	}
	cli, err := exec.LookPath("redis-cli")
	if err != nil {
		return nil, ErrNoRedis
	}
	count := max(masters, 1) * (1 + replicas)
	ports, err := freePorts(count)
	if err != nil {
		return nil, err
	}
	s := &system{dir: dir, standalone: masters == noCluster}
	clustered := "yes"
	if s.standalone {
		clustered = "no"
	}
	if fsync == "always" {
		s.wait = 1
	}
	var processes []*process
	s.stop = func() {
		for _, p := range processes {
			p.stop()
		}
	}
	for _, port := range ports {
		home := filepath.Join(dir, fmt.Sprint(port))
		if err := os.MkdirAll(home, 0o755); err != nil {
			s.stop()
			return nil, fmt.Errorf("make a directory for Redis: %w", err)
		}
		p, err := start(exec.Command(server, "--port", fmt.Sprint(port), "--bind", "127.0.0.1", "--dir", home,
			"--cluster-enabled", clustered, "--cluster-config-file", "nodes.conf", "--appendonly", "yes",
			"--appendfsync", fsync, "--save", "", "--repl-diskless-sync-delay", "0", "--daemonize", "no", "--logfile", filepath.Join(home, "log")))
		if err != nil {
			s.stop()
			return nil, err
		}
		processes = append(processes, p)
		s.addrs = append(s.addrs, fmt.Sprintf("127.0.0.1:%d", port))
		s.pids = append(s.pids, p.pid())
	}
	if s.standalone {
		err = formReplication(ctx, s.addrs)
		s.addrs = s.addrs[:1]
	} else {
		err = formRedisCluster(ctx, cli, s.addrs, replicas)
	}
	if err != nil {
		err = fmt.Errorf("%w; the end of a server's log: %s", err, tailOf(filepath.Join(dir, fmt.Sprint(ports[0]), "log")))
		s.stop()
		return nil, err
	}
	return s, nil
}

// formRedisCluster joins the servers and waits until all agree and every replica is in sync.
func formRedisCluster(ctx context.Context, cli string, addrs []string, replicas int) error {
	for _, addr := range addrs {
		if err := until(ctx, 20*time.Second, func() error {
			return redisSays(ctx, addr, []any{"PING"}, "PONG")
		}); err != nil {
			return fmt.Errorf("start Redis: %w", err)
		}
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
