package localcluster

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/katakv/katakv/internal/base/system"
	"github.com/katakv/katakv/internal/placement"
)

// Node is a node of a Cluster, whose process can be ended and started again.
type Node struct {
	// ID is the node's number, from 1. It equals the id in the cluster map, unless the map has had nodes that are not
	// in this Cluster.
	ID int
	placement.Addresses
	// Sentinel is the address of the Sentinel port; empty without Options.Sentinel.
	Sentinel string
	// Data is the data directory, Log the file with the output of all its processes.
	Data, Log string

	cluster *Cluster
	join    string // peers through which it joins; "" unless Cluster.Join has added it
	gate    *gate  // proxy for its peer port; nil if it has none
	mu      struct {
		sync.Mutex
		process *process // the last one; nil before the first start
	}
}

// process is one start of a node.
type process struct {
	cmd       *exec.Cmd
	stdin     io.Closer     // closing it tells the process to stop
	release   func()        // from system.StartChild
	watchdog  *watchdogPipe // nil without Options.RestartHung
	done      chan struct{} // closed when it has ended
	err       error         // result of the process; read after done
	requested bool          // ended by a method of Node or Cluster; protected by Node.mu
}

func (p *process) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Args returns the arguments that start the node by hand, beginning with "serve".
func (n *Node) Args() []string {
	args := []string{
		"serve", "--data", n.Data,
		"--peer-listen", n.peerListen(), "--cluster-listen", n.Cluster, "--plain-listen", n.Plain, "--http-listen",
		n.HTTP,
	}
	if n.Sentinel != "" {
		args = append(args, "--sentinel-listen", n.Sentinel)
	}
	if !onLoopback(n.Peer) {
		args = append(args, "--insecure-listen")
	}
	// Peers must connect to the proxy that can partition this node, not to the port on which the node listens.
	if n.gate != nil {
		args = append(args, "--advertise-peer", n.Peer)
	}
	if n.join != "" {
		args = append(args, "--join", n.join)
	}
	return append(args, n.cluster.options.ServeArgs...)
}

// peerListen returns the address on which the node listens for its peers, or for its gate.
func (n *Node) peerListen() string {
	if n.gate != nil {
		return n.gate.target
	}
	return n.Peer
}

// PID returns the process id of the last start, zero before the first one.
func (n *Node) PID() int {
	if p := n.lastProcess(); p != nil {
		return p.cmd.Process.Pid
	}
	return 0
}

// Running reports whether the node's process exists, paused or not.
func (n *Node) Running() bool {
	p := n.lastProcess()
	return p != nil && !p.ended()
}

// Done returns a channel that is closed when the current process has ended; nil before the first start.
func (n *Node) Done() <-chan struct{} {
	if p := n.lastProcess(); p != nil {
		return p.done
	}
	return nil
}

func (n *Node) lastProcess() *process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.process
}

// Start starts the node's process. It fails if the process is running already.
func (n *Node) Start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if p := n.mu.process; p != nil && !p.ended() {
		return fmt.Errorf("node %d is already running as process %d", n.ID, p.cmd.Process.Pid)
	}
	if n.cluster.stopping() {
		return errors.New("the local cluster is stopping")
	}
	p, err := n.spawn()
	if err != nil {
		return fmt.Errorf("start node %d: %w", n.ID, err)
	}
	n.mu.process = p
	n.cluster.group.Go(func() { n.wait(p) })
	return nil
}

// spawn starts `katakv serve` for this node, with its output appended to the node's log. The process must not outlive
// this one: it stops when the pipe on its standard input closes, and it is started from the spawner's thread, whose end
// triggers the parent-death signal.
func (n *Node) spawn() (*process, error) {
	if err := os.MkdirAll(filepath.Dir(n.Log), 0o700); err != nil {
		return nil, err
	}
	log, err := os.OpenFile(n.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(n.cluster.options.Binary, append(n.Args(), "--stop-on-stdin-eof")...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = environment(n.cluster.options.Nodes)
	if o := &n.cluster.options; o.Password != "" {
		cmd.Env = append(cmd.Env, "KATAKV_USER="+o.User, "KATAKV_PASSWORD="+o.Password)
	}
	if wrap := n.cluster.options.Wrap; wrap != nil {
		if err := wrap(n, cmd); err != nil {
			return nil, err
		}
	}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	p := &process{cmd: cmd, stdin: stdin, done: make(chan struct{})}
	if n.cluster.options.RestartHung {
		if p.watchdog, err = newWatchdogPipe(cmd); err != nil {
			return nil, err
		}
		// Only the child may keep the write end open, so that the reader gets EOF when the child ends.
		defer p.watchdog.writeEnd.Close()
	}
	err = n.cluster.spawner.run(func() (err error) {
		p.release, err = system.StartChild(cmd)
		return err
	})
	if err != nil {
		return nil, err
	}
	_ = os.WriteFile(n.pidFile(), fmt.Appendln(nil, cmd.Process.Pid), 0o600) // for people; no code reads it
	return p, nil
}

// pidFile returns the file that holds the process id while the process runs.
func (n *Node) pidFile() string { return filepath.Join(filepath.Dir(n.Log), "pid") }

// processorsVariable is the environment variable that limits the CPUs of a Go program.
const processorsVariable = "GOMAXPROCS"

// nodesVariable tells a node how many share the machine, so that each takes its share of the memory.
const nodesVariable = "KATAKV_LOCAL_NODES"

// notInherited are the variables with settings that several nodes cannot share, and with the TLS settings and the
// credentials of commands such as 'katakv get'. Nodes get theirs from the options.
var notInherited = []string{
	"KATAKV_SINGLE", "KATAKV_JOIN", "KATAKV_SENTINEL_LISTEN", "KATAKV_ADVERTISE_SENTINEL",
	"KATAKV_ADVERTISE_PEER", "KATAKV_ADVERTISE_CLUSTER", "KATAKV_ADVERTISE_PLAIN", "KATAKV_ADVERTISE_HTTP",
	"KATAKV_TLS_CERT", "KATAKV_TLS_KEY", "KATAKV_TLS_CA", "KATAKV_CLUSTER_SECRET", "KATAKV_CLUSTER_SECRET_FILE",
	"KATAKV_USER", "KATAKV_PASSWORD", "KATAKV_PASSWORD_FILE",
}

// environment returns the environment of a node's process: that of this process without notInherited, plus the number
// of nodes that share the machine.
//
// It gives each node its share of the CPUs, unless the user has set GOMAXPROCS. A process that uses all CPUs spends
// much time on looking for work and waking threads: with three nodes on two CPUs, a sixth of the CPU time of a write.
func environment(nodes int) []string {
	env := slices.DeleteFunc(os.Environ(), func(line string) bool {
		variable, _, _ := strings.Cut(line, "=")
		return slices.Contains(notInherited, variable)
	})
	env = append(env, fmt.Sprintf("%s=%d", nodesVariable, nodes))
	if os.Getenv(processorsVariable) == "" {
		env = append(env, fmt.Sprintf("%s=%d", processorsVariable, max(1, runtime.NumCPU()/max(nodes, 1))))
	}
	return env
}

// wait runs on its own goroutine for each process of the node. It waits for the process to exit, wakes those who wait
// for p.done, and reports the exit to the cluster, which may restart the node.
func (n *Node) wait(p *process) {
	p.err = p.cmd.Wait()
	// This frees what system.StartChild has set up to kill the child if this process dies.
	p.release()
	_ = os.Remove(n.pidFile()) // another process may get the same id
	close(p.done)
	n.mu.Lock()
	meant := p.requested
	n.mu.Unlock()
	n.cluster.processExited(n, p, meant)
}

// Kill ends the process like kill -9, and waits until it has ended. The node stays down until Start.
func (n *Node) Kill() error { return n.end(syscall.SIGKILL) }

// Terminate asks the process to stop by SIGTERM, and waits until it has ended. The node stays down until Start.
func (n *Node) Terminate() error { return n.end(syscall.SIGTERM) }

// BeginKill sends SIGKILL without waiting. The process starts nothing new after that. A later Kill waits for its end.
func (n *Node) BeginKill() error {
	_, err := n.beginEnd(syscall.SIGKILL)
	return err
}

// end sends a signal that ends the node's process, and waits for its exit. The exit counts as requested, so the cluster
// does not restart the node.
func (n *Node) end(signal syscall.Signal) error {
	p, err := n.beginEnd(signal)
	if err != nil {
		return err
	}
	<-p.done
	return nil
}

// beginEnd sends a signal that ends the node's process, and returns that process without waiting for its exit. It first
// marks the exit as requested, so that the cluster does not treat it as a crash and restart the node.
func (n *Node) beginEnd(signal syscall.Signal) (*process, error) {
	n.mu.Lock()
	p := n.mu.process
	if p == nil || p.ended() {
		n.mu.Unlock()
		return nil, fmt.Errorf("node %d is not running", n.ID)
	}
	p.requested = true
	n.mu.Unlock()
	if err := n.signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return nil, err
	}
	return p, nil
}

func (n *Node) signal(signal syscall.Signal) error {
	p := n.lastProcess()
	if p == nil {
		return fmt.Errorf("node %d is not running", n.ID)
	}
	if err := p.cmd.Process.Signal(signal); err != nil {
		return fmt.Errorf("signal node %d: %w", n.ID, err)
	}
	return nil
}

// Restart kills the process if it is running, and starts it again.
func (n *Node) Restart() error {
	if n.Running() {
		if err := n.Kill(); err != nil && n.Running() {
			return err
		}
	}
	return n.Start()
}

// logTailBytes is how much of a log is read to explain why a process ended.
const logTailBytes = 2 << 10

// LogTail returns the last lines of the node's log.
func (n *Node) LogTail() string {
	f, err := os.Open(n.Log)
	if err != nil {
		return ""
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > logTailBytes {
		_, _ = f.Seek(-logTailBytes, io.SeekEnd)
	}
	data, _ := io.ReadAll(io.LimitReader(f, logTailBytes))
	return string(data)
}
