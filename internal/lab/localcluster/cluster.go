package localcluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/filelock"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/transport"
)

const (
	// DefaultNodes is the smallest cluster that survives the loss of one node.
	DefaultNodes = 3

	// stopTimeout is how long Stop waits for nodes to hand over their leaderships and close. Then it kills them.
	stopTimeout = 15 * time.Second

	// startAttempts bounds how often Start tries other ports if another process takes one after it was chosen.
	startAttempts = 5

	// createTimeout limits the creation of the cluster once all nodes answer.
	createTimeout = time.Minute

	// restartDelay keeps a node that dies at once from being restarted in a loop.
	restartDelay = time.Second
)

// Options configure a local cluster.
type Options struct {
	// Binary is the katakv executable.
	Binary string
	// Dir is the directory of the cluster. It is created if absent; an existing cluster in it is resumed.
	Dir string
	// Nodes, Shards, Replicas and MaxValueBytes are settings of a new cluster; zero means the default. For a resumed
	// cluster they must be zero or equal to its settings, except that Nodes may be larger: the additional nodes join.
	Nodes, Shards, Replicas, MaxValueBytes int
	// Consistency is the default consistency of reads, RequestRetention how long request ids are remembered, and
	// StrongReads how leaders answer strong reads. For a resumed cluster the same rule applies.
	Consistency      katakv.Consistency
	RequestRetention time.Duration
	StrongReads      placement.StrongReads
	// FirstPort is the peer port of node 1 of a new cluster; portsFrom derives the other ports. If one of them is
	// taken, or FirstPort is zero, the cluster gets free ports. The same applies to nodes that join. A resumed cluster
	// keeps its ports.
	FirstPort int
	// RequirePorts makes Start fail if the ports from FirstPort on are taken, or differ from those of a resumed
	// cluster.
	RequirePorts bool
	// Sentinel opens a Sentinel port on every node.
	Sentinel bool
	// Password, if not empty, is that of User, or of the default user if User is empty. Nodes need it to join. The
	// default user's also becomes the password of the cluster.
	User, Password string
	// ServeArgs are appended to each node's command line.
	ServeArgs []string
	// TLS, if not nil, is used to ask nodes whether they are ready, whether or not they use TLS already. ServeArgs
	// determine what the nodes use.
	TLS *tlsconfig.Keeper
	// Hosts are the addresses on which the nodes listen, by number; the default is 127.0.0.1. A node on an address
	// beyond loopback gets --insecure-listen, so the address should be in a network made for the cluster.
	Hosts []string
	// Gated are the numbers of nodes that the others reach through a proxy in this process, so that Node.Cut can
	// partition them without root privileges. They must be on loopback, and among the nodes with which the cluster
	// starts. If such a node is down, the proxy closes connections instead of refusing them.
	Gated []int
	// DataDirs are the nodes' data directories, by number; the default is a directory within Dir.
	DataDirs []string
	// Wrap, if not nil, may change the command of a node's process before it starts, for example to run it in a network
	// namespace. The changed command must become the node by exec, because signals go to the process itself.
	Wrap func(n *Node, cmd *exec.Cmd) error
	// Restart starts nodes again that end without Kill, Terminate or Stop.
	Restart bool
	// RestartHung starts nodes again that their Sentinel watchdog has killed.
	RestartHung bool
	// OnEvent, if not nil, is called when processes end or are started again. It must not block.
	OnEvent func(Event)
}

// Event is the end or the restart of a node's process.
type Event struct {
	Node *Node
	// Started means that the node was restarted automatically. Otherwise its process has ended, with Err.
	Started bool
	Err     error
	// Meant means that the process was ended by a method of this package.
	Meant bool
	// Hung means that the Sentinel watchdog has killed the process. It is set only with Options.RestartHung.
	Hung bool
}

// Cluster is a running local cluster.
type Cluster struct {
	// Nodes are all nodes, by number: Nodes[0] is node 1. Join appends to it.
	Nodes []*Node
	// Resumed means that the directory already contained the cluster.
	Resumed bool
	// Lost are nodes whose data directories were empty when the cluster was resumed. The same number of new nodes has
	// joined. The lost ones have not been declared dead yet.
	Lost []*Node
	// PortTaken is the address from Options.FirstPort on that was taken, so that other ports were chosen; empty if none
	// was.
	PortTaken string

	options Options
	client  transport.Client // for peer ports
	// for HTTP ports, with or without TLS; it keeps no connections, because nodes come and go
	http     *http.Client
	layoutMu sync.Mutex // protects layout and its file
	layout   *layout
	lock     *os.File
	spawner  *spawner
	group    sync.WaitGroup
	stopped  chan struct{}
	once     sync.Once
}

// Start starts a process for every node and returns once they form a cluster. It resumes the cluster in options.Dir if
// there is one, and otherwise creates one. If it fails, it leaves no process running.
func Start(ctx context.Context, options Options) (*Cluster, error) {
	dir, err := filepath.Abs(options.Dir)
	if err != nil {
		return nil, fmt.Errorf("find %s: %w", options.Dir, err)
	}
	options.Dir = dir
	lock, err := lockDir(dir)
	if err != nil {
		return nil, err
	}
	kept, err := readLayout(dir)
	joining := 0
	// A resumed cluster starts with its stored nodes, and additional ones join afterwards. It cannot shrink here.
	// joining is -len(kept.Nodes) if options.Nodes was zero, which accepts the stored number.
	if err == nil && kept != nil {
		joining, options.Nodes = options.Nodes-len(kept.Nodes), len(kept.Nodes)
		if err = errors.Join(kept.checkPorts(&options), kept.checkPortsFree()); joining < 0 &&
			joining != -len(kept.Nodes) {
			err = fmt.Errorf("%s holds a cluster of %d nodes, not %d: omit --nodes, or choose another directory",
				dir, len(kept.Nodes), len(kept.Nodes)+joining)
		}
	}
	if err != nil {
		return nil, errors.Join(err, filelock.Close(lock))
	}
	for attempt := 1; ; attempt++ {
		c, err := start(ctx, options, kept)
		if err == nil {
			c.lock = lock
			return c.joinAll(ctx, max(joining, 0)+len(c.Lost))
		}
		// Another process may take a port before the node listens on it. Only a new cluster that is free to choose its
		// ports can retry with other ones.
		if kept != nil || options.RequirePorts || attempt == startAttempts || !errors.Is(err, errPortTaken) {
			return nil, errors.Join(err, filelock.Close(lock))
		}
	}
}

// errPortTaken is the error of a first start if another process takes a port after it was chosen.
var errPortTaken = errors.New("a port was taken meanwhile")

// start makes one attempt to start the nodes' processes and form a cluster. kept is the stored layout of a cluster to
// resume, or nil for a new cluster. After an error no process is left running.
func start(ctx context.Context, options Options, kept *layout) (*Cluster, error) {
	l, taken := kept, ""
	if l == nil {
		if options.Nodes == 0 {
			options.Nodes = DefaultNodes
		}
		if options.Nodes < 1 || options.Nodes > katakv.MaxNodes {
			return nil, fmt.Errorf("%d nodes: want 1 to %d", options.Nodes, katakv.MaxNodes)
		}
		var err error
		if l, taken, err = newLayout(&options); err != nil {
			return nil, err
		}
		// Check the settings before anything is started or written.
		if _, err := bootstrap.Plan(l.members(), options.bootstrap()); err != nil {
			return nil, fmt.Errorf("plan the cluster: %w", err)
		}
	}
	for i := range l.Nodes {
		if err := l.Nodes[i].assignSentinel(&options); err != nil {
			return nil, err
		}
	}
	c := &Cluster{
		options: options, layout: l, Resumed: kept != nil, PortTaken: taken, spawner: newSpawner(),
		stopped: make(chan struct{}),
	}
	c.setDialer()
	for _, n := range l.Nodes {
		c.add(n)
	}
	err := c.startNodes(ctx)
	// A new layout is stored only once all nodes answer, so that a failed start does not fix unusable ports. A resumed
	// layout is stored again because its Sentinel ports may have changed.
	if err == nil && (kept == nil || options.Sentinel) {
		c.layoutMu.Lock()
		err = l.write(options.Dir)
		c.layoutMu.Unlock()
	}
	// create also resumes a cluster, but only one that still has its original nodes, each with its data.
	changed := l.changed()
	if err == nil && !changed {
		err = c.create(ctx)
		if wiped := (*bootstrap.WipedError)(nil); errors.As(err, &wiped) {
			changed, err = true, nil
		}
	}
	if err == nil && changed {
		err = c.resumeChanged(ctx)
	}
	if err != nil {
		c.Stop()
		return nil, err
	}
	return c, nil
}

// setDialer sets up the dialer for peer ports and the HTTP client with which this process polls the nodes. With
// Options.TLS it prefers TLS, but also reaches nodes that do not use TLS yet.
func (c *Cluster) setDialer() {
	c.client = transport.Client{Dial: transport.DialTCP, Credentials: c.login}
	if keeper := c.options.TLS; keeper != nil {
		c.client.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return keeper.Dial(ctx, tlsconfig.Prefer, address, transport.DialTCP)
		}
	}
	c.http = &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return c.client.Dial(ctx, address)
		},
	}}
}

// nth returns the entry of a node, whose number starts from 1, or the default if there is none.
func nth(list []string, id int, otherwise string) string {
	if id > len(list) || list[id-1] == "" {
		return otherwise
	}
	return list[id-1]
}

// startNodes starts every process and waits until each answers. It first opens the gates: the TCP proxies through which
// some nodes can later be partitioned.
func (c *Cluster) startNodes(ctx context.Context) error {
	if err := c.openGates(); err != nil {
		return err
	}
	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	for _, n := range c.Nodes {
		if err := n.WaitAnswering(ctx); err != nil {
			if c.Resumed && !n.Running() && len(c.Nodes) > 2 {
				err = fmt.Errorf("%w\nIf the other nodes are healthy, move %s away, and a new node will replace "+
					"this one",
					err, filepath.Dir(n.Log))
			}
			return err
		}
	}
	return nil
}

// create makes the nodes a cluster, unless they are one already.
func (c *Cluster) create(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	options := c.options.bootstrap()
	for _, n := range c.Nodes {
		options.Peers = append(options.Peers, n.Peer)
	}
	ownsDefaultUser := cmp.Or(c.options.User, katakv.DefaultUser) == katakv.DefaultUser
	if ownsDefaultUser && !c.Resumed { // resumed nodes apply their password themselves
		options.User = auth.InitialUser(c.options.Password)
	}
	if _, err := bootstrap.Create(ctx, c.owner().AskAll, options); err != nil {
		return fmt.Errorf("create the cluster: %w", err)
	}
	return nil
}

// bootstrap returns the settings of the cluster, without its nodes.
func (o *Options) bootstrap() bootstrap.Options {
	return bootstrap.Options{
		Cluster: bootstrap.NewClusterID(rand.Reader), TokenKey: auth.NewTokenKey(), Shards: o.Shards,
		Replicas: o.Replicas, MaxValueBytes: o.MaxValueBytes,
		Consistency: o.Consistency, RequestRetention: o.RequestRetention, StrongReads: o.StrongReads,
	}
}

// SetCluster sets the settings of the cluster.
func (o *Options) SetCluster(settings bootstrap.Options) {
	o.Shards, o.Replicas, o.MaxValueBytes = settings.Shards, settings.Replicas, settings.MaxValueBytes
	o.Consistency, o.RequestRetention, o.StrongReads = settings.Consistency, settings.RequestRetention,
		settings.StrongReads
}

// processExited handles the end of a node's process: it reports an [Event], and restarts the node if the options ask
// for that. meant says that this package has ended the process on purpose. A node that has exited because it was
// removed from the cluster is dropped from the layout, and never restarted.
func (c *Cluster) processExited(n *Node, p *process, meant bool) {
	removed := strings.Contains(n.LogTail(), removedMessage)
	if removed {
		c.removeFromLayout(n)
	}
	if c.stopping() {
		return
	}
	hung := p.watchdog != nil && <-p.watchdog.fired
	c.notify(Event{Node: n, Err: p.err, Meant: meant, Hung: hung})
	if (c.options.Restart || hung) && !meant && !removed {
		c.group.Go(func() { c.restart(n) })
	}
}

// restart starts a node again after restartDelay.
func (c *Cluster) restart(n *Node) {
	if clock.SleepUnless(c.stopped, restartDelay) && n.Start() == nil {
		c.notify(Event{Node: n, Started: true})
	}
}

func (c *Cluster) notify(e Event) {
	if c.options.OnEvent != nil {
		c.options.OnEvent(e)
	}
}

func (c *Cluster) stopping() bool {
	select {
	case <-c.stopped:
		return true
	default:
		return false
	}
}

// Stop asks every process to stop, kills those that take too long, and waits until all have ended. It may be called
// more than once.
func (c *Cluster) Stop() {
	c.once.Do(func() {
		close(c.stopped)
		for _, n := range c.Nodes {
			n.mu.Lock() // waits for a Start in progress; later ones are refused
			p := n.mu.process
			n.mu.Unlock()
			if p != nil && !p.ended() {
				_ = p.cmd.Process.Signal(syscall.SIGTERM)
				// A paused process handles SIGTERM only after it is resumed.
				_ = p.cmd.Process.Signal(syscall.SIGCONT)
			}
		}
		deadline := time.After(stopTimeout)
		for _, n := range c.Nodes {
			p := n.lastProcess()
			if p == nil {
				continue
			}
			select {
			case <-p.done:
			case <-deadline:
				c.killAll()
				<-p.done
			}
		}
		c.closeGates()
		c.group.Wait()
		c.spawner.stop()
		if c.lock != nil {
			_ = filelock.Close(c.lock)
		}
	})
}

func (c *Cluster) killAll() {
	for _, n := range c.Nodes {
		if p := n.lastProcess(); p != nil && !p.ended() {
			_ = p.cmd.Process.Kill()
		}
	}
}

// spawner starts all processes from one thread: the kernel sends the parent-death signal when the thread that started a
// process ends, not only when the whole parent process does.
type spawner struct {
	tasks chan func()
	done  chan struct{}
}

// newSpawner starts the goroutine that spawns all node processes. It is locked to its OS thread until stop, because
// Linux kills a child with a parent-death signal as soon as the thread that spawned it ends.
func newSpawner() *spawner {
	s := &spawner{tasks: make(chan func()), done: make(chan struct{})}
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		defer close(s.done)
		for f := range s.tasks {
			f()
		}
	}()
	return s
}

// run calls f on that thread and returns its result.
func (s *spawner) run(f func() error) error {
	result := make(chan error, 1)
	s.tasks <- func() { result <- f() }
	return <-result
}

func (s *spawner) stop() {
	close(s.tasks)
	<-s.done
}

// exitError returns an error with the reason for the end of a node's process and the last lines of its log. If the log
// shows that a port was in use, the error wraps errPortTaken, so that [Start] can retry with other ports.
func (n *Node) exitError(p *process) error {
	tail := strings.TrimSpace(n.LogTail())
	if strings.Contains(tail, syscall.EADDRINUSE.Error()) {
		return fmt.Errorf("node %d: %w: %s", n.ID, errPortTaken, tail)
	}
	if p.err == nil { // exit code 0, although nobody asked it to stop
		return fmt.Errorf("node %d stopped; the end of its log %s:\n%s", n.ID, n.Log, tail)
	}
	return fmt.Errorf("node %d ended (%w); the end of its log %s:\n%s", n.ID, p.err, n.Log, tail)
}
