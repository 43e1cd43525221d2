package keycopy

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	// replayBytes is the minimum size of a replayed key: a value whose changes are executed on the target as commands,
	// instead of copying the whole value again after each.
	replayBytes = 16 << 10
	// slowBytes is the size at which a collection is replayed from its first copy. It takes so long to write that a
	// change is likely meanwhile, which would cause a second full copy.
	slowBytes = 256 << 10
	// hugeBytes is the size at which only hugeAtOnce values are processed at a time: each takes many times its size in
	// memory.
	hugeBytes  = 4 << 20
	hugeAtOnce = 2
	// maxExecuted is how many changes are replayed in one transaction, so that a shard applies it within milliseconds.
	maxExecuted = 512
	// reachTimeout bounds a worker's wait for the changes up to a comparison. Without it they could deadlock: the
	// changes may be blocked by this worker's full lane.
	reachTimeout = time.Second
	// expiryMargin is how long before its expiry a collection is read again for each change. A change that came after
	// the expiry would create the collection again, with nothing but that change.
	expiryMargin = time.Second
)

// mustReplay reports whether a value that was just read is large enough to become a replayed key, whose later changes
// are executed on the target as commands. The caller then reads it again together with its replication offset. JSON
// documents are always copied whole.
func (r *run) mustReplay(t task, v dump.Value) bool {
	if len(v.Payload) < replayBytes || !r.executesChanges() || rdb.HoldsDocument(v.Payload) {
		return false
	}
	return t == taskChanged || t == taskCopy && len(v.Payload) >= slowBytes && v.Payload[0] != rdb.StringForm
}

// executesChanges reports whether changes come with commands that can be executed at the target.
func (r *run) executesChanges() bool {
	return r.config.Method == MethodReplica || r.config.Method == MethodFeed
}

// rereadReplayed queues the replayed keys of some databases for a full read, after changes were missed or a database
// was flushed. These are the large keys whose changes are executed on the target as commands. Copy passes skip them,
// and further commands would apply to a stale value.
func (r *run) rereadReplayed(ctx context.Context, databases ...int) error {
	for _, n := range databases {
		for _, key := range r.queue.replayedKeys(n) {
			if err := r.queue.add(ctx, key, taskChanged); err != nil {
				return err
			}
		}
	}
	return nil
}

// errReadAgain says that a replayed key must be copied whole again, since the target rejects its changes or may have
// applied only some.
var errReadAgain = errors.New("the key must be read again")

// executeOn replays the queued changes of one large key on the target, in transactions of at most maxExecuted changes,
// and advances state. It halves a transaction that the target rejects, and returns errReadAgain if a single change is
// rejected. After any other error the state is unknown, so the next attempt copies the key whole.
func (w *worker) executeOn(ctx context.Context, key Key, state *replayState, entries []entry) error {
	for together := maxExecuted; len(entries) > 0; {
		some := entries[:min(together, len(entries))]
		switch err := w.executeTogether(ctx, key, state, some); {
		case remote.IsRefusal(err) && len(some) == 1:
			return errReadAgain
		case remote.IsRefusal(err): // for example, the replies of LPOP are too large to store for retries
			together = len(some) / 2
		case err != nil:
			return err
		default:
			entries = entries[len(some):]
		}
	}
	return nil
}

// executeTogether replays changes of one large key on the target as one transaction, and advances state. Commands such
// as LPUSH must apply exactly once, so it skips changes at or before state's offset. It returns errReadAgain if the key
// must be copied whole instead. After a refusal, nothing has changed.
func (w *worker) executeTogether(ctx context.Context, key Key, state *replayState, entries []entry) error {
	var commands [][]any
	expires, offset := state.expires, state.offset
	soonest := expires // the earliest expiry that the key has at any point in these commands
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
	// If the key expires at the target first, the commands recreate it with only their own elements. The check is
	// repeated afterwards, in case the transaction was slow.
	if expiresSoon(soonest) {
		return errReadAgain
	}
	history := state.history
	state.history = "" // unknown until the outcome is known, so that a retry cannot apply the commands twice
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

// hugeSemaphore is a semaphore that limits how many values of hugeBytes or more are in memory at a time.
type hugeSemaphore chan struct{}

// enter acquires the semaphore if a value of that size needs it, which bounds the memory for huge values. The caller
// must call leave.
func (p hugeSemaphore) enter(ctx context.Context, bytes int) (leave func(), err error) {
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

// expiryAfter returns a key's expiry after a replicated command, given its expiry before; both in Unix milliseconds, 0
// for none. Replay tracks the expiry to avoid changing a key that has expired at the target. It returns false for
// commands whose effect on the expiry it does not compute: the key must then be read again.
func expiryAfter(expires int64, args [][]byte) (int64, bool) {
	name := string(bytes.ToLower(args[0]))
	switch spec, known := command.Lookup(args[0]); {
	case name == "persist":
		return 0, true
	case name == "pexpireat" && len(args) == 3:
		return syntax.ParseInt(args[2])
	case known && spec.Flags&(command.SpecReplicatesExpiry|command.SpecChangesExpiry) != 0:
		return 0, false
	}
	return expires, true
}

// readReplayed copies a large key together with its offset in the source's changes. That makes it a replayed key: later
// commands on it are executed on the target, instead of copying it again. If t is a comparison, the key is written only
// if it differs or cannot be compared. Replay ends if the value is small, has no offset, or is rejected by the target.
func (w *worker) readReplayed(ctx context.Context, key Key, t task) error {
	state := w.lane.setReplayed(key, true) // before the read, so that the commands of all later changes are queued
	leave, err := w.run.huge.enter(ctx, state.bytes)
	if err != nil {
		return err
	}
	defer leave()
	compares := t.compares() && state.history != ""
	covered := uint64(0)
	if !compares {
		// The read below includes every change that is queued by now, so those need not cause another copy.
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
	state.history = "" // unknown until the write succeeds: nothing may be replayed after a failed one
	entry := entry{key: key, task: taskChanged}
	if err := w.run.write(ctx, key.Database, []read{{entry: entry, value: v}}); err != nil {
		return err
	}
	if len(v.Payload) < replayBytes || now.history == "" || w.run.hasRefused(key) {
		w.lane.setReplayed(key, false)
		return nil
	}
	*state = now
	state.read, state.bytes = covered, len(v.Payload)
	return nil
}

// hasRefused reports whether the target lacks a key because it rejected the latest value. Replaying the key's changes
// would create a partial value.
func (r *run) hasRefused(key Key) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, refused := r.mu.refused[key]
	return refused
}

// compareAt verifies a replayed key, a large key whose changes are executed on the target. v is the source's value at
// offset. It first replays the queued changes up to that offset, so that both sides must be equal and a difference
// counts at once.
//
// A false result makes the caller write v. It also returns true, without comparing, if the changes do not arrive in
// time or the key is already queued for a full copy.
func (w *worker) compareAt(
	ctx context.Context, m *master, key Key, state *replayState, v dump.Value, offset int64,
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
		if errors.Is(err, errReadAgain) { // the caller writes v, which includes these changes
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

// lengthCommands are the commands that return the length of a value, by the name of its type.
var lengthCommands = map[string]string{
	"string": "STRLEN", "list": "LLEN", "set": "SCARD", "hash": "HLEN", "zset": "ZCARD", "stream": "XLEN",
}

// quickCompare verifies a large replayed key during the cutover, when writes are blocked and a full comparison would
// take too long. It compares only type, length and expiry. If those differ it compares the whole value, because the
// length of a hash counts expired fields until the server removes them. A key that really differs is copied again.
func (w *worker) quickCompare(ctx context.Context, e entry) error {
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
		return w.readReplayed(ctx, e.key, taskChanged)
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
		// The third command reads the expiry. It is compared only if exact: two replies to PTTL rarely match.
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
	return w.readReplayed(ctx, e.key, taskChanged)
}

// wholeDifference reads the whole value of a large replayed key at the source and the target, and describes how they
// differ, or returns "". It holds the semaphore for huge values meanwhile, to bound memory.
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
