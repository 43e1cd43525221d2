package tour

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/ops/bulkload"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// stepTimeout limits the start of the cluster, and each step, including the wait until the cluster is ready.
	stepTimeout = 2 * time.Minute

	// requestTimeout is how long nodes wait for a leader before they refuse a request. It is short, because the tour
	// waits for a refusal.
	requestTimeout = 2 * time.Second

	// cutNode is the node that the tour can partition. It is never the one that the tour kills.
	cutNode = 3
)

// Options configure a tour.
type Options struct {
	// Binary is the katakv executable, Dir an empty directory for the cluster.
	Binary, Dir, Version string
	// Auto runs all steps without asking. Otherwise the user's choices are read from In.
	Auto bool
	In   io.Reader
	// Steps are the names or numbers of the steps to run, in their usual order; none means all.
	Steps []string
	// Out receives the output. Width returns its width in columns, zero if it is no terminal. Colour enables colours.
	Out    io.Writer
	Width  func() int
	Colour bool
	// Follow sends a command and returns its reply and its journey.
	Follow func(ctx context.Context, conn *client.Conn, command ...any) (client.Value, journey.Report, error)
}

// step is a part of the tour.
type step struct {
	name, title string
	// lesson is what the step shows, in a sentence. byHand is a command that shows the same.
	lesson, byHand string
	run            func(t *tour, ctx context.Context) ([]Fact, error)
}

// steps are all steps, in order. init sets them, because the steps use the summary, which uses their names.
var steps []step

// init defines the steps of `katakv tour` in their usual order, each with the lesson that it shows and a command that
// shows the same by hand.
func init() {
	steps = []step{
		{
			name: "place", title: "Where keys live", run: (*tour).place,
			lesson: "All nodes find a key by a hash and the same table. " +
				"When a node joins, a quarter of the keys moves, not three quarters.",
			byHand: "katakv ring compare --nodes 3 --add 1",
		},
		{
			name: "put", title: "The journey of a PUT", run: (*tour).put,
			lesson: "A write is acknowledged when a majority of its shard's replicas have it on disk.",
			byHand: "katakv put user:101 Alice --journey",
		},
		{
			name: "kill", title: "A leader dies", run: (*tour).kill,
			lesson: "The others elect a new leader by themselves, and no acknowledged write is lost.",
			byHand: "kill -9 PID, beside katakv up",
		},
		{
			name: "stale", title: "A replica that has missed something", run: (*tour).stale,
			lesson: "A replica that is cut off may return an old value for an eventual read, " +
				"but never for a read with a newer session token.",
			byHand: "katakv get user:101 --consistency session --session TOKEN",
		},
		{
			name: "cost", title: "What freshness costs", run: (*tour).cost,
			lesson: "A strong read takes time of the one node that leads its key. " +
				"Every replica can serve session and eventual reads.",
			byHand: "katakv get user:101 --consistency eventual --journey",
		},
		{
			name: "join", title: "A fourth node arrives", run: (*tour).join,
			lesson: "It gets its fair share of the replicas, and nothing else moves.",
			byHand: "katakv serve --join PEER, then katakv status --wait",
		},
	}
}

// tour is a tour in progress.
type tour struct {
	options   Options
	screen    *screen
	cluster   *localcluster.Cluster
	functions []function
	summary   Summary
}

// Steps returns the list of steps for a help text.
func Steps() string {
	var text strings.Builder
	for i, s := range steps {
		fmt.Fprintf(&text, "  %d  %-6s %s\n", i+1, s.name, s.title)
	}
	return text.String()
}

// Plan returns the indexes of the named or numbered steps, in their usual order; all steps if names is empty.
func Plan(names []string) ([]int, error) {
	chosen := make([]bool, len(steps))
	for _, name := range names {
		i, known := choose(name, quit)
		if !known || i == quit {
			return nil, fmt.Errorf("there is no step %q; there are:\n%s", name, Steps())
		}
		chosen[i] = true
	}
	var plan []int
	for i := range steps {
		if chosen[i] || len(names) == 0 {
			plan = append(plan, i)
		}
	}
	return plan, nil
}

// Run starts a temporary cluster, runs the steps of `katakv tour` on it, and stops it. It returns the summary of the
// completed steps, also after an error. In an interactive tour, cancelling ctx is a normal way to leave and no error.
func Run(ctx context.Context, options Options) (*Summary, error) {
	began := clock.Monotonic()
	t := &tour{options: options, screen: &screen{out: options.Out, width: options.Width, colour: options.Colour}}
	t.summary = Summary{Version: options.Version, Date: clock.Wall(), Processors: runtime.NumCPU()}
	plan, err := Plan(options.Steps)
	if err == nil {
		err = t.open(ctx)
	}
	if t.cluster != nil {
		defer t.close()
	}
	if err == nil {
		err = t.runSteps(ctx, plan)
	}
	t.screen.clearProgress()
	t.summary.Took = clock.Monotonic() - began
	if ctx.Err() != nil {
		_, _ = fmt.Fprintln(t.screen.out) // after a question, or the ^C that the terminal shows
		t.screen.line("Interrupted.")
		if !options.Auto {
			err = nil
		}
	}
	if len(t.summary.Facts) > 0 {
		t.summary.show(t.screen)
	}
	return &t.summary, err
}

// open prints the tour's introduction, starts a local cluster of three nodes, and loads the keys. Node cutNode runs
// behind a proxy, so that a later step can partition it. t.cluster may be set even after an error.
func (t *tour) open(ctx context.Context) error {
	t.screen.heading("A tour of KataKV")
	t.screen.text("This tour starts a cluster of three nodes on this machine, each a process of its own, fills it " +
		"with real keys, shows where they are stored, and then injects faults. It deletes everything at the end. All " +
		"numbers are measured while you watch.")
	t.screen.block(Steps())
	t.screen.progress("Starting three nodes ...")
	began := clock.Monotonic()
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var err error
	t.cluster, err = localcluster.Start(ctx, localcluster.Options{
		Binary: t.options.Binary, Dir: t.options.Dir, Gated: []int{cutNode},
		ServeArgs: []string{"--request-timeout", requestTimeout.String()},
	})
	if err == nil {
		err = t.cluster.WaitReady(ctx)
	}
	if err == nil { // leaders must stay spread over all nodes, and not follow the tour's client to one
		even := &placement.SetLeaderPlacement{Placement: placement.LeadersEven}
		_, err = adminapi.Change(ctx, t.cluster.Nodes[0].HTTP, placement.Change{SetLeaderPlacement: even}, true)
	}
	if err != nil {
		return fmt.Errorf("start the cluster: %w", err)
	}
	t.screen.line("Three nodes are one cluster, and every shard has a leader: %s.",
		milliseconds(clock.Monotonic()-began))
	if t.functions, err = readFunctions(t.options.Binary); err != nil {
		return err
	}
	return t.loadKeys(ctx)
}

// loadKeys fills the cluster with the tour's sample data, and shows the progress and the throughput. Each function of
// this program becomes one JSON record, with the function's name as its key.
func (t *tour) loadKeys(ctx context.Context) error {
	text, err := records(t.functions)
	if err != nil {
		return err
	}
	config := bulkload.Config{Key: "name", ProgressInterval: 100 * time.Millisecond}
	for _, n := range t.cluster.Nodes {
		config.Addrs = append(config.Addrs, n.Plain)
	}
	all := len(t.functions)
	config.OnProgress = func(p bulkload.Progress) {
		t.screen.progress("Loading keys  %-30s %d of %d", bar(float64(p.Records)/float64(all), 30), p.Records, all)
	}
	began := clock.Monotonic()
	if _, err := bulkload.Write(ctx, strings.NewReader(text), config); err != nil {
		return fmt.Errorf("load the keys: %w", err)
	}
	took := clock.Monotonic() - began
	t.screen.line("%s keys are loaded, each on the disks of a majority: %s, %s a second.",
		thousands(all), milliseconds(took),
		thousands(int(float64(all)/took.Seconds())))
	t.screen.blankLine()
	t.screen.text("The keys are real: the names of all functions in this very program, such as %s.",
		t.functions[all/2].Name)
	return nil
}

// close ends all processes.
func (t *tour) close() {
	t.screen.progress("Stopping the nodes ...")
	t.cluster.Stop()
	t.screen.clearProgress()
}

// runSteps runs the steps of the plan, or those that the user chooses.
func (t *tour) runSteps(ctx context.Context, plan []int) error {
	var ask *userInput
	if !t.options.Auto {
		ask = newUserInput(t.options.In)
	}
	for at := plan[0]; at != quit; at = nextStep(plan, at) {
		if ask != nil {
			if at = t.askForStep(ctx, ask, at); at == quit {
				break
			}
		}
		if err := t.runStep(ctx, at); err != nil {
			return err
		}
	}
	return nil
}

// nextStep returns the next step of the plan after one, or quit.
func nextStep(plan []int, at int) int {
	for _, i := range plan {
		if i > at {
			return i
		}
	}
	return quit
}

// askForStep lets the user choose a step, and returns it or quit.
func (t *tour) askForStep(ctx context.Context, ask *userInput, next int) int {
	for {
		_, _ = fmt.Fprintf(t.screen.out, "  %s %d %s   %s ",
			t.screen.paint(strong, "Enter:"), next+1, steps[next].title,
			t.screen.paint(soft, fmt.Sprintf("1-%d: another step   q: leave", len(steps))))
		answer, more := ask.readLine(ctx)
		t.screen.afterBlank = false
		if !more {
			if ctx.Err() == nil { // the input has ended, as in a script
				_, _ = fmt.Fprintln(t.screen.out)
				t.screen.line("Nobody answers: standard input has ended. With --auto the tour goes on without asking.")
			}
			return quit
		}
		if at, known := choose(answer, next); known {
			return at
		}
		t.screen.line("There is no step %q.", strings.TrimSpace(answer))
	}
}

// runStep runs one step of the tour within stepTimeout, adds its facts to the summary, and prints its lesson. It first
// waits until all nodes are ready, because the previous step may have injected a fault.
func (t *tour) runStep(ctx context.Context, at int) error {
	s := &steps[at]
	t.screen.heading(fmt.Sprintf("%d  %s", at+1, s.title))
	ctx, cancel := context.WithTimeoutCause(ctx, stepTimeout, errors.New("it took too long"))
	defer cancel()
	err := t.cluster.WaitReady(ctx)
	var facts []Fact
	if err == nil {
		facts, err = s.run(t, ctx)
	}
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = errors.Join(cause, err)
		}
		return fmt.Errorf("%s: %w", strings.ToLower(s.title), err)
	}
	t.summary.record(s.name, facts)
	t.screen.lesson(s.lesson)
	return nil
}
