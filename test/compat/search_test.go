package compat

import (
	"bufio"
	"bytes"
	"io"
	"math"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
)

// searchPython has RedisVL and Redis OM; .ci/install installs it.
const searchPython = "../../.bin/redisvl/bin/python3"

var installSearchNode = sync.OnceValue(func() error { return installPackages("search") })

// TestSearchFrameworks runs unmodified frameworks in database 0 while nodes are killed. They are connected to the node
// that survives, retry nothing, and must see neither an error nor a stale result.
func TestSearchFrameworks(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	to, _ := startKatakv(t)
	to.spreadLeaders(t)
	// Every framework finishes some rounds before the kill, without the node, and after its return.
	survive := func(node *localNode, rounds int64, running ...*framework) {
		awaitRounds(rounds, running)
		if err := syscall.Kill(node.PID, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		awaitRounds(rounds, running)
		waitUntil(t, "the end of a node", func() bool { return syscall.Kill(node.PID, 0) != nil })
		node.start(t)
		awaitRounds(rounds, running)
		for _, f := range running {
			_ = f.in.Close()
		}
		for _, f := range running {
			t.Run(f.name, func(t *testing.T) { f.check(t, 3*rounds) })
		}
	}
	node := func(name string, args ...string) *framework {
		return startFramework(t, name, to.plain[2], installSearchNode, "node", args...)
	}
	python := func(name, program string) *framework {
		return startFramework(t, name, to.plain[2], works(searchPython, "--version"), searchPython, "-B", program)
	}
	survive(to.nodes[0], 2,
		node("LangGraph", "search/langgraph.mjs"),
		node("LangChain", "search/langchain.mjs"),
		node("mem0", "search/mem0.mjs"),
		node("Redis OM for Node", "search/om.mjs"),
		python("Redis OM for Python", "search/om.py"),
		python("RedisVL", "search/vl.py"))
	// The suite needs the database to itself.
	survive(to.nodes[1], 200, node("LangGraph conformance", "search/node_modules/vitest/vitest.mjs", "run",
		"--root=search", "--globals", "--pool=threads", "--disableConsoleIntercept", "--testTimeout=0", "--hookTimeout=0"))
}

// framework is a running program of the directory search. It repeats a round of work until its input is closed.
type framework struct {
	name    string
	lacking error // what is not installed
	cmd     *exec.Cmd
	in      io.Closer
	rounds  atomic.Int64
	ended   atomic.Bool // the fields below are complete

	out, complaints bytes.Buffer
	err             error
}

func startFramework(t *testing.T, name, addr string, lacks func() error, program string, args ...string) *framework {
	t.Helper()
	f := &framework{name: name, lacking: lacks(), in: io.NopCloser(nil)}
	if f.lacking != nil {
		f.ended.Store(true)
		return f
	}
	f.cmd = exec.CommandContext(t.Context(), program, args...)
	f.cmd.Stderr = &f.complaints
	// The environment is not inherited, because it could enable tracing or name other servers.
	f.cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "NO_COLOR=1", "NODE_NO_WARNINGS=1", "PYTHONWARNINGS=ignore",
		"KATAKV_URL=redis://" + addr, "REDIS_OM_URL=redis://" + addr,
	}
	out, err := f.cmd.StdoutPipe()
	if err == nil {
		f.in, err = f.cmd.StdinPipe()
	}
	if err == nil {
		err = f.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if strings.HasSuffix(lines.Text(), "round done") {
				f.rounds.Add(1)
			} else {
				f.out.WriteString(lines.Text() + "\n")
			}
		}
		f.err = f.cmd.Wait()
		f.ended.Store(true)
	}()
	return f
}

// awaitRounds waits until each framework has finished more rounds, or has ended.
func awaitRounds(more int64, running []*framework) {
	var group sync.WaitGroup
	for _, f := range running {
		goal := f.rounds.Load() + more
		group.Go(func() { f.await(goal) })
	}
	group.Wait()
}

// await kills a framework that stops making progress.
func (f *framework) await(goal int64) {
	for n := f.rounds.Load(); n < goal && !f.ended.Load(); n = f.rounds.Load() {
		if !holdsWithin(stallTimeout, func() bool { return f.rounds.Load() > n || f.ended.Load() }) {
			_ = f.cmd.Process.Kill()
		}
	}
}

// check also fails on anything in the standard error, because some frameworks log errors instead of returning them.
func (f *framework) check(t *testing.T, rounds int64) {
	if f.lacking != nil {
		missing(t, f.lacking.Error())
	}
	f.await(math.MaxInt64)
	t.Logf("%d rounds", f.rounds.Load())
	if f.err != nil || f.complaints.Len() > 0 || f.rounds.Load() < rounds {
		t.Errorf("%v\n%.4000s\n%.8000s", f.err, &f.out, &f.complaints)
	}
}
