package kv

import (
	"errors"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

const (
	// maxWarmedOperations is how many operations of a pipeline one warm-up runs, so that their data is still cached
	// when the core executes them.
	maxWarmedOperations = 512
	// maxWarmedSubkeys limits what a write reads in a warm-up, as maxBriefSubkeys does for a read. It also gives
	// scripts the small budget of those that run under a lease.
	maxWarmedSubkeys = 4 * maxBriefSubkeys
	// LargeLoadBytes is the size from which a part of a warm-up takes several reads of the disk.
	LargeLoadBytes = 64 << 10
)

// WarmUp executes operations outside the core and discards the results, so that the engine caches what they read. It
// reads the engine while that changes, and lacks the entries that are not applied yet. So it may read other keys than
// the core will, or fail, which costs only time.
type WarmUp struct {
	Seed  Seed
	state ShardState
	ops   []command.Operation
	// chosen are the indexes of the operations to run.
	chosen []int
	// sweeps run instead of operations, each on an evaluator of its own.
	sweeps []func(*Evaluator)
	stamp  layout.Stamp
	// evaluation is nil for reads that the core answers without an evaluator, which takes other paths to the engine.
	evaluation *evaluation
}

// Seed makes a request repeat the random choices of its warm-up, which has loaded only the elements that it has chosen.
type Seed uint64

// apply prepares t for the request's operation with an index, unless s is zero.
func (s Seed) apply(t *tx, index int) {
	if s != 0 {
		t.random = seeded(uint64(s), uint64(index))
	}
}

// evaluation has the settings of an evaluator that decide what commands read.
type evaluation struct {
	Settings
	// searches is set if the core must also know which slots have subkeys or expiry markers.
	searches bool
}

// WarmUpReads returns the warm-up for a call of [ShardState.ReadAll].
func (m *ShardState) WarmUpReads(ops []command.Operation, latest int64) *WarmUp {
	return m.newWarmUp(ops, layout.Stamp{Time: latest}, func(*command.Operation) bool { return true })
}

// WarmUp returns the warm-up for a call of [Evaluator.Execute].
func (e *Evaluator) WarmUp(ops []command.Operation) *WarmUp {
	w := e.shard.newWarmUp(ops, e.pending.state.Stamp, func(op *command.Operation) bool {
		return mayAwaitWarmUp(op) && !e.writesBlindly(op)
	})
	w.evaluation = &evaluation{Settings: e.settings.ofCommands(), searches: e.records.searchFailed}
	return w
}

// newWarmUp copies the shard's state without its locks, and so that commands record no accesses.
func (m *ShardState) newWarmUp(
	ops []command.Operation, stamp layout.Stamp, runs func(*command.Operation) bool,
) *WarmUp {
	w := &WarmUp{
		Seed: Seed(m.newRandom()), state: ShardState{shard: m.shard, meta: m.meta, Memory: m.Memory},
		ops: ops, stamp: stamp,
	}
	for i := range min(len(ops), maxWarmedOperations) {
		if runs(&ops[i]) {
			w.chosen = append(w.chosen, i)
		}
	}
	return w
}

// writesBlindly reports whether an operation is known to read nothing.
func (e *Evaluator) writesBlindly(op *command.Operation) bool {
	if !op.OnlyOverwrites() || op.Idempotent != nil || e.limits.exist() {
		return false
	}
	for i := range op.NumKeys() {
		s := op.KeySlot(i)
		if e.shard.checkSlot(s) != nil || *e.records.extraKeysAt(s) != extraKeysNone {
			return false
		}
	}
	return true
}

// WarmUpPart is a part of a [WarmUp] that can run in parallel with the others.
type WarmUpPart struct {
	of     *WarmUp
	chosen []int
	sweep  func(*Evaluator) // or nil
	// Ahead, unless nil, loads the subkeys that a command reads at once.
	Ahead AheadReader
}

// Parts groups the operations by their first key, since a command's reads depend on the earlier writes of its key.
func (w *WarmUp) Parts() []WarmUpPart {
	if len(w.chosen) == 1 {
		return []WarmUpPart{{of: w, chosen: w.chosen}}
	}
	var parts []WarmUpPart
	for _, sweep := range w.sweeps {
		parts = append(parts, WarmUpPart{of: w, sweep: sweep})
	}
	partOf := map[UsedKey]int{}
	for _, i := range w.chosen {
		op := &w.ops[i]
		key := UsedKey{DB: op.DB}
		if op.NumKeys() > 0 {
			key.Key = string(op.Key(0))
		}
		at, known := partOf[key]
		if !known {
			at, partOf[key] = len(parts), len(parts)
			parts = append(parts, WarmUpPart{of: w})
		}
		parts[at].chosen = append(parts[at].chosen, i)
	}
	return parts
}

// Records returns the engine keys of the records that the part names, if there are several. Run would read them one
// after the other.
func (p WarmUpPart) Records() (keys [][]byte) {
	for _, i := range p.chosen {
		op := &p.of.ops[i]
		if op.NumKeys() > 1 || op.Spec.IsTransaction {
			keys = AppendRecordsRead(keys, op)
		}
	}
	return keys
}

// Loaded is the result of a [WarmUpPart].
type Loaded struct {
	Bytes int
	// Stopped is set if a limit has kept a command from reading all that it needs.
	Stopped bool
}

// Load is Run within a budget.
func (p WarmUpPart) Load(r engine.Reader, budget engine.Budget) Loaded {
	metered := engine.NewMetered(r, budget)
	tooLong := p.Run(metered)
	return Loaded{Bytes: metered.Bytes(), Stopped: tooLong || metered.Stopped()}
}

// Run executes the part on any goroutine. r is [engine.Loader.Loading]. It reports whether it has stopped at a command
// that needs too much time or memory.
func (p WarmUpPart) Run(r engine.Reader) (tooLong bool) {
	state := p.of.state // commands change its random generator
	if p.of.evaluation == nil {
		return p.read(r, &state)
	}
	return p.evaluate(r, &state)
}

func (p WarmUpPart) read(r engine.Reader, state *ShardState) (tooLong bool) {
	a := NewAnswers(r)
	a.tx.read.view.warmsUp = true
	a.ReadAheadWith(p.Ahead)
	a.SetPresentTime(p.of.stamp.Time)
	a.StopLongReads()
	for _, i := range p.chosen {
		p.of.Seed.apply(&a.tx, i)
		reply := a.Read(state, &p.of.ops[i])
		if TakesTooLong(&reply) {
			return true
		}
	}
	return false
}

func (p WarmUpPart) evaluate(r engine.Reader, state *ShardState) (tooLong bool) {
	e, settings := NewEvaluator(r, state), p.of.evaluation
	e.Configure(settings.Settings)
	e.request.Cached = r
	e.tx.read.view.warmsUp, e.records.assumesExtraKeys = true, !settings.searches
	e.tx.read.view.ahead = p.Ahead
	e.tx.meter.subkeysLeft, e.tx.meter.limitsWalks = maxWarmedSubkeys, true
	e.Begin(state.meta.Applied+1, p.of.stamp)
	if p.sweep != nil {
		p.sweep(e)
	}
	for _, i := range p.chosen {
		if e.Bytes() >= smallEntryBytes {
			return false
		}
		op := &p.of.ops[i]
		if op.Idempotent != nil {
			e.tx.write.lookUpRequest(op, layout.RequestID{Database: op.DB, Slot: op.Slot(), ID: op.Idempotent.ID})
		}
		if len(p.chosen) == 1 && !settings.searches && usesOnlyAbsentKey(r, op) {
			return false // as in a bulk load, where a filter often fails to rule out a new key
		}
		p.of.Seed.apply(&e.tx, i)
		reply := e.tx.execute(op)
		if TakesTooLong(&reply) || reply.Err == command.ErrLongRead {
			return true
		}
	}
	return false
}

// Warmth says how a request goes on after a warm-up. It keeps the data from being read more than twice.
type Warmth uint8

const (
	// Warm means that the warm-up was cheap. If the request misses again, it may have another.
	Warm Warmth = iota
	// WarmOnce means that its commands have read much. If the request misses again, the core waits for the disk.
	WarmOnce
	// TooLarge means that the data does not fit into a warm-up. The core waits for the disk.
	TooLarge
)

// Judge returns the warmth of the request, given the results of all parts in their order.
func (w *WarmUp) Judge(parts []Loaded) Warmth {
	all, leading, stopped := 0, 0, false
	for _, part := range parts {
		stopped = stopped || part.Stopped
		all += part.Bytes
		if !stopped {
			leading += part.Bytes
		}
	}
	// The core executes a pipeline of writes up to the first miss, and the rest gets a warm-up of its own. That pays
	// if at least half of what was read is used now. Reads are answered together.
	advances := w.evaluation != nil && leading > 0 && 2*leading >= all
	switch {
	case stopped && !advances:
		return TooLarge
	case all > len(parts)*LargeLoadBytes:
		return WarmOnce
	}
	return Warm
}

// usesOnlyAbsentKey reports whether an operation has one key, which r lacks, and so reads nothing else.
func usesOnlyAbsentKey(r engine.Reader, op *command.Operation) bool {
	runsCommands := op.Spec.HasCommands || op.Spec.Flags&command.SpecScript != 0
	if runsCommands || op.NumKeys() != 1 {
		return false
	}
	_, err := r.GetShared(layout.AppendRecordKeyAt(nil, op.DB, op.KeySlot(0), op.Key(0)))
	return errors.Is(err, engine.ErrNotFound)
}
