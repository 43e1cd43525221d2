package model

import (
	"context"
	"flag"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
)

const (
	// sources is the directory with the models, seen from this one.
	sources = "../../docs/models"

	// refuteDepth bounds the length of the histories among which a counterexample is looked for.
	refuteDepth = "-m400"
	// verifyDepth is longer than any history without a repetition; a run that reaches it fails.
	verifyDepth = "-m1000000"
)

var (
	errorsFound  = regexp.MustCompile(`errors: (\d+)`)
	statesStored = regexp.MustCompile(`(?m)^\s*(\d+(?:\.\d+e\+\d+)?) states, stored`)
)

var hunt = flag.Duration("hunt", 0, "how long TestLargeBounds searches")

// bound is one size at which the model is verified.
type bound struct {
	name    string
	defines []string
	compile []string // options of the compiler that builds the checker
	full    bool     // only in a hunt, and where figures are measured
	partial bool     // hashed and bounded in time: a search for counterexamples, no verification
}

// rule is a rule of a protocol by the definition that leaves it out, with bounds in which that goes wrong.
type rule struct {
	name    string
	defines []string
}

// models are the models, with the bounds in which they are verified and all their rules.
var models = []struct {
	file   string
	bounds []bound
	rules  []rule
}{
	{"liveness.pml", livenessBounds, livenessRules},
	{"moments.pml", momentBounds, momentRules},
	{"transactions.pml", transactionBounds, transactionRules},
	{"executor.pml", executorBounds, executorRules},
}

var livenessBounds = []bound{
	{name: "two terms, clocks that drift", defines: []string{"TERMS=2", "CRASHES=0"}},
	{name: "joint configuration that shrinks", defines: []string{"TERMS=2", "CRASHES=0", "SAME_RATE", "JOINT=1"}},
	{name: "joint configuration that grows", defines: []string{"TERMS=2", "CRASHES=0", "SAME_RATE", "JOINT=2"}},
	{
		name: "late answers", full: true,
		defines: []string{"TERMS=2", "CRASHES=0", "SAME_RATE", "LATE_ANSWERS"}, compile: []string{"-DCOLLAPSE"},
	},
	{
		name: "a voter of the leader crashes", full: true,
		defines: []string{"TERMS=2", "CRASHES=1", "SAME_RATE", "MORTAL_NODE=1"},
	},
	{
		name: "another follower crashes", full: true,
		defines: []string{"TERMS=2", "CRASHES=1", "SAME_RATE", "MORTAL_NODE=2"},
	},
	{
		name: "three terms, a crash, everything late, hashed", full: true, partial: true,
		defines: []string{"TERMS=3", "CRASHES=1", "LATE_ANSWERS", "LATE_PROBES"}, compile: []string{"-DBITSTATE"},
	},
}

// livenessRules have the smallest bounds in which leaving out a rule goes wrong.
var livenessRules = []rule{
	{"NO_APPEND_CONDITION", []string{"TERMS=2", "CRASHES=0"}},
	{"NO_SERIES_MATCH", []string{"TERMS=2", "CRASHES=0", "SERIES=2", "SAME_RATE"}},
	{"NO_EARLY_STAMP", []string{"TERMS=2", "CRASHES=0"}},
	{"NO_SEND_TIME", []string{"TERMS=2", "CRASHES=0", "LATE_ANSWERS", "SAME_RATE"}},
	{"NO_DRIFT_ALLOWANCE", []string{"TERMS=2", "CRASHES=0"}},
	{"NO_WITHHOLDING", []string{"TERMS=2", "CRASHES=0"}},
	{"NO_CORE", []string{"TERMS=2", "CRASHES=0"}},
	{"NO_PATIENCE", []string{"TERMS=2", "CRASHES=0"}},
	{"NO_WAIT", []string{"TERMS=2", "CRASHES=1", "SAME_RATE"}},
	{"NO_GIVING_UP", []string{"TERMS=2", "CRASHES=0"}},
	{"NO_STOP_BEFORE_REVOKING", []string{"TERMS=2", "CRASHES=0"}},
	{"NO_OWN_ENTRY", []string{"TERMS=3", "CRASHES=0", "SAME_RATE"}},
	{"NO_BOTH_HALVES", []string{"TERMS=2", "CRASHES=0", "SAME_RATE", "JOINT=1"}},
	{"NO_BOTH_HALVES", []string{"TERMS=2", "CRASHES=0", "SAME_RATE", "JOINT=2"}},
}

var momentBounds = []bound{
	{name: "two shards, two lost leaders"},
	{name: "three shards, three lost leaders", defines: []string{"SHARDS=3", "CLIENTS=3", "LOSSES=3"}},
}

var momentRules = []rule{
	{name: "NO_CHECK"}, {name: "NO_ORDER"}, {name: "NO_COMMIT"}, {name: "NO_STRONG_READ"},
	{name: "SHOW_CUT"}, // not a rule: without any cut nothing would be checked
}

var transactionBounds = []bound{
	{name: "two slots"},
	{name: "three slots", defines: []string{"SLOTS=3"}},
	{name: "two transactions", defines: []string{"TRANSACTIONS=2", "FINISHERS=0"}},
	{name: "two finishers", full: true, defines: []string{"FINISHERS=2"}},
	{
		name: "two transactions with finishers", full: true,
		defines: []string{"TRANSACTIONS=2"}, compile: []string{"-DCOLLAPSE"},
	},
}

var transactionRules = []rule{
	{name: "NO_REFUSAL"}, {name: "NO_PRIMARY_REFUSAL"}, {name: "NO_LIMIT"}, {name: "NO_WAITING_FOR_ALL"},
	{name: "NO_ASKING"}, {name: "NO_KEPT_DECISION"}, {name: "NO_LAST_QUESTION"},
	{name: "NO_SLOTS"}, {name: "NO_READ_WAIT"}, {name: "NO_WRITE_WAIT"}, {name: "NO_DATES"}, {name: "NO_SETTLED"},
	{name: "NO_RECORD"}, {name: "NO_KEPT_RECORD"},
	{"NO_READ_PARTICIPANT", []string{"TRANSACTIONS=2", "FINISHERS=0"}},
	{name: "SHOW_COMMIT"}, // not a rule: without a commit nothing would be checked
}

var executorBounds = []bound{
	{name: "a group of two, three other writes", defines: []string{"WRITES=3"}},
	{name: "two workers", full: true, defines: []string{"WORKERS=2", "MEMBERS=1", "WRITES=1"}},
}

var executorRules = []rule{
	{name: "NO_VALIDATION"}, {name: "NO_VALIDATED_ERRORS"}, {name: "NO_ABSENCE"}, {name: "NO_READ_KEYS"},
	{name: "NO_SAVEPOINT"}, {name: "NO_LATE_REPLY"}, {name: "NO_RESERVATION"}, {name: "NO_FRESH_READ"},
	{name: "NO_DISTRUST"}, {"NO_LOCK_WAIT", []string{"WORKERS=2", "MEMBERS=1", "WRITES=0"}},
	{name: "SHOW_RETRY"}, // not a rule: without a second attempt reservations would not be checked
}

// TestRightModelHolds verifies the models as they are.
func TestRightModelHolds(t *testing.T) {
	spin, compiler := tools(t)
	for _, m := range models {
		for _, b := range m.bounds {
			t.Run(m.file+" "+b.name, func(t *testing.T) {
				if b.full && !require.Full() {
					t.Skipf("takes long: `make hunt` or %s=1 runs it", require.FullEnv)
				}
				b.verify(t.Context(), t, spin, compiler, m.file)
			})
		}
	}
}

// TestLargeBounds verifies the large bounds, in an order that the seed selects, until the time of -hunt is up.
func TestLargeBounds(t *testing.T) {
	if *hunt == 0 {
		t.Skip("run by `make hunt`")
	}
	spin, compiler := tools(t)
	ctx, cancel := context.WithTimeout(t.Context(), *hunt)
	defer cancel()
	var large []func()
	for _, m := range models {
		for _, b := range m.bounds {
			if b.full {
				large = append(large, func() {
					t.Run(m.file+" "+b.name, func(t *testing.T) { b.verify(ctx, t, spin, compiler, m.file) })
				})
			}
		}
	}
	for _, i := range rand.New(rand.NewPCG(require.Seed(t), 0)).Perm(len(large)) {
		large[i]()
	}
}

// verify wants no counterexample within the bound.
func (b *bound) verify(ctx context.Context, t *testing.T, spin, compiler, file string) {
	options := append([]string{"-O2"}, b.compile...)
	args := []string{verifyDepth, "-w23"}
	if b.partial {
		args = []string{"-m20000", "-w30", "-Q3"} // minutes
	}
	report := check(ctx, t, build(ctx, t, spin, compiler, file, b.defines, options), args)
	if n := found(t, report); n != 0 {
		t.Fatalf("%d counterexamples, want none:\n%s", n, report)
	}
	if !b.partial && strings.Contains(report, "max search depth too small") {
		t.Fatalf("the search is not exhaustive:\n%s", report)
	}
	t.Logf("%.0f states", stored(t, report))
}

// TestEachRuleIsNeeded leaves out one rule after the other and wants a counterexample each time.
func TestEachRuleIsNeeded(t *testing.T) {
	spin, compiler := tools(t)
	for _, m := range models {
		text, err := os.ReadFile(filepath.Join(sources, m.file))
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range m.rules {
			t.Run(r.name+" "+strings.Join(r.defines, " "), func(t *testing.T) {
				checker := build(t.Context(), t, spin, compiler, m.file, append([]string{r.name}, r.defines...), []string{"-O0"})
				if report := check(t.Context(), t, checker, []string{refuteDepth, "-w20"}); found(t, report) == 0 {
					t.Fatalf("%s goes unpunished:\n%s", r.name, report)
				}
			})
		}
		for _, name := range regexp.MustCompile(`\bNO_[A-Z_]*[A-Z]\b`).FindAllString(string(text), -1) {
			if !slices.ContainsFunc(m.rules, func(r rule) bool { return r.name == name }) {
				t.Errorf("%s can be left out of %s, and no test leaves it out", name, m.file)
			}
		}
	}
}

// tools returns the paths of spin and of the compiler that it needs.
func tools(t *testing.T) (spin, compiler string) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes long: left out by -short")
	}
	spin, err := exec.LookPath("spin")
	require.Available(t, err)
	compiler, err = exec.LookPath("gcc")
	require.Available(t, err)
	return spin, compiler
}

// build makes a checker of the model with some definitions and returns its path.
func build(ctx context.Context, t *testing.T, spin, compiler, file string, defines, options []string) string {
	t.Helper()
	dir := t.TempDir()
	model, err := filepath.Abs(filepath.Join(sources, file))
	if err != nil {
		t.Fatal(err)
	}
	args := []string{"-a"}
	for _, d := range defines {
		args = append(args, "-D"+d)
	}
	run(ctx, t, dir, spin, append(args, model)...)
	options = append(options, "-w", "-DSAFETY", "-DMEMLIM=3500", "-o", "pan", "pan.c")
	run(ctx, t, dir, compiler, options...)
	return filepath.Join(dir, "pan")
}

// check runs a checker and returns its report. It fails the test when the search ended early.
func check(ctx context.Context, t *testing.T, checker string, args []string) string {
	t.Helper()
	report := run(ctx, t, filepath.Dir(checker), checker, args...)
	if strings.Contains(report, "reached -DMEMLIM") {
		t.Fatalf("the search ran out of memory:\n%s", report)
	}
	return report
}

// run calls a tool in dir and returns what it said.
func run(ctx context.Context, t *testing.T, dir, tool string, args ...string) string {
	t.Helper()
	command := exec.CommandContext(ctx, tool, args...)
	command.Dir = dir
	out, err := command.CombinedOutput()
	if err != nil && ctx.Err() != nil {
		t.Skip("not finished within the time of -hunt") // a checker exits at its first counterexample
	}
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", filepath.Base(tool), strings.Join(args, " "), err, out)
	}
	return string(out)
}

// found returns how many counterexamples a report tells of.
func found(t *testing.T, report string) int {
	t.Helper()
	m := errorsFound.FindStringSubmatch(report)
	if m == nil {
		t.Fatalf("the report has no count of errors:\n%s", report)
	}
	n, err := strconv.Atoi(m[1])
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// stored returns how many states a report says were visited.
func stored(t *testing.T, report string) float64 {
	t.Helper()
	m := statesStored.FindStringSubmatch(report)
	if m == nil {
		t.Fatalf("the report has no count of states:\n%s", report)
	}
	n, err := strconv.ParseFloat(m[1], 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
