package kv

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
)

// Workbench executes commands on copies of keys, for a transaction whose commands need keys of several shards at once.
// It has the keys that [Workbench.Put] has put there, and no others.
type Workbench struct {
	engine *engine.Memory
	writer *Writer
	state  *ShardState
	limits WorkbenchLimits
	time   int64
	copied katakv.Index // of the entry with the copies
	used   map[UsedKey]bool
	events []keyevent.Event

	demands Demands
}

// WorkbenchLimits are what the cluster allows commands.
type WorkbenchLimits struct {
	MaxValueBytes int
	FeatureLevel  katakv.FeatureLevel
	// Full makes commands see their database as full.
	Full bool
}

// CopiedKey is a key on a workbench.
type CopiedKey struct {
	DB  uint8
	Key []byte
	// Payload is what DUMP returns, and ExpireAt when the key expires, in milliseconds since 1970; zero: never.
	Payload  []byte
	ExpireAt int64
}

// NewWorkbench returns a workbench where it is now, in milliseconds since 1970. seed makes the random choices of
// commands differ from those on other workbenches.
func NewWorkbench(now int64, seed uint64, limits WorkbenchLimits) (*Workbench, error) {
	b := &Workbench{engine: engine.NewMemory(), limits: limits, time: now}
	b.writer = NewWriter(b.engine)
	batch := b.engine.NewBatch()
	WriteMeta(batch, 1, &Meta{Replica: 1, Slots: &slot.Range{Last: katakv.SlotCount - 1}, Applied: 1, AppliedTerm: 1})
	err := b.engine.Commit(batch)
	if err == nil {
		b.state, err = Open(b.engine, 1)
	}
	if err != nil {
		return nil, err
	}
	b.state.random = seeded(seed)
	return b, nil
}

// Put puts copies of keys on the workbench.
func (b *Workbench) Put(keys []CopiedKey) error {
	for i := range keys {
		k := &keys[i]
		op := command.Rewrite(k.Key, k.Payload, k.ExpireAt, nil)
		op.DB = k.DB
		err := b.makeEntry(func(e *Evaluator) error {
			e.MaxValueBytes = katakv.MaxValueBytes // it may have been higher when the value was written
			b.copied = e.draft.index
			if reply := e.tx.execute(&op); reply.Kind == command.ReplyError {
				return reply.Err
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Execute executes commands in order, as a transaction. After an error nothing has changed.
func (b *Workbench) Execute(commands []command.Operation) (replies []command.Reply, err error) {
	err = b.makeEntry(func(e *Evaluator) error {
		e.Events, e.bench = keyevent.Classes(math.MaxUint16), b
		t := &e.tx
		t.begin()
		t.allowRollback()
		b.used = make(map[UsedKey]bool)
		t.locks.copied = b.used
		for i := range commands {
			t.database, t.op = commands[i].DB, &commands[i]
			reply, ok := t.next(&commands[i])
			if !ok || len(commands) > 1 && t.abortedBy(&reply) {
				break
			}
			replies = append(replies, reply)
		}
		t.endSavepoint()
		b.events = slices.Clone(e.draft.events)
		if t.refusal != nil {
			return t.refusal
		}
		return nil
	})
	return replies, err
}

// makeEntry applies an entry with what do executes.
func (b *Workbench) makeEntry(do func(e *Evaluator) error) error {
	index, e := b.state.meta.Applied+1, NewEvaluator(b.engine, b.state)
	e.MaxValueBytes, e.FeatureLevel = b.limits.MaxValueBytes, b.limits.FeatureLevel
	e.Begin(index, Stamp{Clock: b.time, Time: b.time})
	if err := do(e); err != nil {
		return err
	}
	entry, err := e.Entry()
	if err == nil && entry != nil {
		_, err = b.writer.Apply(b.state, index, 1, entry)
	}
	if err != nil {
		return err
	}
	return b.writer.Commit()
}

// Used returns the keys for which the commands have looked. If there is no copy of one, they took it for absent.
func (b *Workbench) Used() []UsedKey {
	return slices.SortedFunc(maps.Keys(b.used), func(a, b UsedKey) int {
		return cmp.Or(cmp.Compare(a.DB, b.DB), cmp.Compare(a.Key, b.Key))
	})
}

// Events returns what the commands tell about a key.
func (b *Workbench) Events(database uint8, key []byte) (events []keyevent.Event) {
	for _, e := range b.events {
		if e.Database == database && bytes.Equal(e.Key, key) {
			events = append(events, e)
		}
	}
	return events
}

// Changed returns a key after the commands. changed is false if they have left it as it was put there, and exists if
// it has a value now.
func (b *Workbench) Changed(database uint8, key []byte) (now CopiedKey, exists, changed bool, err error) {
	now = CopiedKey{DB: database, Key: key}
	describe, dump := command.Describe(key), command.New("dump", key)
	describe.DB, dump.DB = database, database
	reply := b.state.Read(b.engine, &describe)
	record, exists, err := reply.Description()
	if err != nil || !exists {
		return now, exists, true, err
	}
	if record.Revision.Index() <= b.copied {
		return now, true, false, nil
	}
	if reply = b.state.Read(b.engine, &dump); reply.Kind == command.ReplyError {
		return now, true, true, reply.Err
	}
	now.Payload, now.ExpireAt = reply.Bulk, record.ExpireAt
	return now, true, true, nil
}
