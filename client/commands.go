package client

import (
	"context"
	"maps"
	"slices"
)

// Commands are the commands of the store, with the options of their calls. [Client] and [Session] embed them;
// [Commands.With] returns others with more options. They are small values and, except with [Tell], may be used from any
// goroutine.
//
// Commands keep no slice that is passed in, and returned values belong to the caller. Errors are of type [*Error]; each
// is either [ErrNotApplied] or [ErrUnknown].
type Commands struct {
	client *Client
	set    settings
}

// With returns the same commands with more options: c.With(client.Eventual()).Get(ctx, key). Later options override
// earlier ones.
func (c Commands) With(options ...Option) Commands {
	for _, option := range options {
		option(&c.set)
	}
	return c
}

// do executes one operation and decodes its reply.
func do[T any](ctx context.Context, c Commands, o operation[T]) (T, error) {
	if o.call.wait != nil {
		c.runBlocking(ctx, o.call)
	} else {
		c.runAll(ctx, []*call{o.call})
	}
	return o.result()
}

// runAll applies the options to calls (database, expiry, request id) and executes them, with retries. Each call holds
// its own result or error afterwards. Each write gets a request id of its own, unless the options set or disable it.
// With [Tell], runAll also reports which replicas answered.
func (c Commands) runAll(ctx context.Context, calls []*call) {
	invalid := c.set.checkDatabase()
	if invalid != nil {
		for _, k := range calls {
			k.fail(invalid, nil)
		}
		return
	}
	// Some calls are finished before they are sent, for example because their arguments are invalid.
	if slices.ContainsFunc(calls, func(k *call) bool { return k.done }) {
		if calls = unfinished(calls); len(calls) == 0 {
			return
		}
	}
	for _, k := range calls {
		// A client without routes is connected to plain ports.
		k.chooseDatabase(&c.set, c.client.routes.Load() == nil)
		// Only commands that set a key have setArgs: the form of their arguments that accepts an expiry.
		if k.setArgs != nil && c.set.expiry != "" {
			k.args = c.set.withExpiry(k.setArgs)
		}
		switch {
		case !k.writes || !k.onKeys || k.hasKataOnce || c.set.noID:
		case c.set.id != "":
			k.id = c.set.id
		default:
			k.autoID = true
		}
	}
	c.client.run(ctx, c.set, calls)
	if c.set.served == nil {
		return
	}
	*c.set.served = (*c.set.served)[:0]
	for _, k := range calls {
		*c.set.served = append(*c.set.served, k.served...)
	}
}

// Get returns the value of a key: nil if the key is absent, and an empty slice for an empty value.
func (c Commands) Get(ctx context.Context, key string) ([]byte, error) { return do(ctx, c, get(key)) }

// GetRecord returns the value of a key, its revision for a later conditional write, and its expiry.
func (c Commands) GetRecord(ctx context.Context, key string) (Record, error) {
	return do(ctx, c, getRecord(key))
}

// Strlen returns the length of a value in bytes, 0 if the key is absent.
func (c Commands) Strlen(ctx context.Context, key string) (int64, error) {
	return do(ctx, c, strlen(key))
}

// Set sets the value of a key.
func (c Commands) Set(ctx context.Context, key string, value []byte) error {
	_, err := do(ctx, c, set(key, value))
	return err
}

// SetIf sets the value of a key if the condition holds, and reports whether it did: compare-and-set. A condition that
// does not hold is no error.
func (c Commands) SetIf(ctx context.Context, key string, value []byte, condition Condition) (Change, error) {
	return do(ctx, c, setIf(key, value, condition))
}

// GetSet sets the value of a key and returns the old one, nil if there was none. An old value of more than 64 KiB needs
// [WithoutRequestID].
func (c Commands) GetSet(ctx context.Context, key string, value []byte) ([]byte, error) {
	return do(ctx, c, getSet(key, value))
}

// Append appends to the value of a key, which may be absent, and returns the new length.
func (c Commands) Append(ctx context.Context, key string, value []byte) (int64, error) {
	return do(ctx, c, appendTo(key, value))
}

// Incr adds one to the integer at a key, which may be absent, and returns the sum.
func (c Commands) Incr(ctx context.Context, key string) (int64, error) { return c.IncrBy(ctx, key, 1) }

// IncrBy adds delta to the integer at a key, which may be absent, and returns the sum.
func (c Commands) IncrBy(ctx context.Context, key string, delta int64) (int64, error) {
	return do(ctx, c, incrBy(key, delta))
}

// DeleteIf deletes a key if the condition holds, and reports whether it did. [IfAbsent] and revision zero are refused:
// there would be nothing to delete.
func (c Commands) DeleteIf(ctx context.Context, key string, condition Condition) (Change, error) {
	return do(ctx, c, delIf(key, condition))
}

// Run executes the commands of a batch in as few exchanges as possible, with all nodes in parallel. The commands are
// independent: some may fail while others succeed, and their order is not guaranteed. The error sums up those of the
// commands, and each command's Result has its own; if some were applied and others were not, the error is [ErrUnknown].
func (c Commands) Run(ctx context.Context, b *Batch) error {
	if err := b.start(c.set.id); err != nil {
		return refused("batch", err)
	}
	if len(b.conditions) > 0 {
		return b.failAll(refused("batch", errConditions))
	}
	if len(b.calls) == 0 {
		return nil
	}
	for _, k := range b.calls {
		if k.wait != nil && !k.done {
			k.fail(errBlocking, nil)
		}
	}
	c.runAll(ctx, b.calls)
	b.setResults()
	return outcomeOfAll(b.calls)
}

// Do executes any command on keys, or one about the store that any node can answer. Arguments are strings, []byte,
// integers or floats. Commands on keys are sent to the right node and retried as by the other methods; with cluster
// ports all keys of one command must have one hash tag. Blocking commands, such as BLPOP, wait as [Commands.BLPop]
// does. Commands that change or report the state of a connection, such as MULTI, SUBSCRIBE or CLIENT REPLY, are
// refused, because connections are shared. Send those on a [Conn].
func (c Commands) Do(ctx context.Context, args ...any) (Value, error) {
	k, err := anyCall(args)
	if err != nil {
		return Value{}, refused("command", err)
	}
	return do(ctx, c, operation[Value]{k, asValue})
}

// MGet returns the values of several keys in their order, nil for each absent key. Through plain ports all keys are
// read from one consistent snapshot, through cluster ports only those of each slot: see [Commands.Transact] for more.
func (c Commands) MGet(ctx context.Context, keys ...string) ([][]byte, error) {
	fragments := c.divide(keys, func(key []byte, keys [][]byte) *call {
		return newCall(false, key, append(text("MGET"), keys...)...)
	})
	if len(fragments) == 0 {
		return nil, nil
	}
	if err := c.runFragments(ctx, fragments); err != nil {
		return nil, err
	}
	values := make([][]byte, len(keys))
	for _, p := range fragments {
		o := operation[[][]byte]{p.call, asList(len(p.positions))}
		some, err := o.result()
		if err != nil {
			return nil, err
		}
		for i, at := range p.positions {
			values[at] = some[i]
		}
	}
	return values, nil
}

// MSet sets the values of several keys. Through plain ports, and without an expiry, that is atomic. Otherwise it is
// atomic only per slot, and if some slots fail and others succeed, the error is [ErrUnknown].
func (c Commands) MSet(ctx context.Context, values map[string][]byte) error {
	// Map order is random, but a repeated call with the same request id must send the same command.
	keys := slices.Sorted(maps.Keys(values))
	if c.set.expiry != "" {
		return c.setExpiring(ctx, keys, values)
	}
	fragments := c.divide(keys, func(key []byte, keys [][]byte) *call {
		args := text("MSET")
		for _, key := range keys {
			args = append(args, key, values[string(key)])
		}
		return newCall(true, key, args...)
	})
	return c.runFragments(ctx, fragments)
}

// setExpiring is MSet with an expiry. MSET cannot set one, so each slot gets a transaction of SET commands.
func (c Commands) setExpiring(ctx context.Context, keys []string, values map[string][]byte) error {
	if len(keys) == 0 {
		return nil
	}
	var transactions []*call
	var sets [][]*call // of each transaction
	c.divideBySlot(keys, func(_ []byte, keys [][]byte) *call {
		commands := make([]*call, len(keys))
		for i, key := range keys {
			commands[i] = set(string(key), values[string(key)]).call
		}
		whole := c.transaction(commands, nil, keepOthers)
		transactions, sets = append(transactions, whole), append(sets, commands)
		return whole
	})
	c.runAll(ctx, transactions)
	for i, whole := range transactions {
		whole.finishCommands(sets[i])
	}
	return outcomeOfAll(slices.Concat(sets...))
}

// Delete deletes keys and returns how many existed.
func (c Commands) Delete(ctx context.Context, keys ...string) (int64, error) {
	return c.count(ctx, true, "DEL", keys)
}

// Exists returns how many of the keys exist, counting repeated keys each time.
func (c Commands) Exists(ctx context.Context, keys ...string) (int64, error) {
	return c.count(ctx, false, "EXISTS", keys)
}
