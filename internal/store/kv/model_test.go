package kv_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// modelLog is what one shard's log holds, from index 11 on, and what it leaves.
type modelLog struct {
	entries [][]byte
	states  []modelState // states[n] after n entries
	// members evaluate and apply the log, each as far as it has come. The first one leads.
	members [2]*leader
}

// truncate forgets what a crash took from the log, and the members that have applied it.
func (h *modelLog) truncate(last int) {
	h.entries, h.states = h.entries[:last], h.states[:last+1]
	for i, l := range h.members {
		if l != nil && int(l.machine.Meta().Applied)-10 > last {
			h.members[i] = nil
		} else if l != nil {
			l.evaluator = nil
		}
	}
}

type modelState struct {
	model
	requests modelRequests
	time     int64 // by which keys expire
}

// world is an engine with shards on it, some way behind their logs.
type world struct {
	t        *testing.T
	rng      *rand.Rand
	engine   engine.Engine
	writer   *kv.Writer
	machines []*kv.ShardState
	logs     []modelLog
	// open returns an engine for a member, and longOneIn says how rare long values are.
	open      func() engine.Engine
	longOneIn int
	// short makes entries of one operation whose clock moves little, and keys that live little longer: then some
	// entries have to be made for their clock alone.
	short bool
}

const modelShards = 3

func modelSlots(i int) *slot.Range {
	r := slot.Split(modelShards)[i]
	return &r
}

func newWorld(t *testing.T, e engine.Engine, seed uint64) *world {
	w := &world{t: t, rng: rand.New(rand.NewPCG(seed, 3)), engine: e, writer: kv.NewWriter(e), longOneIn: 8}
	w.open = func() engine.Engine { return engine.NewMemory() }
	for i := range modelShards {
		w.machines = append(w.machines, makeReplica(t, e, katakv.ShardID(i+1), modelSlots(i)))
		w.logs = append(w.logs, modelLog{states: []modelState{{model: model{}, requests: modelRequests{known: map[string]modelRequest{}}}}})
	}
	return w
}

// databasesOf has the databases of each shard: those beside 0 live in one slot each.
var databasesOf = [modelShards][]uint8{{0, 0, 3}, {0, 0, 8}, {0, 0, 14}}

// keysOf has a few keys of database 0 of each shard, so that operations meet.
var keysOf = func() (keys [modelShards][]string) {
	for i := range 80 {
		key := []string{"key%d", "{tag}%d", "\x00%d\xff", "k %d\r\n"}[i%4]
		key = fmt.Sprintf(key, i)
		for shard := range modelShards {
			if modelSlots(shard).Contains(slot.Of([]byte(key))) && len(keys[shard]) < 6 {
				keys[shard] = append(keys[shard], key)
			}
		}
	}
	return keys
}()

// pattern is what values are cut from.
var pattern = func() string {
	rng, b := rand.New(rand.NewPCG(1, 1)), strings.Builder{}
	for b.Len() < 2*modelLimit {
		b.WriteByte(byte(rng.Uint32()))
	}
	return b.String()
}()

// value draws a number or a word, or a string whose length is near that of chunks.
func (w *world) value() string {
	if w.rng.IntN(w.longOneIn) > 0 {
		return []string{fmt.Sprint(w.rng.IntN(1000)), fmt.Sprint(w.rng.IntN(1000)), "", "word"}[w.rng.IntN(4)]
	}
	from := w.rng.IntN(modelLimit)
	return pattern[from : from+w.position()]
}

// position draws one within a string, often at the end of a chunk.
func (w *world) position() int {
	const part = 32 << 10
	return []int{0, 1, w.rng.IntN(modelLimit), part - 1, part, part + 1, 2 * part, 3*part + 1, modelLimit - 3, modelLimit}[w.rng.IntN(10)]
}

var (
	writing = []string{
		"set", "set", "set", "mset", "setnx", "getset", "getdel", "append", "append", "setrange", "setrange", "incr", "decr", "incrby", "decrby",
		"del", "unlink", "kata|set", "kata|set", "kata|del", "pexpireat", "pexpireat", "pexpireat", "pexpireat", "persist",
		"rename", "rename", "renamenx", "copy", "copy", "flushkeys",
	}
	reading = []string{
		"get", "mget", "strlen", "getrange", "exists", "touch", "type", "kata|get", "pexpiretime", "cluster|countkeysinslot", "countkeys", "listkeys",
	}
)

// operation draws one.
func (w *world) operation(shard int, state *modelEntry) command.Operation {
	database := databasesOf[shard][w.rng.IntN(3)]
	key := func() string { return keysOf[shard][w.rng.IntN(len(keysOf[shard]))] }
	name := writing[w.rng.IntN(len(writing))]
	if w.rng.IntN(3) == 0 {
		name = reading[w.rng.IntN(len(reading))]
	}
	args := []string{key()}
	switch name {
	case "set":
		options := [][]string{{}, {}, {}, {"nx"}, {"xx"}, {"get"}, {"nx", "get"}, {"xx", "get"}}
		args = append(append(args, w.value()), options[w.rng.IntN(len(options))]...)
	case "setnx", "getset", "append":
		args = append(args, w.value())
	case "mset":
		args = append(args, w.value(), key(), w.value())
	case "setrange":
		args = append(args, fmt.Sprint(w.position()), w.value())
	case "getrange":
		args = append(args, fmt.Sprint(w.position()-w.rng.IntN(modelLimit)), fmt.Sprint(w.position()-w.rng.IntN(modelLimit)))
	case "incrby", "decrby":
		args = append(args, fmt.Sprint(w.rng.IntN(100)-50))
	case "mget", "exists", "touch", "del", "unlink":
		args = append(args, key(), key())
	case "kata|set", "kata|del":
		if name == "kata|set" {
			args = append(args, w.value())
		}
		known := state.model[modelKey{database, args[0]}].revision
		conditions := [][]string{{}, {"if", "present"}, {"if", "4-0"}, {"if", known.String()}, {"if", "absent"}}
		if known == 0 {
			conditions[3] = nil
		}
		args = append(args, conditions[w.rng.IntN(len(conditions)-map[string]int{"kata|del": 1}[name])]...)
	case "pexpireat":
		lives := []int64{-1, 0, 1, 2, w.rng.Int64N(1000), w.rng.Int64N(100_000)}[w.rng.IntN(6)]
		if w.short {
			lives = w.rng.Int64N(10)
		}
		args = append(args, fmt.Sprint(state.time+lives))
	case "rename", "renamenx", "copy":
		from, to := w.sameSlot(shard, database)
		if args = []string{from, to}; name == "copy" && from == to {
			return in(database, do("exists", from))
		}
		if name == "copy" && w.rng.IntN(2) == 0 {
			args = append(args, "replace")
		}
	case "cluster|countkeysinslot":
		if state.expires(slot.Of([]byte(args[0]))) { // what has expired may count or not
			return do("exists", args...)
		}
		args = []string{fmt.Sprint(slot.Of([]byte(args[0])))}
	case "countkeys", "listkeys", "flushkeys":
		if name != "flushkeys" && state.expiresAnywhere() {
			return in(database, do("exists", args...)) // what has expired may count or not
		}
		args = w.walk(name, shard, slot.In(database, []byte(key())))
	}
	return in(database, do(name, args...))
}

// sameSlot draws two keys of one slot.
func (w *world) sameSlot(shard int, database uint8) (from, to string) {
	keys := keysOf[shard]
	from = keys[w.rng.IntN(len(keys))]
	keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
		return slot.In(database, []byte(key)) != slot.In(database, []byte(from))
	})
	return from, keys[w.rng.IntN(len(keys))]
}

// expiresAnywhere reports whether any key expires.
func (m model) expiresAnywhere() bool {
	for _, r := range m {
		if r.expireAt != 0 {
			return true
		}
	}
	return false
}

// expires reports whether a key in a slot expires, or has expired and may be in the engine.
func (m model) expires(s katakv.Slot) bool {
	for key, r := range m {
		if r.expireAt != 0 && slot.In(key.database, []byte(key.key)) == s {
			return true
		}
	}
	return false
}

// later returns what the shard's clock shows in an entry: mostly what it did before, or little more.
func (w *world) later(time int64) int64 {
	if w.short {
		return max(time, noon) + w.rng.Int64N(4)
	}
	return max(time, noon) + []int64{0, 0, 0, 1, w.rng.Int64N(100), w.rng.Int64N(1000), w.rng.Int64N(100_000), 0}[w.rng.IntN(8)]
}

// leader returns the member that evaluates a shard's writes. Now and then it is another one, which has applied
// everything before.
func (w *world) leader(shard int) *leader {
	h := &w.logs[shard]
	for i := range h.members {
		if h.members[i] == nil {
			h.members[i] = newLeaderOf(w.t, w.open(), katakv.ShardID(shard+1), modelSlots(shard))
		}
	}
	if w.rng.IntN(20) == 0 {
		slices.Reverse(h.members[:])
		h.members[0].evaluator = nil
	}
	l := h.members[0]
	if l.evaluator == nil {
		w.follow(l, h, len(h.entries))
		l.evaluator = kv.NewEvaluator(l.engine, l.machine)
		l.evaluator.Settings().MaxValueBytes = modelLimit
	}
	return l
}

// follow applies some of what a member lacks.
func (w *world) follow(l *leader, h *modelLog, limit int) {
	for ; limit > 0 && int(l.machine.Meta().Applied)-10 < len(h.entries); limit-- {
		if _, err := l.writer.Apply(l.machine, l.machine.Meta().Applied+1, 1, h.entries[l.machine.Meta().Applied-10]); err != nil {
			w.t.Fatal(err)
		}
	}
	if err := l.writer.Commit(); err != nil {
		w.t.Fatal(err)
	}
	if l.evaluator != nil {
		l.evaluator.Applied(l.machine.Meta().Applied)
	}
}

// grow lets a shard's leader evaluate an entry, and compares its answers with the model. Most entries come into the
// log.
func (w *world) grow(shard int) {
	l, h := w.leader(shard), &w.logs[shard]
	before := h.states[len(h.states)-1]
	if w.rng.IntN(20) == 0 { // Raft's empty entry
		h.entries, h.states = append(h.entries, nil), append(h.states, before)
		return
	}
	next := &modelEntry{
		model: maps.Clone(before.model), requests: before.requests.after(w.rng), index: katakv.Index(11 + len(h.entries)),
		time: w.later(before.time), before: before.time,
	}
	for range w.rng.IntN(3) {
		l.stepSearch(w.t, next.time)
	}
	l.evaluator.Begin(next.index, layout.Stamp{Clock: next.requests.clock, Time: next.time})
	requests, operations, all := 1+w.rng.IntN(3), 4, ""
	if w.short {
		requests, operations = 1, 1
	}
	for range requests {
		var ops []command.Operation
		want := ""
		for range 1 + w.rng.IntN(operations) {
			op := w.operation(shard, next)
			if w.rng.IntN(3) == 0 {
				op = w.giveID(op)
			} else if w.rng.IntN(6) == 0 {
				op = w.transaction(shard, next)
			}
			ops = append(ops, op)
			want += next.answer(&op) + "; "
		}
		all += shown(ops) + want + "\n"
		result, err := l.evaluator.Execute(ops, kv.Options{})
		replies := result.Replies
		if got := texts(replies); err != nil || got != want {
			w.t.Fatalf("shard %d, entry %d: %v\n%s\ngot  %s\nwant %s", shard, next.index, err, shown(ops), got, want)
		}
	}
	data, err := l.evaluator.Entry()
	switch {
	case err != nil:
		w.t.Fatal(err)
	case data == nil:
		if !reflect.DeepEqual(next.model, before.model) || !reflect.DeepEqual(next.requests.known, before.requests.known) {
			w.t.Fatalf("shard %d, entry %d changes something, and was not made", shard, next.index)
		}
		if next.expired {
			w.t.Fatalf("shard %d, entry %d: somebody has seen a key expire, and the clock may show less again:\n%s", shard, next.index, all)
		}
	case w.rng.IntN(10) > 0: // else Raft does not take it
		l.evaluator.Proposed(data)
		h.entries, h.states = append(h.entries, data), append(h.states, modelState{next.model, next.requests, next.time})
	}
	for _, l := range h.members {
		if w.rng.IntN(4) == 0 {
			w.follow(l, h, w.rng.IntN(12))
		}
	}
}

// shown tells of operations for a message.
func shown(ops []command.Operation) (s string) {
	for i := range ops {
		s += fmt.Sprintf("%d:", ops[i].DB)
		for _, arg := range ops[i].Args {
			s += " " + quoted(arg)
		}
		s += "\n"
	}
	return s
}

// pass applies some of what the machines are behind, as a core's pass does, and commits it.
func (w *world) pass(limit int) {
	for i, m := range w.machines {
		h := &w.logs[i]
		for range limit {
			at := int(m.Meta().Applied) - 10
			if at == len(h.entries) {
				break
			}
			if _, err := w.writer.Apply(m, m.Meta().Applied+1, 1, h.entries[at]); err != nil {
				w.t.Fatalf("shard %d, entry %d: %v", i, at, err)
			}
		}
	}
	if err := w.writer.Commit(); err != nil {
		w.t.Fatal(err)
	}
}

// check compares every machine's data with the model at its applied index.
func (w *world) check() {
	for i, m := range w.machines {
		state := w.logs[i].states[int(m.Meta().Applied)-10]
		meta, err := layout.ReadMeta(w.engine, m.Shard())
		if err != nil || meta.Applied != m.Meta().Applied {
			w.t.Fatalf("shard %d: applied %d, %v; want %d", i, meta.Applied, err, m.Meta().Applied)
		}
		for _, database := range databasesOf[i][1:] {
			for _, key := range keysOf[i] {
				now := &modelEntry{model: state.model, time: state.time, before: state.time}
				want, op := now.bulk(modelKey{database, key}), in(database, get(key))
				if got := text(read(m, w.engine, op)); got != want {
					w.t.Fatalf("shard %d at %d: %d %q is %s, want %s", i, m.Meta().Applied, database, key, got, want)
				}
				now.time = w.later(state.time)
				now.find(modelKey{database, key})
				if replies := m.ReadAll(w.engine, []command.Operation{op}, now.time, true, 0); kv.NeedsLeader(&replies[0]) != now.expired {
					w.t.Fatalf("shard %d at %d: %d %q may have expired: %v, and got %s", i, m.Meta().Applied, database, key, now.expired, texts(replies))
				}
			}
		}
	}
}

// restart opens everything anew over what a crash left; the machines must not be behind durable.
func (w *world) restart(e engine.Engine, durable []katakv.Index) {
	w.engine, w.writer = e, kv.NewWriter(e)
	for i := range w.machines {
		w.machines[i] = openState(w.t, e, katakv.ShardID(i+1))
		if got := w.machines[i].Meta().Applied; got < durable[i] {
			w.t.Fatalf("shard %d: applied %d after the crash, but %d was durable", i, got, durable[i])
		}
	}
}

// run lets the world grow, flush and crash; crash returns the engine that is left.
func (w *world) run(steps int, crash func(engine.Engine) engine.Engine) {
	durable := slices.Repeat([]katakv.Index{10}, modelShards)
	for range steps {
		for range w.rng.IntN(6) {
			w.grow(w.rng.IntN(modelShards))
		}
		w.pass(1 + w.rng.IntN(4))
		w.check()
		switch w.rng.IntN(12) {
		case 0:
			if err := w.engine.Flush(); err != nil {
				w.t.Fatal(err)
			}
			for i, m := range w.machines {
				durable[i] = m.Meta().Applied
			}
		case 1:
			w.restart(crash(w.engine), durable)
			w.check()
		}
	}
	w.finish()
}

// expireAll lets time pass until everything that expires has, and be deleted by entries that do nothing else.
func (w *world) expireAll(shard int) {
	l, h := w.leader(shard), &w.logs[shard]
	last := h.states[len(h.states)-1]
	last.model = maps.Clone(last.model)
	last.time += 1_000_000
	maps.DeleteFunc(last.model, func(_ modelKey, r modelRecord) bool { return r.expireAt != 0 })
	for tries := 0; ; tries++ {
		if tries == 1000 {
			w.t.Fatalf("shard %d: something is always due", shard)
		}
		last.time += 10_000
		if !l.expiryDue(w.t, last.time) {
			if int(l.machine.Meta().Applied)-10 == len(h.entries) {
				return
			}
			w.follow(l, h, len(h.entries))
			continue
		}
		l.evaluator.Begin(katakv.Index(11+len(h.entries)), layout.Stamp{Clock: last.requests.clock, Time: last.time})
		data, err := l.evaluator.Entry()
		if err != nil {
			w.t.Fatal(err)
		}
		if data != nil && w.rng.IntN(2) > 0 {
			l.evaluator.Proposed(data)
			h.entries, h.states = append(h.entries, data), append(h.states, last)
		}
		if w.rng.IntN(2) > 0 {
			w.follow(l, h, w.rng.IntN(3))
		}
	}
}

// finish applies everything everywhere: all replicas must hold the same bytes, and nothing that has expired.
func (w *world) finish() {
	for i := range w.logs {
		w.expireAll(i)
		w.pass(len(w.logs[i].entries))
	}
	w.check()
	for i, m := range w.machines {
		want := checksumOf(w.t, w.engine, m.Shard())
		for _, l := range w.logs[i].members {
			if l == nil {
				continue
			}
			w.follow(l, &w.logs[i], len(w.logs[i].entries))
			if got := checksumOf(w.t, l.engine, m.Shard()); got != want {
				w.t.Fatalf("shard %d: checksums %x and %x", i, got, want)
			}
		}
		checkSubkeys(w.t, w.engine)
		checkMarkers(w.t, w.engine)
		if markers := markersIn(w.t, w.engine); len(markers) > 0 {
			w.t.Errorf("all has expired, and there are notes of %v", markers)
		}
	}
}

func TestModelOnMemory(t *testing.T) {
	for _, seed := range []uint64{1, 2, 3, 4, 5, 6, 7, 8} {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			w := newWorld(t, engine.NewMemory(), seed)
			w.run(300, func(e engine.Engine) engine.Engine { return e.(*engine.Memory).Crash() })
		})
	}
}

func TestModelOfShortEntries(t *testing.T) {
	for _, seed := range []uint64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10} {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			w := newWorld(t, engine.NewMemory(), seed)
			w.longOneIn, w.short = 100, true
			w.run(300, func(e engine.Engine) engine.Engine { return e.(*engine.Memory).Crash() })
		})
	}
}

// Here leaders evaluate over Pebble, too.
func TestModelOnPebble(t *testing.T) {
	for _, seed := range []uint64{1, 2} {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			fs := vfs.NewCrashableMem()
			w := newWorld(t, openPebble(t, fs), seed)
			w.open = func() engine.Engine { return openPebble(t, vfs.NewMem()) }
			w.run(150, func(e engine.Engine) engine.Engine {
				fs = fs.CrashClone(vfs.CrashCloneCfg{})
				if err := e.Close(); err != nil {
					t.Fatal(err)
				}
				return openPebble(t, fs)
			})
			if err := w.engine.Close(); err != nil {
				t.Fatal(err)
			}
			for i := range w.logs {
				for _, l := range w.logs[i].members {
					if err := l.engine.Close(); err != nil {
						t.Fatal(err)
					}
				}
			}
		})
	}
}
