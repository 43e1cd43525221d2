package keycopy

import (
	"context"
	"errors"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/keycopy/remote"
)

// A KataKV cluster tells which changes took effect together, and the new values of most keys. What a transaction has
// changed in one slot, or in one database other than 0, is written in one transaction, too: then nobody sees half of it
// here, and no half is left if the source is lost. Values that the feed does not have are read from the source. They
// may be newer than the transaction, and so show a part of a later one for a moment.

// written is the value that a transaction has given to a key.
type written struct {
	key   string
	value dump.Value // without a payload, the key was deleted
	known bool       // else the value must be read
	added uint64     // the number of the change in the queue
	// offset is that of the change, as in [followed].
	offset int64
}

// home is what a transaction may change: a database, or in database 0 one slot.
type home struct {
	database int
	slot     katakv.Slot
}

func homeOf(key Key) home {
	if key.Database != 0 {
		return home{database: key.Database}
	}
	return home{slot: slot.Of([]byte(key.Name))}
}

// transaction collects what a transaction of the source has written, by home.
type transaction struct {
	name      string
	homes     []home
	fragments map[home][]written
}

func (t *transaction) add(database int, w written) {
	at := homeOf(Key{database, w.key})
	if t.fragments == nil {
		t.fragments = map[home][]written{}
	}
	if _, known := t.fragments[at]; !known {
		t.homes = append(t.homes, at)
	}
	t.fragments[at] = append(t.fragments[at], w)
}

// queue adds each fragment, the writes with one home, to that home's lane, and resets the transaction.
func (t *transaction) queue(ctx context.Context, q *queue) error {
	for _, at := range t.homes {
		fragment := t.fragments[at]
		e := entry{key: Key{at.database, fragment[0].key}, task: taskWrite, written: fragment}
		if err := q.addEntry(ctx, e); err != nil {
			return err
		}
	}
	*t = transaction{}
	return nil
}

// addWritten adds an entry with values to the lane. A key that changes again after that is read behind them.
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

// group has the latest values that transactions have written in one home.
type group struct {
	linked bool // some transaction has written several keys
	places map[string]int
	values []written
	reads  []read // values to write, once all are known
}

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

// writeTogether writes what transactions have written: the latest value of each key, and all keys of one home together.
func (w *worker) writeTogether(ctx context.Context, batch []entry) error {
	databases := map[int]map[home]*group{}
	for _, e := range batch {
		groups := databases[e.key.Database]
		if groups == nil {
			groups = map[home]*group{}
			databases[e.key.Database] = groups
		}
		at := homeOf(e.key)
		if groups[at] == nil {
			groups[at] = &group{places: map[string]int{}}
		}
		groups[at].add(e.written)
	}
	for database, groups := range databases {
		if err := w.complete(ctx, database, groups); err != nil {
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

// complete reads the values that are not known, those of all groups of a database together: the source may be far away.
// It leaves out keys that the target has in a later state, and large ones, which it writes alone.
func (w *worker) complete(ctx context.Context, database int, groups map[home]*group) error {
	var unknown []entry
	for _, g := range groups {
		for _, v := range g.values {
			e := entry{key: Key{database, v.key}, task: taskChanged, latest: v.added}
			state := w.lane.state(e.key)
			switch {
			case state != nil && state.history != "" && state.offset >= v.offset:
			case v.known:
				w.lane.follow(e.key, false)
				g.reads = append(g.reads, read{entry: e, value: v.value})
			default:
				unknown = append(unknown, e)
			}
		}
	}
	unknown, err := w.withoutFollowed(ctx, unknown)
	if err != nil || len(unknown) == 0 {
		return err
	}
	conn, err := w.connect(ctx, w.run.masters.of(unknown[0].key.Name), database)
	if err != nil {
		return err
	}
	large, err := w.read(ctx, conn, unknown, func(v read) error {
		g := groups[homeOf(v.entry.key)]
		g.reads = append(g.reads, v)
		return nil
	})
	if err != nil {
		return err
	}
	return w.readLarge(ctx, large)
}

// writeTransactions writes the values of each transaction together. It returns those that the target refuses so.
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
				r.taken(v.entry.key)
			}
		}
	}
	return refused, nil
}
