package keycopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

const (
	// assumedElementBytes estimates the size of a collection from its length, at a source without MEMORY USAGE.
	assumedElementBytes = 256
	// usageSamples is how many elements MEMORY USAGE looks at. Its default of 5 easily misses the large ones.
	usageSamples = 32
	// bracketAttempts is how often a pipeline is sent to a source that refuses MULTI, until no write comes in between.
	// A server executes a short pipeline without interruption, so the first attempt nearly always succeeds.
	bracketAttempts = 8
)

// dialReader connects to the source for reading values from a database. The reads do not count as accesses for the
// source's eviction policy, if it has CLIENT NO-TOUCH: Redis 7.2 and later, and Valkey.
func dialReader(ctx context.Context, s *remote.Server, database int) (*remote.Conn, error) {
	conn, err := s.Dial(ctx)
	if err != nil {
		return nil, err
	}
	_, _ = conn.Do(ctx, "CLIENT", "NO-TOUCH", "ON") // a refusal does no harm
	if err := cmp.Or(conn.Err(), conn.Select(ctx, database)); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// sizes estimates the bytes of source keys, so that large ones can be read in pages instead of by a blocking DUMP. Its
// cost to the source does not depend on their size. It uses MEMORY USAGE; once the source has rejected that, it
// extrapolates from each key's length. asking sends ASKING before each command.
func (w *worker) sizes(ctx context.Context, conn *remote.Conn, asking bool, keys ...string) ([]remote.Result, error) {
	commands := make([][]any, len(keys))
	if !w.lacksMemoryUsage {
		for i, key := range keys {
			commands[i] = []any{"MEMORY", "USAGE", key, "SAMPLES", usageSamples}
		}
		sizes, err := conn.Pipeline(ctx, asking, commands...)
		if w.lacksMemoryUsage = remote.HasPrefix(remote.FirstError(sizes), "ERR", "NOPERM"); !w.lacksMemoryUsage {
			return sizes, err
		}
	}
	kinds, err := conn.Pipeline(ctx, asking, remote.ForEach(keys, "TYPE")...)
	if err != nil {
		return nil, err
	}
	for i, key := range keys {
		commands[i] = []any{cmp.Or(lengthCommands[kinds[i].Value.Text()], "EXISTS"), key}
	}
	sizes, err := conn.Pipeline(ctx, asking, commands...)
	for i := range sizes {
		switch {
		case remote.HasPrefix(sizes[i].Err, "WRONGTYPE"): // the key was replaced just now
			sizes[i].Err = nil
		case kinds[i].Value.Text() != "string":
			sizes[i].Value.Int *= assumedElementBytes
		}
	}
	return sizes, err
}

// keyConn is a connection to the server that has a key.
type keyConn struct {
	conn   *remote.Conn
	run    *run
	master *master
	key    Key
	bytes  int64 // estimated size of the key; 0 if the source is a KataKV cluster
	// asking is set if the key has already migrated from master to the server that conn leads to.
	asking bool
	// positioned is set if reads are atomic and also return their position in the master's changes.
	positioned bool
}

// locate returns a connection to the source server that has a key, with the key's estimated size. It follows an ASK
// redirect of a Redis Cluster whose slot is migrating. Reads on such a connection have no position, since that server's
// replication offsets are not those of the slot's master. The caller must call release.
func (w *worker) locate(ctx context.Context, key Key) (*keyConn, error) {
	m := w.run.masters.of(key.Name)
	conn, err := w.connect(ctx, m, key.Database)
	if err != nil {
		return nil, err
	}
	positioned := w.run.config.Method != MethodEvents && w.run.config.Method != MethodNone
	c := &keyConn{conn: conn, run: w.run, master: m, key: key, positioned: positioned}
	if m.Nodes != nil {
		return c, nil
	}
	sizes, err := w.sizes(ctx, conn, false, key.Name)
	if ask, ok := errors.AsType[*client.ReplyError](remote.FirstError(sizes)); err == nil && ok && ask.Prefix == "ASK" {
		other := m.Server
		other.Addr = ask.Text[strings.LastIndexByte(ask.Text, ' ')+1:] // ASK slot address
		if c.conn, err = dialReader(ctx, &other, key.Database); err != nil {
			return nil, err
		}
		c.asking, c.positioned = true, false
		sizes, err = w.sizes(ctx, c.conn, true, key.Name)
	}
	if err := cmp.Or(err, remote.FirstError(sizes)); err != nil {
		c.release()
		return nil, err
	}
	c.bytes = sizes[0].Value.Int
	return c, nil
}

// release closes the connection, unless the worker keeps it.
func (c *keyConn) release() {
	if c.asking {
		_ = c.conn.Close()
	}
}

// observation is what one read of a key has found.
type observation struct {
	kind    string       // the reply to TYPE
	expiry  client.Value // the reply to ExpiryCommand
	history string       // "" if the read is not positioned
	offset  int64
	results []remote.Result // of the commands
}

// observe executes commands that read the source key, followed by reads of its type and expiry. On a positioned
// connection all of them run atomically with a read of the replication offset, so the caller knows exactly which
// changes the result includes. Errors of the caller's commands are in the results.
func (c *keyConn) observe(ctx context.Context, commands ...[]any) (observation, error) {
	n := len(commands)
	commands = append(slices.Clip(commands), []any{"TYPE", c.key.Name}, []any{c.run.reader.ExpiryCommand(), c.key.Name})
	var results []remote.Result
	var err error
	if c.positioned {
		results, err = c.atomically(ctx, commands)
	} else {
		results, err = c.conn.Pipeline(ctx, c.asking, commands...)
	}
	if err == nil {
		err = remote.FirstError(results[n:])
	}
	if err != nil {
		return observation{}, err
	}
	o := observation{kind: results[n].Value.Text(), expiry: results[n+1].Value, results: results[:n]}
	if c.positioned {
		o.history, o.offset = c.position(results[n+2].Value)
	}
	return o, nil
}

// positionCommand returns the command whose reply [keyConn.position] parses.
func (c *keyConn) positionCommand() []any {
	if c.master.Nodes != nil {
		return []any{"KATA", "TYPE", c.key.Name}
	}
	return []any{"INFO", "replication"}
}

// position parses the reply to positionCommand: the replication id and offset of a Redis, or the key's revision in a
// KataKV cluster. Before Redis 4.0, INFO has no replication id, and history is "".
func (c *keyConn) position(reply client.Value) (history string, offset int64) {
	if c.master.Nodes != nil {
		at := revisionState(reply)
		return at.history, at.offset
	}
	info := remote.ParseInfo(reply.Text())
	return info["master_replid"], info.Number("master_repl_offset")
}

// atomically executes read commands at the source in MULTI/EXEC, together with positionCommand, so that the position is
// exactly that of the data read. It returns one result for each command, and the position last. A Redis at its
// maxmemory rejects the transaction with OOM; then [keyConn.bracketed] does the same without MULTI.
func (c *keyConn) atomically(ctx context.Context, commands [][]any) ([]remote.Result, error) {
	commands = append(commands, c.positionCommand())
	results, err := c.conn.Pipeline(ctx, false, slices.Concat([][]any{{"MULTI"}}, commands, [][]any{{"EXEC"}})...)
	if err = cmp.Or(err, remote.FirstError(results)); remote.HasPrefix(err, "OOM") {
		return c.bracketed(ctx, commands)
	}
	if err != nil {
		return nil, err
	}
	replies := results[len(results)-1].Value.Elems
	if len(replies) != len(commands) {
		return nil, fmt.Errorf("EXEC returned %d replies for %d commands", len(replies), len(commands))
	}
	for i, reply := range replies {
		results[i] = remote.Result{Value: reply, Err: reply.Err()}
	}
	return results[:len(commands)], nil
}

// bracketed reads atomically from a Redis at its maxmemory, which queues no command after MULTI. The commands must end
// with positionCommand, and another one is put before them. If both report the same replication offset, no write came
// in between. Otherwise it retries, up to bracketAttempts times.
func (c *keyConn) bracketed(ctx context.Context, commands [][]any) ([]remote.Result, error) {
	commands = slices.Concat([][]any{c.positionCommand()}, commands)
	for range bracketAttempts {
		results, err := c.conn.Pipeline(ctx, false, commands...)
		if err != nil {
			return nil, err
		}
		if results[0].Err != nil {
			return nil, results[0].Err
		}
		history, before := c.position(results[0].Value)
		if again, after := c.position(results[len(results)-1].Value); again == history && after == before {
			return results[1:], nil
		}
	}
	return nil, errors.New("the source is at its maxmemory and refuses MULTI, and writes keep interrupting the read")
}

// dump reads the source key by one DUMP, and returns its value and its position in the source's changes. A JSON
// document in a version-specific binary encoding is read again by JSON.GET, and gets the position of that read.
func (c *keyConn) dump(ctx context.Context) (dump.Value, replayState, error) {
	o, err := c.observe(ctx, []any{"DUMP", c.key.Name})
	if err := cmp.Or(err, remote.FirstError(o.results)); err != nil {
		return dump.Value{}, replayState{}, err
	}
	v, at := c.valueAt(&o, o.results[0].Value.Bytes)
	if !v.NeedsText() {
		return v, at, nil
	}
	o, err = c.observe(ctx, []any{"JSON.GET", c.key.Name})
	if err := cmp.Or(err, remote.FirstError(o.results)); err != nil {
		return dump.Value{}, replayState{}, err
	}
	v, at = c.valueAt(&o, v.WithText(o.results[0].Value).Payload)
	return v, at, nil
}

// valueAt returns the key's value and state at an observation, given its payload at that time.
func (c *keyConn) valueAt(o *observation, payload []byte) (dump.Value, replayState) {
	v := c.run.reader.Decode(client.Value{Bytes: payload}, o.expiry)
	return v, replayState{history: o.history, offset: o.offset, expires: v.Expires}
}

// watch starts detecting changes of the source key, and returns a function that reports whether there was one since. A
// paged read of a list needs this when it cannot apply concurrent changes. In a KataKV cluster it compares the key's
// revision. In Redis it uses WATCH and an empty transaction, whose EXEC returns null after a change.
//
// A Redis connection must not be positioned, since the EXEC of each read would end the WATCH.
func (c *keyConn) watch(ctx context.Context) (changed func() (bool, error), err error) {
	last := func(asking bool, commands ...[]any) (client.Value, error) {
		results, err := c.conn.Pipeline(ctx, asking, commands...)
		if err := cmp.Or(err, remote.FirstError(results)); err != nil {
			return client.Value{}, err
		}
		return results[len(results)-1].Value, nil
	}
	if c.master.Nodes != nil {
		before, err := last(false, c.positionCommand())
		return func() (bool, error) {
			after, err := last(false, c.positionCommand())
			return revisionState(after) != revisionState(before), err
		}, err
	}
	_, err = last(c.asking, []any{"UNWATCH"}, []any{"WATCH", c.key.Name})
	return func() (bool, error) {
		reply, err := last(false, []any{"MULTI"}, []any{"EXEC"})
		return reply.IsNull(), err
	}, err
}
