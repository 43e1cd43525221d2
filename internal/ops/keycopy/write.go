package keycopy

import (
	"cmp"
	"context"
	"errors"
	"strconv"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
)

const (
	// maxPayloadBytes is the size up to which a value is written by one RESTORE. Larger collections are written in
	// chunks: others wait while a shard takes some ten thousand elements, and none may be over the limit for a value.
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

// write brings values of a database of the source to the target. Those that are to be compared are written only if they
// differ.
func (r *run) write(ctx context.Context, database int, values []read) error {
	r.count(values)
	into := r.databaseFor(database)
	for _, v := range values {
		if r.lacksModuleEvents.Load() && rdb.HoldsDocument(v.value.Payload) {
			return errNoModuleEvents
		}
		if r.changesSilently(v.value) { // compared again before the switch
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
			r.taken(v.entry.key)
			continue
		}
		if err := r.refused(v.entry.key, failures[i]); err != nil {
			return err
		}
		left = append(left, []any{"DEL", v.entry.key.Name})
	}
	if len(left) == 0 {
		return nil
	}
	return remote.FirstError(r.writer().Run(ctx, into, left)) // rejected keys must not keep their earlier values
}

// changesSilently reports whether a value may change without an event: consumers take entries of a stream so.
func (r *run) changesSilently(v dump.Value) bool {
	return r.config.Method == MethodEvents && rdb.HoldsStream(v.Payload)
}

// mayBeReconfigured reports whether a stream may have had an XCFGSET that no event has reported. Comparisons ignore
// its settings.
func (r *run) mayBeReconfigured(v dump.Value) bool {
	if !r.changesSilently(v) {
		return false
	}
	parsed, err := dump.Parse(v.Payload)
	return err == nil && parsed.Stream.Idempotency.Configured()
}

// awaitsChange reports whether a key that differs is left as it is for now. If its change is on its way together with
// others, it must not come before them; if there is none, the key is copied once that is known, see [run.settled].
func (r *run) awaitsChange() bool { return r.queue.together && !r.closed.Load() }

// withoutEqual compares the values that are to be compared, and leaves out those that are equal at both sides.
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
		if text != "" && !r.awaitsChange() || r.mayBeReconfigured(v.value) {
			left = append(left, v)
		}
		if r.changesSilently(v.value) {
			text = ""
		}
		r.compared(v.entry, text)
	}
	return left, nil
}

// largeDifference compares a large collection. Reading all of it at once would hold up the target's other
// commands, so it is read in pages; meanwhile nobody writes it.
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
	// With the source's payload only existence and expiry are compared.
	here := r.reader.Decode(client.Value{Bytes: source.Payload}, answers[1].Value)
	if text := r.reader.Difference(source, here); text != "" || here.Payload == nil {
		return text, nil
	}
	ask := func(ctx context.Context, args ...any) (client.Value, error) {
		answer := r.config.Target.Run(ctx, database, [][]any{args})[0]
		return answer.Value, answer.Err
	}
	text, err := dump.DifferenceInPages(ctx, ask, key, &v, answers[0].Value.Text())
	if dump.IsPast(here.Expires, clock.Wall()) { // it may have been gone before all was read
		return "", nil
	}
	return text, err
}

// targetValue is a value of the target, or why it could not be read.
type targetValue struct {
	dump.Value
	err error
}

// readTarget reads whole values of the target.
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

// writeChunks replaces a key by a large value, atomically: a string by SET, a document by RESTORE, and a collection by
// a [dump.Replacement].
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
		r.loses(v.entry.key, parsed.Lost)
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
	// An older target may not take the first chunk.
	idempotent := parsed.Stream.Idempotency != nil
	parsed.Stream = parsed.Stream.Older()
	if err = write(); remote.IsRefusal(err) {
		v.value.Payload = dump.Encode(&parsed)
		err = r.writer().Do(ctx, database, v.restore())
	}
	if err == nil && idempotent {
		r.loses(v.entry.key, "idempotency ids")
	}
	return err
}

// writeChunk writes a chunk as a transaction. A repeatable chunk is retried until its outcome is known: after an error
// all chunks are written again, and a busy cluster would never get to the end of a large value. Retries end before the
// staging key can expire, since a retry could not tell that an earlier attempt had recreated it.
func (r *run) writeChunk(ctx context.Context, database int, commands [][]any, repeatable bool) error {
	if len(commands) == 1 { // a DEL, which a Redis at its maxmemory takes only outside MULTI
		return r.writer().Do(ctx, database, commands[0])
	}
	if !repeatable {
		return r.writer().Transact(ctx, database, commands)
	}
	var final error
	began := clock.Wall()
	err := r.insist(ctx, func() error {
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
