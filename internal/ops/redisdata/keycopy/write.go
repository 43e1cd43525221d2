package keycopy

import (
	"cmp"
	"context"
	"errors"
	"strconv"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
)

const (
	// maxPayloadBytes is the size up to which a value is written by one RESTORE. Larger collections are written in
	// chunks: other clients wait while a shard applies some ten thousand elements, and no command may exceed the limit
	// for a value.
	maxPayloadBytes = 64 << 10
	// chunksAtOnce is how many chunks of a value are written at a time, if their order does not matter.
	chunksAtOnce = 8
)

// read is a key with its value at the source.
type read struct {
	entry entry
	value dump.Value
}

// isCompared reports whether the value is written only if the target has another one.
func (v *read) isCompared() bool { return v.entry.task.compares() && v.value.Refusal == nil }

// restore returns the command that writes the whole value, or deletes the key if there is none.
func (v *read) restore() []any {
	if v.value.Payload == nil {
		return []any{"DEL", v.entry.key.Name}
	}
	return []any{
		"RESTORE", v.entry.key.Name, strconv.FormatInt(v.value.Expires, 10), v.value.Payload, "REPLACE", "ABSTTL",
	}
}

// write writes values that were read from one database of the source to the target; a value without a payload deletes
// its key. Values that are to be compared are written only if they differ. Small values go in one pipeline of RESTOREs.
// Large values, and those whose RESTORE is rejected, go through writeChunks. A key that the target still rejects is
// recorded, and deleted there so that no stale value remains.
func (r *run) write(ctx context.Context, database int, values []read) error {
	r.count(values)
	into := r.databaseFor(database)
	for _, v := range values {
		if r.lacksModuleEvents.Load() && rdb.HoldsDocument(v.value.Payload) {
			return errNoModuleEvents
		}
		if r.changesSilently(v.value) { // so compare it again before the cutover
			r.queue.markDirty(v.entry.key)
		}
	}
	values, err := r.withoutEqual(ctx, into, values)
	if err != nil {
		return err
	}
	var commands [][]any
	var places []int // of the values that commands write
	for i, v := range values {
		if len(v.value.Payload) <= maxPayloadBytes {
			commands, places = append(commands, v.restore()), append(places, i)
		}
	}
	failures := make([]error, len(values))
	written := make([]bool, len(values))
	if len(commands) > 0 {
		for i, result := range r.writer().Run(ctx, into, commands) {
			failures[places[i]], written[places[i]] = result.Err, true
		}
	}
	var left [][]any
	for i, v := range values {
		if !written[i] || remote.IsRefusal(failures[i]) && v.value.Payload != nil {
			failures[i] = r.writeChunks(ctx, into, v)
		}
		if failures[i] == nil && v.value.Refusal != nil {
			failures[i] = v.value.Refusal
		}
		if failures[i] == nil {
			r.clearRefusal(v.entry.key)
			continue
		}
		if err := r.recordRefusal(v.entry.key, failures[i]); err != nil {
			return err
		}
		left = append(left, []any{"DEL", v.entry.key.Name})
	}
	if len(left) == 0 {
		return nil
	}
	return remote.FirstError(r.writer().Run(ctx, into, left)) // rejected keys must not keep their earlier values
}

// changesSilently reports whether a value may change without a keyspace notification. A stream does when consumers read
// its entries, and a Bloom filter always.
func (r *run) changesSilently(v dump.Value) bool {
	return r.config.Method == MethodEvents && (rdb.HoldsStream(v.Payload) || rdb.HoldsFilter(v.Payload))
}

// mayBeReconfigured reports whether a stream may have had an XCFGSET that no event has reported. Comparisons ignore
// its settings.
func (r *run) mayBeReconfigured(v dump.Value) bool {
	if !r.changesSilently(v) || !rdb.HoldsStream(v.Payload) {
		return false
	}
	parsed, err := dump.Parse(v.Payload)
	return err == nil && parsed.Stream.Idempotency.Configured()
}

// awaitsChange reports whether a comparison must leave a differing key unwritten for now. With the CDC feed, the
// difference may be a transaction in flight, and writing one of its keys early would break its atomicity. If no change
// arrives, the key is copied later; see [run.settled].
func (r *run) awaitsChange() bool { return r.queue.byScope && !r.closed.Load() }

// withoutEqual returns the values that must be written to the target. Values with a comparison task are compared with
// the target's, the result is recorded, and equal ones are left out. So are differing ones while awaitsChange holds.
// Small values are read from the target in one pipeline, and large ones in pages.
func (r *run) withoutEqual(ctx context.Context, database int, values []read) ([]read, error) {
	var keys []string
	for _, v := range values {
		if v.isCompared() && len(v.value.Payload) <= maxPayloadBytes {
			keys = append(keys, v.entry.key.Name)
		}
	}
	here := r.readTarget(ctx, database, keys...)
	var left []read
	for _, v := range values {
		var text string
		var err error
		switch {
		case !v.isCompared():
			left = append(left, v)
			continue
		case len(v.value.Payload) > maxPayloadBytes:
			text, err = r.largeDifference(ctx, database, v.entry.key.Name, v.value)
		default:
			text, err, here = r.reader.Difference(v.value, here[0].Value), here[0].err, here[1:]
		}
		if remote.IsRefusal(err) {
			text, err = "cannot be read at the target: "+err.Error(), nil
		}
		if err != nil {
			return nil, err
		}
		// With the CDC feed, a difference may be a transaction in flight, which an early write of one key would tear. A
		// stream whose settings may have changed without a notification is always written: comparisons ignore those.
		if text != "" && !r.awaitsChange() || r.mayBeReconfigured(v.value) {
			left = append(left, v)
		}
		// The value may differ because of a change that sent no notification. It is copied, but not reported.
		if r.changesSilently(v.value) {
			text = ""
		}
		r.compared(v.entry, text)
	}
	return left, nil
}

// largeDifference describes how a large key at the target differs from the source's value, or returns "". It reads a
// collection in pages, since one DUMP would block the target's other clients. The pages are consistent, because only
// the calling worker writes the key.
func (r *run) largeDifference(ctx context.Context, database int, key string, source dump.Value) (string, error) {
	if len(source.Payload) == 0 || source.Payload[0] == rdb.StringForm || rdb.HoldsDocument(source.Payload) {
		here := r.readTarget(ctx, database, key)[0] // there is nothing to divide
		return r.reader.Difference(source, here.Value), here.err
	}
	v, refused := dump.Parse(source.Payload)
	if refused != nil {
		return "cannot be read at the source: " + refused.Error(), nil
	}
	answers := r.config.Target.Run(ctx, database, [][]any{{"TYPE", key}, {r.reader.ExpiryCommand(), key}})
	if err := errors.Join(answers[0].Err, answers[1].Err); err != nil {
		return "", err
	}
	// Pair the target's expiry with the source's own payload, so that this step compares only existence and expiry.
	here := r.reader.Decode(client.Value{Bytes: source.Payload}, answers[1].Value)
	if text := r.reader.Difference(source, here); text != "" || here.Payload == nil {
		return text, nil
	}
	ask := func(ctx context.Context, args ...any) (client.Value, error) {
		answer := r.config.Target.Run(ctx, database, [][]any{args})[0]
		return answer.Value, answer.Err
	}
	text, err := dump.DifferenceInPages(ctx, ask, key, &v, answers[0].Value.Text())
	if dump.IsPast(here.Expires, clock.Wall()) { // it may have expired between two pages
		return "", nil
	}
	return text, err
}

// targetValue is a value of the target, or why it could not be read.
type targetValue struct {
	dump.Value
	err error
}

// readTarget reads the whole values and expiries of keys at the target, in one pipeline, for a comparison. JSON
// documents in a version-specific binary encoding are read again by JSON.GET. Each result has its own error.
func (r *run) readTarget(ctx context.Context, database int, keys ...string) []targetValue {
	if len(keys) == 0 {
		return nil
	}
	var commands, texts [][]any
	for _, key := range keys {
		commands = append(commands, []any{"DUMP", key}, []any{r.reader.ExpiryCommand(), key})
	}
	replies, values := r.config.Target.Run(ctx, database, commands), make([]targetValue, len(keys))
	var documents []*targetValue
	for i, key := range keys {
		dumped, expiry := replies[2*i], replies[2*i+1]
		values[i] = targetValue{r.reader.Decode(dumped.Value, expiry.Value), errors.Join(dumped.Err, expiry.Err)}
		if values[i].err == nil && values[i].NeedsText() {
			documents, texts = append(documents, &values[i]), append(texts, []any{"JSON.GET", key})
		}
	}
	if len(texts) > 0 {
		for i, text := range r.config.Target.Run(ctx, database, texts) {
			*documents[i] = targetValue{documents[i].WithText(text.Value), text.Err}
		}
	}
	return values
}

// writeChunks atomically replaces a key at the target by a value that is too large for one RESTORE, or whose RESTORE
// was rejected. A string is written by SET, a JSON document by RESTORE, and a collection in chunks by a
// [dump.Replacement].
func (r *run) writeChunks(ctx context.Context, database int, v read) error {
	if rdb.HoldsDocument(v.value.Payload) {
		return r.writer().Do(ctx, database, v.restore())
	}
	parsed, refused := dump.Parse(v.value.Payload)
	if refused != nil {
		return refused
	}
	if parsed.Type == rdb.String {
		set := []any{"SET", v.entry.key.Name, parsed.Text}
		if v.value.Expires != 0 {
			set = append(set, "PXAT", v.value.Expires)
		}
		return r.writer().Do(ctx, database, set)
	}
	if parsed.Lost != "" {
		r.warnLoss(v.entry.key, parsed.Lost)
	}
	write := func() error {
		return (&dump.Replacement{
			Key: v.entry.key.Name, Value: &parsed, Expires: v.value.Expires, Parallel: chunksAtOnce,
			Execute: func(ctx context.Context, commands [][]any, repeatable bool) error {
				return r.writeChunk(ctx, database, commands, repeatable)
			},
		}).Write(ctx)
	}
	err := write()
	if parsed.Type != rdb.StreamType || !remote.IsRefusal(err) {
		return err
	}
	// The first chunk of a stream is a RESTORE, whose format an older target may reject. Try again in the format of
	// Redis 7.0, which has no idempotency ids: first in chunks, then as one RESTORE.
	idempotent := parsed.Stream.Idempotency != nil
	parsed.Stream = parsed.Stream.ForRedis70()
	if err = write(); remote.IsRefusal(err) {
		v.value.Payload = dump.Encode(&parsed)
		err = r.writer().Do(ctx, database, v.restore())
	}
	if err == nil && idempotent {
		r.warnLoss(v.entry.key, "idempotency ids")
	}
	return err
}

// writeChunk writes one chunk of a large value to its staging key at the target, as a transaction. A repeatable chunk
// is retried until its outcome is known: an error would restart the whole value, which might never finish on a busy
// cluster. Retries end before the staging key can expire, since a retry could not detect that an earlier attempt had
// recreated the key.
func (r *run) writeChunk(ctx context.Context, database int, commands [][]any, repeatable bool) error {
	if len(commands) == 1 { // a DEL, which a Redis at its maxmemory accepts only outside MULTI
		return r.writer().Do(ctx, database, commands[0])
	}
	if !repeatable {
		return r.writer().Transact(ctx, database, commands)
	}
	var final error
	began := clock.Wall()
	err := r.retry(ctx, func() error {
		if clock.Wall().Sub(began) > dump.StagingLife/2 {
			return nil
		}
		final = r.writer().Transact(ctx, database, commands)
		if errors.Is(final, client.ErrUnknown) && !errors.Is(final, remote.ErrPartial) {
			return final
		}
		return nil
	})
	return cmp.Or(err, final)
}
