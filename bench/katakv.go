package bench

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/bench"
)

// startKataKV starts a cluster with default settings.
func startKataKV(ctx context.Context, binary, dir string) (*system, error) {
	return startUp(ctx, exec.Command(binary, "up"), dir)
}

// startUp runs a command line that ends with `katakv up` and some of its flags, and waits until the cluster is ready.
func startUp(ctx context.Context, cmd *exec.Cmd, dir string) (*system, error) {
	logName := filepath.Join(dir, "up.log")
	logFile, err := os.Create(logName)
	if err != nil {
		return nil, fmt.Errorf("start KataKV: %w", err)
	}
	defer func() { _ = logFile.Close() }()
	cmd.Args = append(cmd.Args, "--json", "--data", filepath.Join(dir, "data"))
	cmd.Stderr = logFile
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("start KataKV: %w", err)
	}
	cmd.Stdout = writer
	p, err := start(cmd)
	_ = writer.Close()
	if err != nil {
		_ = reader.Close()
		return nil, err
	}
	s := &system{dir: dir, stop: p.stop}
	lines := make(chan []byte, 1)
	go func() {
		defer close(lines)
		defer func() { _ = reader.Close() }()
		scanner := bufio.NewScanner(reader)
		scanner.Buffer(nil, 1<<20)
		for sent := false; scanner.Scan(); sent = true {
			if !sent {
				lines <- append([]byte{}, scanner.Bytes()...)
			}
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	select {
	case line, ok := <-lines:
		if ok {
			err = s.read(line)
		} else {
			err = fmt.Errorf("it ended: %s", tailOf(logName))
		}
	case <-ctx.Done():
		err = fmt.Errorf("not ready: %w: %s", context.Cause(ctx), tailOf(logName))
	}
	if err != nil {
		s.stop()
		return nil, fmt.Errorf("start KataKV: %w", err)
	}
	return s, nil
}

// read takes over what the line of `up --json` says.
func (s *system) read(line []byte) error {
	var up struct {
		Ready bool
		Nodes []struct {
			PID     int
			Cluster string
			Plain   string
			HTTP    string
		}
	}
	if err := json.Unmarshal(line, &up); err != nil || !up.Ready || len(up.Nodes) == 0 {
		return fmt.Errorf("unexpected line %q: %w", line, err)
	}
	s.http = up.Nodes[0].HTTP
	for _, node := range up.Nodes {
		s.addrs, s.plain = append(s.addrs, node.Cluster), append(s.plain, node.Plain)
		s.pids = append(s.pids, node.PID)
	}
	return nil
}

// byGoClient returns the system as loaded by the Go client, which all workers share, as goroutines of a program do. Like etcd's it does not send a
// write again that may have been executed.
func (s *system) byGoClient(ctx context.Context) (*system, error) {
	c, err := client.Open(ctx, client.Config{Addresses: s.addrs, Options: []client.Option{client.WithoutRequestID()}})
	if err != nil {
		s.stop()
		return nil, fmt.Errorf("load KataKV by its Go client: %w", err)
	}
	loaded := *s
	loaded.stop = func() {
		c.Close()
		s.stop()
	}
	loaded.exchange = func(ctx context.Context, _ int, operations []bench.Operation) error {
		return bench.AtOnce(operations, func(op *bench.Operation) error {
			if !op.Read {
				return c.Set(ctx, string(op.Key), op.Value)
			}
			_, err := c.Get(ctx, string(op.Key))
			return err
		})
	}
	return &loaded, nil
}
