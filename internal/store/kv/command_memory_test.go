package kv_test

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/testbed/require"
)

const (
	// repeats values of largeBytes are five times heldBytes, so a command that keeps each of them exceeds its budget.
	repeats, largeBytes, heldBytes = 40, 256 << 10, 2 << 20
	// unchargedBytes is what the meter does not count: the spare capacity of replies, and two values that the running
	// command works on.
	unchargedBytes = heldBytes/2 + 2*largeBytes
	// memoryDatabase lies in one slot, so that a script may use any key.
	memoryDatabase = 3
)

// heapProbe is an engine reader that compares the live heap with the budget of the running command at each read. The
// budget is heldBytes, unchargedBytes, and twice the size of the changes, which the evaluator limits separately.
type heapProbe struct {
	engine.Reader
	evaluator *kv.Evaluator
	// base is the live heap before the command. live is its growth at the last collection, by when allocated bytes had
	// been allocated.
	base, live, allocated int
	excess                int
}

func heapMetric(name string) int {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}

func liveHeap() int {
	runtime.GC()
	return heapMetric("/gc/heap/live:bytes")
}

func allocatedHeap() int { return heapMetric("/gc/heap/allocs:bytes") }

func (p *heapProbe) begin() {
	p.base, p.live, p.allocated, p.excess = liveHeap(), 0, allocatedHeap(), 0
}

// check collects garbage only if enough was allocated to exceed the budget, so its result does not depend on timing.
func (p *heapProbe) check() {
	budget := heldBytes + unchargedBytes + 2*p.evaluator.Bytes()
	if p.live+allocatedHeap()-p.allocated > budget+p.excess {
		p.live, p.allocated = liveHeap()-p.base, allocatedHeap()
		p.excess = max(p.excess, p.live-budget)
	}
}

func (p *heapProbe) Get(key []byte) ([]byte, error) {
	p.check()
	return p.Reader.Get(key)
}

func (p *heapProbe) GetShared(key []byte) ([]byte, error) { return p.Get(key) }

// memoryBench runs commands on the values k0 to k39, and discards their writes.
type memoryBench struct {
	*leader
	probe *heapProbe
	dump  string
}

func newMemoryBench(t *testing.T, setup []string) *memoryBench {
	t.Helper()
	b := &memoryBench{leader: newLeader(t)}
	for _, line := range setup {
		replies, _ := b.executeAll(t, b.repeated(t, line)...)
		if strings.HasPrefix(replies[0], "error") {
			t.Fatalf("%.50s: %s", line, replies[0])
		}
	}
	b.dump = string(read(b.machine, b.engine, in(memoryDatabase, do("dump", "k0"))).Bulk)
	b.machine.Memory.HeldBytes = heldBytes
	b.probe = &heapProbe{Reader: b.engine}
	return b
}

// repeated returns the operations of a line. In it, # stands for their number, LARGE for largeBytes, and DUMP for the
// serialized value. In a script, a tilde stands for a space.
func (b *memoryBench) repeated(t *testing.T, line string) []command.Operation {
	t.Helper()
	ops := make([]command.Operation, repeats)
	for i := range ops {
		var args [][]byte
		for _, word := range strings.Fields(strings.ReplaceAll(line, "#", fmt.Sprint(i))) {
			word = strings.ReplaceAll(word, "~", " ")
			if word == "DUMP" {
				word = b.dump
			} else if strings.Contains(word, "LARGE") {
				word = strings.ReplaceAll(word, "LARGE", strings.Repeat("x", largeBytes))
			}
			args = append(args, []byte(word))
		}
		op, err := command.Parse(args)
		if err != nil {
			t.Fatalf("%.80s: %v", line, err)
		}
		ops[i] = in(memoryDatabase, op)
	}
	return ops
}

// excess executes operations in as many entries as they need. It returns their first reply, and by how much the heap
// has exceeded the budget.
func (b *memoryBench) excess(t *testing.T, ops []command.Operation) (first command.Reply, excess int) {
	t.Helper()
	e := kv.NewEvaluator(b.probe, b.machine)
	b.probe.evaluator = e
	b.probe.begin()
	for rest := ops; len(rest) > 0; {
		e.Begin(b.next, layout.Stamp{Clock: noon, Time: noon})
		result, err := e.Execute(rest, kv.Options{})
		replies := result.Replies
		if err != nil || len(replies) == 0 {
			t.Fatalf("%.80q: %d replies, %v", rest[0].Args, len(replies), err)
		}
		b.probe.check()
		if len(rest) == len(ops) {
			first = command.Reply{Err: replies[0].Err}
		}
		rest = rest[len(replies):]
		runtime.KeepAlive(replies)
	}
	runtime.KeepAlive(ops)
	return first, b.probe.excess
}

// measure runs a line in a pipeline and in a transaction. After each command, a read calls the probe.
func (b *memoryBench) measure(t *testing.T, line string) {
	t.Helper()
	var ops []command.Operation
	for _, op := range b.repeated(t, line) {
		ops = append(ops, op, in(memoryDatabase, do("exists", "probe")))
	}
	first, excess := b.excess(t, ops)
	if first.Err != nil && !strings.Contains(line, "error(") {
		t.Errorf("%.80s: %v", line, first.Err)
	}
	if excess > 0 {
		t.Errorf("%.80s: a pipeline holds %d KiB more than its budget", line, excess>>10)
	}
	if _, excess := b.excess(t, []command.Operation{transaction(memoryDatabase, nil, ops...)}); excess > 0 {
		t.Errorf("%.80s: a transaction holds %d KiB more than its budget", line, excess>>10)
	}
}

func TestCommandsStayWithinTheirMemory(t *testing.T) {
	require.Integration(t) // thousands of garbage collections
	for _, kind := range memoryTable {
		for shape, setup := range map[string][]string{"large": kind.large, "sparse": kind.sparse} {
			t.Run(kind.name+"/"+shape, func(t *testing.T) {
				b := newMemoryBench(t, slices.Concat(setup, kind.both))
				for _, line := range slices.Concat(linesOf(kind.lines), linesOf(linesForAllTypes)) {
					b.measure(t, line)
				}
			})
		}
	}
}

// A reply of one byte must not keep the chunk or record that it comes from.
func TestSmallRepliesKeepNoLargeValues(t *testing.T) {
	b := newMemoryBench(t, []string{"set k# LARGE", "set short# " + strings.Repeat("x", layout.ChunkBytes)})
	for _, line := range []string{"getrange k# 9 9", "getrange short# 9 9"} {
		ops := slices.Repeat(b.repeated(t, line), 25)
		if _, excess := b.excess(t, []command.Operation{transaction(memoryDatabase, nil, ops...)}); excess > 0 {
			t.Errorf("%s: a transaction holds %d KiB more than its budget", line, excess>>10)
		}
	}
}

// The evaluator reuses its buffers, which must not keep what an earlier entry has rolled back.
func TestRollbackReleasesValues(t *testing.T) {
	b := newMemoryBench(t, nil)
	b.executeAll(t, slices.Repeat(b.repeated(t, "mset a# 1 b# 1 c# 1 d# 1"), 10)...) // grows the buffers
	script := `for i = 1, 200 do redis.call('set', i, string.rep('x', 32000 + i % 2 * 1000)) end error('stop')`
	before := liveHeap()
	b.executeAll(t, in(memoryDatabase, do("eval", script, "0")))
	b.executeAll(t, set("next", "1"))
	if kept := liveHeap() - before; kept > 2*largeBytes {
		t.Errorf("%d KiB are still in use", kept>>10)
	}
	runtime.KeepAlive(b)
}

func TestMemoryTableHasEveryCommand(t *testing.T) {
	covered := map[*command.Spec]bool{}
	lines := linesOf(linesForAllTypes)
	for _, kind := range memoryTable {
		lines = append(lines, linesOf(kind.lines)...)
	}
	for _, line := range lines {
		fields := strings.Fields(line)
		spec, _ := command.Lookup([]byte(fields[0]))
		if spec.Container() {
			spec, _ = spec.Subcommand([]byte(fields[1]))
		}
		covered[spec] = true
	}
	for _, parent := range command.All() {
		for _, spec := range append([]*command.Spec{parent}, parent.Subcommands...) {
			ofClients := spec.Exec != nil && spec.Group != ""
			if ofClients && !covered[spec] && !slices.Contains(withoutMemoryLine, spec.FullName()) {
				t.Errorf("%s has no line in memoryTable", spec.FullName())
			}
		}
	}
}

// linesOf splits text at semicolons and line ends.
func linesOf(text string) (lines []string) {
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ';' || r == '\n' }) {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}

// The work of a difference must not be the product of its members and its inputs.
func TestDifferenceOfManySets(t *testing.T) {
	const members, mostBytes = 4000, 16 << 20
	l := newLeader(t)
	var names []string
	for i := range members {
		names = append(names, fmt.Sprint("{k}", i))
	}
	l.executeAll(t, do("sadd", append([]string{"{k}0"}, names...)...), do("sadd", "{k}1", "{k}7"))
	for _, op := range []command.Operation{
		do("sdiffstore", append([]string{"{k}set"}, names...)...),
		do("zdiffstore", append([]string{"{k}sorted", fmt.Sprint(members)}, names...)...),
	} {
		before := allocatedHeap()
		replies, _ := l.executeAll(t, op)
		allocated := allocatedHeap() - before
		if !strings.Contains(replies[0], fmt.Sprint(members-1)) || allocated > mostBytes {
			t.Errorf("%s: got %s after allocating %d MiB", op.Args[0], replies[0], allocated>>20)
		}
	}
}
