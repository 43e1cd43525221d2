package enginetest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/store/engine"
)

// Model is a plain map beside an engine: it remembers every commit and ingestion, so that it can tell what
// any prefix of the commits would leave.
type Model struct {
	events  []event
	commits int
	// Flushed is the number of commits that were made before the last flush ended.
	Flushed int
}

// event is a commit or an ingestion.
type event struct {
	ingestion bool
	changes   []change
}

type change struct {
	kind       byte // 's'et, 'd'elete, 'r'ange
	key, value string
}

// State returns what the first n commits, and every ingestion, leave.
func (m *Model) State(n int) map[string]string {
	state := map[string]string{}
	for _, e := range m.events {
		if !e.ingestion {
			if n == 0 {
				continue
			}
			n--
		}
		for _, c := range e.changes {
			switch c.kind {
			case 's':
				state[c.key] = c.value
			case 'd':
				delete(state, c.key)
			case 'r':
				maps.DeleteFunc(state, func(key, _ string) bool { return key >= c.key && key < c.value })
			}
		}
	}
	return state
}

// Commits is the number of commits so far.
func (m *Model) Commits() int { return m.commits }

// Prefix returns the largest n between the last flush and now for which state is what the first n commits
// leave, or false.
func (m *Model) Prefix(state map[string]string) (int, bool) {
	for n := m.commits; n >= m.Flushed; n-- {
		if maps.Equal(m.State(n), state) {
			return n, true
		}
	}
	return 0, false
}

// Step does one random thing to e and to the model. It never flushes.
func (m *Model) Step(t testing.TB, e engine.Engine, rng *rand.Rand) {
	t.Helper()
	if rng.IntN(20) == 0 {
		m.ingest(t, e, rng)
		return
	}
	b := e.NewBatch()
	var changes []change
	for range 1 + rng.IntN(8) {
		c := change{kind: 's', key: randomKey(rng)}
		switch rng.IntN(8) {
		case 0:
			c.kind = 'd'
			b.Delete([]byte(c.key))
		case 1:
			c.kind, c.value = 'r', randomKey(rng)
			if c.key >= c.value {
				c.key, c.value = c.value, c.key+"\x00"
			}
			b.DeleteRange(span(c.key, c.value))
		default:
			c.value = fmt.Sprint(rng.Uint32())
			b.Set([]byte(c.key), []byte(c.value))
			if rng.IntN(2) == 0 {
				b.ExpectReads()
			}
		}
		changes = append(changes, c)
	}
	if err := e.Commit(b); err != nil {
		t.Fatalf("commit: %v", err)
	}
	m.events = append(m.events, event{changes: changes})
	m.commits++
}

// ingest replaces one or two of the spans k0 to k8.
func (m *Model) ingest(t testing.TB, e engine.Engine, rng *rand.Rand) {
	t.Helper()
	first, count := rng.IntN(8), 1+rng.IntN(2)
	var spans []engine.Span
	ev := event{ingestion: true}
	for i := first; i < first+count; i++ {
		start, end := fmt.Sprintf("k%d", i), fmt.Sprintf("k%d", i+1)
		spans = append(spans, span(start, end))
		ev.changes = append(ev.changes, change{kind: 'r', key: start, value: end})
	}
	in, err := e.NewIngestion(spans)
	if err != nil {
		t.Fatalf("new ingestion: %v", err)
	}
	for i := first; i < first+count; i++ {
		for j := range 10 {
			if rng.IntN(3) == 0 {
				c := change{kind: 's', key: fmt.Sprintf("k%d%d", i, j), value: fmt.Sprint(rng.Uint32())}
				if err := in.Set([]byte(c.key), []byte(c.value)); err != nil {
					t.Fatalf("stage: %v", err)
				}
				ev.changes = append(ev.changes, c)
			}
		}
	}
	if err := in.Commit(); err != nil {
		t.Fatalf("commit ingestion: %v", err)
	}
	m.events = append(m.events, ev)
}

// Flush flushes e and remembers that it did.
func (m *Model) Flush(t testing.TB, e engine.Engine) {
	t.Helper()
	if err := e.Flush(); err != nil {
		t.Fatalf("flush: %v", err)
	}
	m.Flushed = m.commits
}

func randomKey(rng *rand.Rand) string { return fmt.Sprintf("k%02d", rng.IntN(100)) }

// checkShared reads every key, so that what the engine may keep of it is asked for after the next step.
func checkShared(t *testing.T, e engine.Engine, state map[string]string) {
	t.Helper()
	for i := range 100 {
		key := fmt.Sprintf("k%02d", i)
		if want, present := state[key]; present {
			wantGet(t, e, key, want)
		} else {
			wantAbsent(t, e, key)
		}
	}
}

// checkSkipping compares a scan that seeks by random distances with the state.
func checkSkipping(t *testing.T, r engine.Reader, state map[string]string, seed int) {
	t.Helper()
	rng, left := rand.New(rand.NewPCG(uint64(seed), 1)), slices.Sorted(maps.Keys(state))
	err := engine.ScanSkipping(r, Everything, func(key, value []byte) bool {
		if len(left) == 0 || string(key) != left[0] || string(value) != state[left[0]] {
			t.Fatalf("skipping scan %d: got %q = %q, want the first of %q", seed, key, value, left)
		}
		left = left[1:]
		return true
	}, func(key []byte) []byte {
		to := min(randomKey(rng), randomKey(rng))
		if to <= string(key) {
			return nil
		}
		left = slices.DeleteFunc(left, func(key string) bool { return key < to })
		return []byte(to)
	})
	if err != nil || len(left) > 0 {
		t.Fatalf("skipping scan %d: %v, and %q are missing", seed, err, left)
	}
}

// testSkippedKeysSurvive seeks over live keys into a long run of deleted ones, which an engine may remember as a gap.
func testSkippedKeysSurvive(t *testing.T, e engine.Engine) {
	const keys, live = 1000, 100
	key := func(i int) []byte { return fmt.Appendf(nil, "k%04d", i) }
	b := e.NewBatch()
	for i := range keys {
		b.Set(key(i), nil)
	}
	commit(t, e, b)
	new(Model).Flush(t, e)
	for i := live; i < keys; i++ {
		b.Delete(key(i))
	}
	commit(t, e, b)
	err := engine.ScanSkipping(e, Everything, func(_, _ []byte) bool { return true },
		func([]byte) []byte { return key(live) })
	if got := len(Contents(t, e)); err != nil || got != live {
		t.Fatalf("got %d keys, %v, want %d", got, err, live)
	}
}

// testModel compares an engine with the model after every step, its durable view included.
func testModel(t *testing.T, e engine.Engine, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	var m Model
	for step := range 150 {
		if rng.IntN(10) == 0 {
			m.Flush(t, e)
		}
		m.Step(t, e, rng)
		checkSkipping(t, e, m.State(m.Commits()), step)
		if got, want := Contents(t, e), m.State(m.Commits()); !maps.Equal(got, want) {
			t.Fatalf("step %d: got %v, want %v", step, got, want)
		}
		checkShared(t, e, m.State(m.Commits()))
		d, err := e.Durable()
		if err != nil {
			t.Fatalf("step %d: durable: %v", step, err)
		}
		state := Contents(t, d)
		if err := d.Close(); err != nil {
			t.Fatalf("step %d: close durable: %v", step, err)
		}
		if _, ok := m.Prefix(state); !ok {
			t.Fatalf("step %d: the durable view is no prefix of %d commits from %d on: %v",
				step, m.Commits(), m.Flushed, state)
		}
	}
}
