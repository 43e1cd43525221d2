package supervisor

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/spool"
	"github.com/katakv/katakv/internal/store/command"
)

const (
	// checkInterval is how often a running script is checked.
	checkInterval = time.Millisecond
	// holdsCoreAfter is the run time from which a script counts as large work of its core. It is well below the time
	// after which a silent core counts as hung.
	holdsCoreAfter = 50 * time.Millisecond
	// shutdownTimeout replaces script-timeout on a node that is stopping. Docker kills a container 10 s after its stop,
	// and the node still has to write its snapshot.
	shutdownTimeout = time.Second
	// largeShare is the part of a script's memory limit, as a divisor, that any number of scripts may hold at a time.
	// Fewer than that many run outside the cores.
	largeShare = 16
)

// Config configures a [Supervisor].
type Config struct {
	Memory   command.ScriptMemory
	Topology func() *router.Topology
	Spool    *spool.Spool
	// Peers carries kills to the other nodes.
	Peers *activity.Hub
	// Logger and Refused must not block. Refused receives the limit errors that scripts have caught.
	Logger  *slog.Logger
	Refused func(command string, err *katakv.Error)
}

// Supervisor implements [command.ScriptSupervisor] for scripts that run outside the cores.
type Supervisor struct {
	cfg      Config
	stopping atomic.Bool
	// large has a token while a script outside the cores holds more than its largeShare.
	large chan struct{}

	mu struct {
		sync.Mutex
		running map[*command.ScriptRun]*script
	}
}

// script is a run that has been checked at least once.
type script struct {
	function, committed bool
	began               time.Duration
	// ended is closed under the supervisor's lock, which also guards killed.
	ended  chan struct{}
	killed *katakv.Error
	// logged and large belong to the script's goroutine.
	logged, large bool
}

// New returns a supervisor, and makes it answer the kills of other nodes.
func New(cfg Config) *Supervisor {
	s := &Supervisor{cfg: cfg, large: make(chan struct{}, 1)}
	s.mu.running = make(map[*command.ScriptRun]*script)
	activity.Handle(cfg.Peers, activity.QueryKillScripts, s.killLocal)
	return s
}

// BeginShutdown ends the scripts that would delay the shutdown of the node.
func (s *Supervisor) BeginShutdown() { s.stopping.Store(true) }

// Memory implements [command.ScriptSupervisor].
func (s *Supervisor) Memory() command.ScriptMemory { return s.cfg.Memory }

// Swallowed implements [command.ScriptSupervisor].
func (s *Supervisor) Swallowed(spec *command.Spec, err *katakv.Error) {
	s.cfg.Refused(spec.FullName(), err)
}

// Spool implements [command.ScriptSupervisor].
func (s *Supervisor) Spool(e command.Encoding, write func(command.ResultWriter)) command.Reply {
	return s.cfg.Spool.Result(e, s.cfg.Memory.HeldBytes, write)
}

// Poll implements [command.ScriptSupervisor].
func (s *Supervisor) Poll(run *command.ScriptRun) *katakv.Error {
	if !checkDue(run) {
		return nil
	}
	_, err := s.check(run)
	return err
}

func checkDue(run *command.ScriptRun) bool {
	now := clock.Monotonic()
	if run.Began == 0 {
		run.Began = now
	}
	return now-max(run.Began, run.Checked) >= checkInterval
}

// check registers a run, and returns the error with which it must end, if any.
func (s *Supervisor) check(run *command.ScriptRun) (*script, *katakv.Error) {
	run.Checked = clock.Monotonic()
	if run.Began == 0 {
		run.Began = run.Checked
	}
	s.mu.Lock()
	x := s.mu.running[run]
	if x == nil {
		x = &script{
			function: run.Program.IsFunction(), committed: run.Committed, began: run.Began, ended: make(chan struct{}),
		}
		s.mu.running[run] = x
	}
	killed := x.killed
	s.mu.Unlock()

	if !x.logged && s.isSlow(run) {
		x.logged = true
		s.cfg.Logger.Warn("a script has exceeded busy-reply-threshold: wait, or end it with "+killCommand(x.function),
			"script", run.Program.Name())
	}
	switch age := run.Checked - run.Began; {
	case run.Committed:
	case age > s.cfg.Topology().Map.Settings.ScriptTimeLimit():
		return x, command.ErrScriptTimeout
	case age > shutdownTimeout && s.stopping.Load():
		return x, command.ErrScriptShutdown
	}
	return x, killed
}

// isSlow reports whether a run had exceeded busy-reply-threshold at its last check.
func (s *Supervisor) isSlow(run *command.ScriptRun) bool {
	threshold := s.cfg.Topology().Map.Settings.BusyAfter()
	return threshold > 0 && run.Checked-run.Began >= threshold
}

// Hold implements [command.ScriptSupervisor]. Scripts that need much memory run one at a time. The wait counts as run
// time, and the script can be killed meanwhile.
func (s *Supervisor) Hold(run *command.ScriptRun, bytes int) *katakv.Error {
	if bytes <= s.cfg.Memory.HeldBytes/largeShare {
		return nil
	}
	x, err := s.check(run)
	for err == nil && !x.large {
		select {
		case s.large <- struct{}{}:
			x.large = true
		case <-clock.After(holdsCoreAfter):
			_, err = s.check(run)
		}
	}
	return err
}

// End implements [command.ScriptSupervisor].
func (s *Supervisor) End(run *command.ScriptRun) *katakv.Error {
	if run.Checked == 0 {
		return nil
	}
	s.mu.Lock()
	x := s.mu.running[run]
	delete(s.mu.running, run)
	close(x.ended)
	killed := x.killed
	s.mu.Unlock()
	if x.large {
		<-s.large
	}
	return killed
}

// OnCore returns the supervisor for the scripts of one core. While a script holds that core, attend is called on it
// about once a millisecond. busy is the error for waiting requests, or nil if they should continue to wait.
func (s *Supervisor) OnCore(attend func(busy *katakv.Error)) command.ScriptSupervisor {
	return &onCore{s, attend}
}

type onCore struct {
	*Supervisor
	attend func(busy *katakv.Error)
}

// Poll implements [command.ScriptSupervisor].
func (c *onCore) Poll(run *command.ScriptRun) *katakv.Error {
	if !checkDue(run) {
		return nil
	}
	x, err := c.check(run)
	switch {
	case err != nil:
	case c.isSlow(run) && !run.Committed:
		c.attend(busyError(x.function))
	case run.Checked-run.Began >= holdsCoreAfter:
		c.attend(nil)
	}
	return err
}

// Hold implements [command.ScriptSupervisor]. A core never waits, and runs only one script at a time.
func (*onCore) Hold(*command.ScriptRun, int) *katakv.Error { return nil }
