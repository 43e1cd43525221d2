package servers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"time"

	"github.com/katakv/katakv/bench/internal/traffic"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/freeport"
	"github.com/katakv/katakv/internal/base/system"
	"github.com/katakv/katakv/internal/testbed/memgroup"
)

const (
	loopback = "127.0.0.1"

	startTimeout = time.Minute
	startRetry   = 20 * time.Millisecond

	// logTailBytes is how much of a server's log an error includes.
	logTailBytes = 2000
)

// Process is a running server.
type Process struct {
	// Addr is that of the Redis port.
	Addr     string
	HTTPAddr string // empty for other servers than KataKV
	busPort  int    // on which a node of a Redis Cluster listens for the others
	dir      string
	logName  string

	group  *memgroup.Group // nil unless the server is confined
	cmd    *exec.Cmd
	exited chan struct{}
}

// startProcess starts a server with its data in dir. variables are added to the environment of a KataKV node.
func startProcess(spec Spec, setup *Setup, variables []string, dir, logName string) (*Process, error) {
	ports, err := freeport.Reserve(2)
	if err != nil {
		return nil, err
	}
	p := &Process{dir: dir, logName: logName, exited: make(chan struct{})}
	p.Addr = net.JoinHostPort(loopback, strconv.Itoa(ports[0]))
	if spec.IsKataKV() {
		p.HTTPAddr = net.JoinHostPort(loopback, strconv.Itoa(ports[1]))
	} else {
		p.busPort = ports[1]
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	log, err := os.Create(logName)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	args := spec.arguments(setup, dir, ports[0], p.busPort)
	p.cmd = exec.Command(spec.Program, args...)
	if setup.Confined {
		p.group, err = memgroup.Create(setup.MemoryBytes)
		if err != nil {
			return nil, err
		}
		p.cmd = p.group.Command(spec.Program, args...)
	}
	p.cmd.Env = spec.environment(setup, os.Environ(), append(variables, "KATAKV_HTTP_LISTEN="+p.HTTPAddr))
	p.cmd.Stdout, p.cmd.Stderr = log, log
	release, err := system.StartChild(p.cmd)
	if err != nil {
		return nil, errors.Join(err, p.removeGroup())
	}
	go func() {
		defer close(p.exited)
		defer release()
		_ = p.cmd.Wait() // Explain reports the exit status
	}()
	return p, nil
}

// await repeats try until it succeeds, the server exits or startTimeout has passed.
func (p *Process) await(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if p.Wait(ctx, startRetry) != nil {
			return fmt.Errorf("wait for the server to start: %w", err)
		}
	}
}

// checkReady fails unless the server accepts writes, and all its shards have leaders.
func (p *Process) checkReady(ctx context.Context) error {
	err := p.tryWrite(ctx)
	// The first election of the cluster map's shard may end later, and must not count as one during a workload.
	if err == nil && sumOfSeries(p.metrics(ctx), leaderlessMetric) > 0 {
		return errors.New("a shard has no leader yet")
	}
	return err
}

func (p *Process) tryWrite(ctx context.Context) error {
	c, err := traffic.Dial(ctx, p.Addr)
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.Send(new(traffic.Pipeline).Write("INCR", 1).Text("hot")); err != nil {
		return err
	}
	failure, err := c.Receive(1)
	if failure != "" {
		return errors.New(failure)
	}
	return err
}

// Do runs one command on a new connection.
func (p *Process) Do(ctx context.Context, args ...any) (client.Value, error) {
	conn, err := client.Dial(ctx, p.Addr, client.Options{})
	if err != nil {
		return client.Value{}, err
	}
	reply, err := conn.Do(ctx, args...)
	return reply, errors.Join(err, conn.Close())
}

// Wait sleeps. It returns an error as soon as ctx ends or the server exits.
func (p *Process) Wait(ctx context.Context, duration time.Duration) error {
	select {
	case <-time.After(duration):
		return nil
	case <-p.exited:
		return errors.New("the server has exited")
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Explain adds the server's exit status and the end of its log to an error, unless the benchmark was interrupted.
func (p *Process) Explain(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	select {
	case <-p.exited:
		err = fmt.Errorf("%w; server: %v (the kernel kills a server that exceeds its memory)", err, p.cmd.ProcessState)
	case <-time.After(time.Second): // connections fail before the exit is reported
	}
	log, _ := os.ReadFile(p.logName) // an empty tail will do
	return fmt.Errorf("%w; end of its log:\n%s", err, log[max(0, len(log)-logTailBytes):])
}

// Stop kills the server, whose data is no longer needed, and removes its control group.
func (p *Process) Stop() error {
	_ = p.cmd.Process.Kill() // it may have exited
	<-p.exited
	return p.removeGroup()
}

func (p *Process) removeGroup() error {
	if p.group == nil {
		return nil
	}
	return p.group.Remove()
}
