package keycopy

import (
	"context"
	"errors"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// The CDC feed of a KataKV cluster reports which changes took effect together, and the new values of most keys. What a
// transaction has changed in one slot, or in one database other than 0, is also written to the target in one
// transaction. So no reader of the target sees half of it, and no half is left if the source is lost. Values that the
// feed lacks are read from the source. They may be newer, and so briefly show a part of a later transaction.

// written is the value that a transaction has given to a key.
type written struct {
	key   string
	value dump.Value // without a payload, the key was deleted
	known bool       // else the value must be read
	added uint64     // the number of the change in the queue
	// offset is the revision of the change, which is compared with the offset of a replayed key.
	offset int64
}

// txScope is a transaction scope, the keys that are written to the target atomically: one slot of database 0, or the
// whole of another database.
type txScope struct {
	database int
	slot     katakv.Slot
}

func scopeOf(key Key) txScope {
	if key.Database != 0 {
		return txScope{database: key.Database}
	}
	return txScope{slot: slot.Of([]byte(key.Name))}
}

// transaction collects the writes of one transaction of the source, by transaction scope.
type transaction struct {
	name      string
	scopes    []txScope
	fragments map[txScope][]written
}

// add appends a write to the fragment of its transaction scope: its slot in database 0, or else its database. Fragments
// keep the order in which they first appeared.
func (t *transaction) add(database int, w written) {
	at := scopeOf(Key{database, w.key})
	if t.fragments == nil {
		t.fragments = map[txScope][]written{}
	}
	if _, known := t.fragments[at]; !known {
		t.scopes = append(t.scopes, at)
	}
	t.fragments[at] = append(t.fragments[at], w)
}

// queue hands a source transaction to the workers, and resets t for the next one. Each fragment, the writes in one slot
// or database, becomes a single queue entry, so that one worker writes it atomically.
func (t *transaction) queue(ctx context.Context, q *queue) error {
	for _, at := range t.scopes {
		fragment := t.fragments[at]
		e := entry{key: Key{at.database, fragment[0].key}, task: taskWrite, written: fragment}
		if err := q.addEntry(ctx, e); err != nil {
			return err
		}
	}
	*t = transaction{}
	return nil
}

// addWritten queues a transaction's fragment, with its values, in a worker's lane, or returns false if that is full.
// Each key gets its own sequence number, and is marked dirty.
func (l *lane) addWritten(q *queue, e entry) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := q.capacityFactor(); len(l.mu.waiting) >= n*maxWaitingChanged || l.mu.bytes >= n*maxChangeBytes {
		return false
	}
	for i := range e.written {
		key := Key{e.key.Database, e.written[i].key}
		e.latest = q.number(key, taskWrite)
		e.written[i].added = e.latest
		if i == 0 {
			e.number = e.latest
		}
		// A later change must not be merged into a read that waits before this entry: this older value would then
		// overwrite the result.
		delete(l.mu.places, key)
	}
	l.mu.bytes += e.size()
	l.mu.waiting = append(l.mu.waiting, e)
	return true
}

// writes reports whether an entry will write a key.
func (e *entry) writes(key Key) bool {
	return e.key.Database == key.Database &&
		slices.ContainsFunc(e.written, func(w written) bool { return w.key == key.Name })
}

// group has the latest value of each key that a batch of transactions has written in one transaction scope.
type group struct {
	linked bool // some transaction has written several keys
	places map[string]int
	values []written
	reads  []read // values to write, once all are known
}

// add merges the writes of one transaction into the group; a later value of a key replaces the earlier one. A
// transaction with several keys marks the group as linked, so that it is written atomically.
func (g *group) add(values []written) {
	g.linked = g.linked || len(values) > 1
	for _, v := range values {
		if i, known := g.places[v.key]; known {
			g.values[i] = v
			continue
		}
		g.places[v.key] = len(g.values)
		g.values = append(g.values, v)
	}
}

// writeTogether applies a batch of transactions from the source's CDC feed to the target. It merges them by transaction
// scope (a slot of database 0, or another database), and keeps the latest value of each key. A scope with a multi-key
// transaction is written atomically, so that readers never see half of one. All other keys, and those of transactions
// that the target rejects, are written individually.
func (w *worker) writeTogether(ctx context.Context, batch []entry) error {
	databases := map[int]map[txScope]*group{}
	for _, e := range batch {
		groups := databases[e.key.Database]
		if groups == nil {
			groups = map[txScope]*group{}
			databases[e.key.Database] = groups
		}
		at := scopeOf(e.key)
		if groups[at] == nil {
			groups[at] = &group{places: map[string]int{}}
		}
		groups[at].add(e.written)
	}
	for database, groups := range databases {
		if err := w.fillGroups(ctx, database, groups); err != nil {
			return err
		}
		var linked [][]read
		var single []read
		for _, g := range groups {
			if g.linked && len(g.reads) > 0 {
				linked = append(linked, g.reads)
			} else {
				single = append(single, g.reads...)
			}
		}
		refused, err := w.run.writeTransactions(ctx, database, linked)
		if err != nil {
			return err
		}
		if single = append(single, refused...); len(single) == 0 {
			continue
		}
		if err := w.run.write(ctx, database, single); err != nil {
			return err
		}
	}
	return nil
}

// fillGroups fills each group's reads with the values to write to the target. Values that the CDC feed did not include
// are read from the source, for all groups of the database together, since the source may be far away. It leaves out
// large keys, which it copies by themselves, and replayed keys that the target already has in a later state.
func (w *worker) fillGroups(ctx context.Context, database int, groups map[txScope]*group) error {
	var unknown []entry
	for _, g := range groups {
		for _, v := range g.values {
			e := entry{key: Key{database, v.key}, task: taskChanged, latest: v.added}
			state := w.lane.state(e.key)
			switch {
			case state != nil && state.history != "" && state.offset >= v.offset:
			case v.known:
				w.lane.setReplayed(e.key, false) // the new value replaces the one that was being replayed
				g.reads = append(g.reads, read{entry: e, value: v.value})
			default:
				unknown = append(unknown, e)
			}
		}
	}
	unknown, err := w.processReplayed(ctx, unknown)
	if err != nil || len(unknown) == 0 {
		return err
	}
	conn, err := w.connect(ctx, w.run.masters.of(unknown[0].key.Name), database)
	if err != nil {
		return err
	}
	large, err := w.read(ctx, conn, unknown, func(v read) error {
		g := groups[scopeOf(v.entry.key)]
		g.reads = append(g.reads, v)
		return nil
	})
	if err != nil {
		return err
	}
	return w.readLarge(ctx, large)
}

// writeTransactions writes each list of values to the target as one transaction. It returns the values of transactions
// that were rejected or applied only in part. The caller writes those individually, so that one bad key does not block
// the others.
func (r *run) writeTransactions(ctx context.Context, database int, transactions [][]read) (refused []read, err error) {
	commands := make([][][]any, len(transactions))
	for i, values := range transactions {
		for _, v := range values {
			commands[i] = append(commands[i], v.restore())
		}
	}
	for i, err := range r.writer().TransactAll(ctx, r.databaseFor(database), commands) {
		switch {
		case errors.Is(err, remote.ErrPartial), remote.IsRefusal(err):
			refused = append(refused, transactions[i]...)
		case err != nil:
			return nil, err
		default:
			r.count(transactions[i])
			for _, v := range transactions[i] {
				r.clearRefusal(v.entry.key)
			}
		}
	}
	return refused, nil
}
