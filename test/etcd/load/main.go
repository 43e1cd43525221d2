// Command load loads etcd as `katakv bench` loads servers of Redis's protocol, by etcd's own client. bench.MeasurePeers runs it.
//
// It reads a bench.Config as JSON from standard input and prints a bench.Result as JSON. With the argument "fill" it writes every key once
// instead. Writes and linearizable reads go to the leader, where they need no forwarding, over one connection for 8 workers, or 16.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/katakv/katakv/internal/lab/bench"
)

const (
	// workersPerConnection: with 64 workers on 8 connections, and 256 on 16, etcd was at its fastest.
	workersPerConnection, fewWorkers, workersPerConnectionOfMany = 8, 64, 16

	dialTimeout = 10 * time.Second
)

func main() {
	if err := run(context.Background(), os.Args[1:], os.Stdin, os.Stdout); err != nil {
		_, _ = fmt.Fprintln(os.Stderr, "load:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, stdin io.Reader, stdout io.Writer) error {
	var config bench.Config
	if err := json.NewDecoder(stdin).Decode(&config); err != nil {
		return fmt.Errorf("read the configuration: %w", err)
	}
	leader, err := findLeader(ctx, config.Addrs)
	if err != nil {
		return err
	}
	perConnection := workersPerConnection
	if config.Connections > fewWorkers {
		perConnection = workersPerConnectionOfMany
	}
	clients := make([]*clientv3.Client, (config.Connections+perConnection-1)/perConnection)
	for i := range clients {
		if clients[i], err = dial(leader); err != nil {
			return err
		}
		defer clients[i].Close()
	}
	config.Proc = os.DirFS("/proc")
	config.Exchange = func(ctx context.Context, worker int, operations []bench.Operation) error {
		c := clients[worker%len(clients)]
		return bench.AtOnce(operations, func(op *bench.Operation) error { return do(ctx, c, op) })
	}
	if slices.Equal(args, []string{"fill"}) {
		return bench.Fill(ctx, config)
	}
	result, err := bench.Run(ctx, config)
	if err != nil {
		return err
	}
	return json.NewEncoder(stdout).Encode(result)
}

func do(ctx context.Context, c *clientv3.Client, op *bench.Operation) (err error) {
	if op.Read {
		_, err = c.Get(ctx, string(op.Key)) // linearizable, unless one asks for less
	} else {
		_, err = c.Put(ctx, string(op.Key), string(op.Value))
	}
	return err
}

func dial(addr string) (*clientv3.Client, error) {
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{addr}, DialTimeout: dialTimeout, Logger: zap.NewNop()})
	if err != nil {
		return nil, fmt.Errorf("connect to etcd at %s: %w", addr, err)
	}
	return c, nil
}

// findLeader asks each member whether it leads.
func findLeader(ctx context.Context, addrs []string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var problems []error
	for _, addr := range addrs {
		c, err := dial(addr)
		if err != nil {
			return "", err
		}
		status, err := c.Status(ctx, addr)
		_ = c.Close()
		if err == nil && status.Leader == status.Header.MemberId {
			return addr, nil
		}
		problems = append(problems, err)
	}
	return "", fmt.Errorf("no member of etcd leads: %w", errors.Join(problems...))
}
