package beyond

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"time"

	"github.com/katakv/katakv/bench/internal/memgroup"
	"github.com/katakv/katakv/internal/base/freeport"
	"github.com/katakv/katakv/internal/base/system"
)

const (
	loopback = "127.0.0.1"

	startTimeout = time.Minute
	startRetry   = 20 * time.Millisecond

	// logTailBytes is how much of a server's log an error includes.
	logTailBytes = 2000
)

// process is a running server in a control group of its own.
type process struct {
	addr     string
	httpAddr string // empty for Kvrocks
	dir      string
	logName  string

	group  *memgroup.Group
	cmd    *exec.Cmd
	exited chan struct{}
}

// startProcess starts a server with its data in dir. variables are added to the environment of a KataKV node.
func startProcess(spec serverSpec, variables []string, dir, logName string, memoryBytes int64) (*process, error) {
	ports, err := freeport.Reserve(2)
	if err != nil {
		return nil, err
	}
	p := &process{dir: dir, logName: logName, exited: make(chan struct{})}
	p.addr = net.JoinHostPort(loopback, strconv.Itoa(ports[0]))
	if !spec.kvrocks {
		p.httpAddr = net.JoinHostPort(loopback, strconv.Itoa(ports[1]))
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	log, err := os.Create(logName)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	p.group, err = memgroup.Create(memoryBytes)
	if err != nil {
		return nil, err
	}
	p.cmd = p.group.Command(spec.program, spec.arguments(dir, ports[0], memoryBytes)...)
	p.cmd.Env = spec.environment(os.Environ(), append(variables, "KATAKV_HTTP_LISTEN="+p.httpAddr))
	p.cmd.Stdout, p.cmd.Stderr = log, log
	release, err := system.StartChild(p.cmd)
	if err != nil {
		return nil, errors.Join(err, p.group.Remove())
	}
	go func() {
		defer close(p.exited)
		defer release()
		_ = p.cmd.Wait() // explain reports the exit status
	}()
	return p, nil
}

func (p *process) awaitWrites(ctx context.Context) error {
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
		if p.wait(ctx, startRetry) != nil {
			return fmt.Errorf("wait for the server to start: %w", err)
		}
	}
}

func (p *process) tryWrite(ctx context.Context) error {
	c, err := dial(ctx, p.addr)
	if err != nil {
		return err
	}
	defer c.close()
	if _, err := c.send(new(generator).write("INCR", 1).text("hot").buf); err != nil {
		return err
	}
	failure, err := c.receive(1)
	if failure != "" {
		return errors.New(failure)
	}
	return err
}

// wait sleeps. It returns an error as soon as ctx ends or the server exits.
func (p *process) wait(ctx context.Context, duration time.Duration) error {
	select {
	case <-time.After(duration):
		return nil
	case <-p.exited:
		return errors.New("the server has exited")
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// explain adds the server's exit status and the end of its log to an error, unless the benchmark was interrupted.
func (p *process) explain(ctx context.Context, err error) error {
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

// stop kills the server, whose data is no longer needed, and removes its control group.
func (p *process) stop() error {
	_ = p.cmd.Process.Kill() // it may have exited
	<-p.exited
	return p.group.Remove()
}
