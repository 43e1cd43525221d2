package keycopy

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	// followBytes is the size from which on a value that changes is not read again each time: its commands are
	// executed.
	followBytes = 16 << 10
	// slowBytes is the size from which on a collection takes so long to write that it is followed from the beginning:
	// otherwise a change meanwhile would let all of it be written again.
	slowBytes = 256 << 10
	// hugeBytes is the size from which on only hugeAtOnce values are worked on at a time: each takes many times its
	// size of memory.
	hugeBytes  = 4 << 20
	hugeAtOnce = 2
	// maxExecuted is how many changes are executed together, so that the target's shard takes them within milliseconds.
	maxExecuted = 512
	// reachTimeout is how long a worker waits for the changes up to a comparison. The changes may wait for the worker.
	reachTimeout = time.Second
	// expiryMargin is how long before its expiry a collection is read again for each change. A change that came after
	// the expiry would create the collection again, with nothing but that change.
	expiryMargin = time.Second
)

// mustFollow reports whether a value that is to be written must be read again together with its offset, so that its
// later changes can be executed.
func (r *run) mustFollow(t task, v dump.Value) bool {
	if len(v.Payload) < followBytes || !r.executesChanges() || rdb.HoldsDocument(v.Payload) {
		return false
	}
	return t == taskChanged || t == taskCopy && len(v.Payload) >= slowBytes && v.Payload[0] != rdb.StringForm
}

// executesChanges reports whether changes come with commands that can be executed at the target.
func (r *run) executesChanges() bool {
	return r.config.Method == MethodReplica || r.config.Method == MethodFeed
}

// changedFollowed lets the keys of databases that are followed be read again before their next changes are executed.
// Passes leave them out.
func (r *run) changedFollowed(ctx context.Context, databases ...int) error {
	for _, n := range databases {
		for _, key := range r.queue.followed(n) {
			if err := r.queue.add(ctx, key, taskChanged); err != nil {
				return err
			}
		}
	}
	return nil
}

// errReadAgain says that a key must be read again, since the target does not take its changes, or may have taken some.
var errReadAgain = errors.New("the key must be read again")

// executeOn executes the changes that a key's state does not have yet. After any error but errReadAgain, the next
// attempt reads the key.
func (w *worker) executeOn(ctx context.Context, key Key, state *followed, entries []entry) error {
	for together := maxExecuted; len(entries) > 0; {
		some := entries[:min(together, len(entries))]
		switch err := w.executeTogether(ctx, key, state, some); {
		case remote.IsRefusal(err) && len(some) == 1:
			return errReadAgain
		case remote.IsRefusal(err): // such as for all that LPOP would answer, which must be remembered for retries
			together = len(some) / 2
		case err != nil:
			return err
		default:
			entries = entries[len(some):]
		}
	}
	return nil
}

// executeTogether executes changes as one transaction. If the target refuses it, nothing has changed.
func (w *worker) executeTogether(ctx context.Context, key Key, state *followed, entries []entry) error {
	var commands [][]any
	expires, offset := state.expires, state.offset
	soonest := expires // while the commands are executed
	for _, e := range entries {
		if state.history != e.change.history {
			return errReadAgain
		}
		if e.change.offset <= offset { // the feed repeats changes after a broken connection
			continue
		}
		offset = e.change.offset
		for _, args := range e.change.commands {
			commands = append(commands, dump.AppendWords(nil, args))
			var known bool
			if expires, known = expiryAfter(expires, args); !known {
				return errReadAgain
			}
			if expires > 0 && (soonest == 0 || expires < soonest) {
				soonest = expires
			}
		}
	}
	if len(commands) == 0 {
		return nil
	}
	if expiresSoon(soonest) {
		return errReadAgain
	}
	history := state.history
	state.history = "" // until it is known that all have taken effect
	err := w.run.writer().Transact(ctx, w.run.databaseFor(key.Database), commands)
	switch {
	case errors.Is(err, remote.ErrPartial), remote.IsRefusal(err) && errors.Is(err, client.ErrUnknown),
		err == nil && expiresSoon(soonest):
		return errReadAgain
	case remote.IsRefusal(err):
		state.history = history
	case err == nil:
		state.history, state.offset, state.expires = history, offset, expires
	}
	return err
}

// hugePlaces are taken by who works on a value of hugeBytes or more.
type hugePlaces chan struct{}

// enter waits for a place, if a value of that size needs one.
func (p hugePlaces) enter(ctx context.Context, bytes int) (leave func(), err error) {
	if bytes < hugeBytes {
		return func() {}, nil
	}
	select {
	case p <- struct{}{}:
		return func() { <-p }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// expiresSoon reports whether a time in Unix milliseconds is near or past. 0 is never.
func expiresSoon(at int64) bool {
	return at > 0 && at < clock.Wall().Add(expiryMargin).UnixMilli()
}

// replacing are commands on one key that also change or remove its expiry.
var replacing = map[string]bool{
	"set": true, "setex": true, "psetex": true, "getset": true, "getex": true, "mset": true, "getdel": true,
	"msetex": true, "increx": true, "delex": true, "delifeq": true,
}

// expiryAfter returns when a key expires after a command, in Unix milliseconds, or 0. It returns false if only the
// source knows.
func expiryAfter(expires int64, args [][]byte) (int64, bool) {
	name := string(bytes.ToLower(args[0]))
	switch {
	case name == "persist":
		return 0, true
	case name == "pexpireat" && len(args) == 3:
		return syntax.ParseInt(args[2])
	case name == "pexpireat", name == "expireat", replacing[name]:
		return 0, false
	}
	return expires, true
}

// readFollowed copies a key, or compares it, together with the offset in the source's changes at which it was read. As
// long as the key is large, later changes are then executed on the target instead of copying it again.
func (w *worker) readFollowed(ctx context.Context, key Key, t task) error {
	state := w.lane.follow(key, true) // from now on its changes are kept
	leave, err := w.run.huge.enter(ctx, state.bytes)
	if err != nil {
		return err
	}
	defer leave()
	compares := t.compares() && state.history != ""
	covered := uint64(0)
	if !compares {
		covered = w.run.queue.last()
		w.lane.beginReading(key)
		state.history = ""
	}
	m := w.run.masters.of(key.Name)
	v, now, err := w.readExactly(ctx, key, !compares)
	if err != nil {
		return err
	}
	if compares && state.history == now.history {
		same, err := w.compareAt(ctx, m, key, state, v, now.offset)
		if same || err != nil {
			return err
		}
	}
	state.history = ""
	entry := entry{key: key, task: taskChanged}
	if err := w.run.write(ctx, key.Database, []read{{entry: entry, value: v}}); err != nil {
		return err
	}
	if len(v.Payload) < followBytes || now.history == "" || w.run.hasRefused(key) {
		w.lane.follow(key, false)
		return nil
	}
	*state = now
	state.read, state.bytes = covered, len(v.Payload)
	return nil
}

// hasRefused reports whether the target lacks a key because it refused the latest value. Executing the key's changes
// would create a part of it.
func (r *run) hasRefused(key Key) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, refused := r.mu.refused[key]
	return refused
}

// compareAt compares a key with its value at an offset, after the changes up to there. It returns true as well if these
// do not come in time.
func (w *worker) compareAt(
	ctx context.Context, m *master, key Key, state *followed, v dump.Value, offset int64,
) (same bool, err error) {
	limited, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	if reached, _ := m.changes.reach(limited, offset); !reached {
		return true, ctx.Err()
	}
	before, whole := w.lane.takeChanges(key, offset)
	if !whole {
		return true, nil // it will be read again
	}
	if err := w.executeOn(ctx, key, state, before); err != nil {
		if errors.Is(err, errReadAgain) { // v has all of them
			err = nil
		}
		return false, err
	}
	text, err := w.run.largeDifference(ctx, w.run.databaseFor(key.Database), key.Name, v)
	if err != nil {
		return false, err
	}
	w.run.judged(key, text)
	return text == "", nil
}

// lengthCommands are the commands that tell the size of a value, by the name of its type.
var lengthCommands = map[string]string{
	"string": "STRLEN", "list": "LLEN", "set": "SCARD", "hash": "HLEN", "zset": "ZCARD", "stream": "XLEN",
}

// glance compares the type, length and expiry of a large collection. There is no time for more while nobody can write,
// unless these differ: the length of a hash counts expired fields until the server removes them.
func (w *worker) glance(ctx context.Context, e entry) error {
	conn, err := w.connect(ctx, w.run.masters.of(e.key.Name), e.key.Database)
	if err != nil {
		return err
	}
	kind, err := conn.Do(ctx, "TYPE", e.key.Name)
	if err != nil && !remote.HasPrefix(err, "ASK") {
		return err
	}
	length := lengthCommands[kind.Text()]
	if length == "" { // it is gone, has migrated, or its type is unknown
		return w.readFollowed(ctx, e.key, taskChanged)
	}
	commands := [][]any{{"TYPE", e.key.Name}, {length, e.key.Name}, {w.run.reader.ExpiryCommand(), e.key.Name}}
	same := true
	for i, here := range w.run.config.Target.Run(ctx, w.run.databaseFor(e.key.Database), commands) {
		if here.Err != nil && !remote.IsRefusal(here.Err) {
			return here.Err
		}
		there, err := conn.Do(ctx, commands[i]...)
		if err != nil {
			return err
		}
		if there.Text() != here.Value.Text() && (i < 2 || w.run.reader.Exact) {
			same = false
		}
	}
	text := ""
	if !same {
		if text, err = w.wholeDifference(ctx, e.key); err != nil {
			return err
		}
	}
	w.run.compared(e, text)
	if text == "" {
		return nil
	}
	return w.readFollowed(ctx, e.key, taskChanged)
}

// wholeDifference reads all of a followed key at both sides, and returns how they differ.
func (w *worker) wholeDifference(ctx context.Context, key Key) (string, error) {
	leave, err := w.run.huge.enter(ctx, w.lane.state(key).bytes)
	if err != nil {
		return "", err
	}
	defer leave()
	v, _, err := w.readExactly(ctx, key, false)
	if err != nil {
		return "", err
	}
	return w.run.largeDifference(ctx, w.run.databaseFor(key.Database), key.Name, v)
}
