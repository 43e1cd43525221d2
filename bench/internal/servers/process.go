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
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	log, err := os.Create(logName)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	args := spec.arguments(setup, dir, ports[0])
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

func (p *Process) awaitWrites(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		err := p.tryWrite(ctx)
		// The first election of the cluster map's shard may end later, and must not count as one during a workload.
		if err == nil && sumOfSeries(p.metrics(ctx), leaderlessMetric) > 0 {
			err = errors.New("a shard has no leader yet")
		}
		if err == nil {
			return nil
		}
		if p.Wait(ctx, startRetry) != nil {
			return fmt.Errorf("wait for the server to start: %w", err)
		}
	}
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
