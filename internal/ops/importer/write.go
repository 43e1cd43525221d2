package importer

import (
	"context"
	"errors"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/rdb"
)

// read is a key with its value at the source.
type read struct {
	entry entry
	value value
}

// isCompared reports whether the value is written only if the target has another one.
func (v *read) isCompared() bool { return v.entry.task.compares() && v.value.refusal == nil }

// restore returns the command that writes the whole value.
func (v *read) restore() []any {
	return []any{
		"RESTORE", v.entry.key.Name, strconv.FormatInt(v.value.expires, 10), v.value.payload, "REPLACE", "ABSTTL",
	}
}

// write brings values of a database of the source to the target. Those that are to be compared are written only if they
// differ.
func (r *run) write(ctx context.Context, database int, values []read) error {
	r.count(values)
	into := r.databaseFor(database)
	for _, v := range values {
		if r.changesSilently(v.value) { // compared again before the switch
			r.queue.noteAgain(v.entry.key)
		}
	}
	values, err := r.withoutEqual(ctx, into, values)
	if err != nil {
		return err
	}
	var commands [][]any
	var places []int // of the values that commands write
	for i, v := range values {
		switch {
		case v.value.payload == nil:
			commands = append(commands, []any{"DEL", v.entry.key.Name})
		case len(v.value.payload) <= maxPayloadBytes:
			commands = append(commands, v.restore())
		default:
			continue
		}
		places = append(places, i)
	}
	failures := make([]error, len(values))
	written := make([]bool, len(values))
	if len(commands) > 0 {
		for i, result := range r.config.Target.run(ctx, into, commands) {
			failures[places[i]], written[places[i]] = result.err, true
		}
	}
	var left [][]any
	for i, v := range values {
		if !written[i] || isRefusal(failures[i]) && v.value.payload != nil {
			failures[i] = r.writePieces(ctx, into, v)
		}
		if failures[i] == nil && v.value.refusal != nil {
			failures[i] = v.value.refusal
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
	return r.remove(ctx, into, left)
}

// changesSilently reports whether a value may change without an event: consumers take entries of a stream so.
func (r *run) changesSilently(v value) bool {
	return r.config.Method == MethodEvents && rdb.HoldsStream(v.payload)
}

// mayBeReconfigured reports whether a stream may have had an XCFGSET that no event has reported. Comparisons ignore
// its settings.
func (r *run) mayBeReconfigured(v value) bool {
	if !r.changesSilently(v) {
		return false
	}
	parsed, err := parseValue(v.payload)
	return err == nil && parsed.Stream.Idempotency.Configured()
}

// remove deletes the earlier values of refused keys.
func (r *run) remove(ctx context.Context, database int, commands [][]any) error {
	if len(commands) == 0 {
		return nil
	}
	for _, result := range r.config.Target.run(ctx, database, commands) {
		if result.err != nil {
			return result.err
		}
	}
	return nil
}

// awaitsChange reports whether a key that differs is left as it is for now. If its change is on its way together with
// others, it must not come before them; if there is none, the key is copied once that is known, see [run.settled].
func (r *run) awaitsChange() bool { return r.queue.together && !r.closed.Load() }

// isRefusal reports whether the target will never take a value, or could not read it.
func isRefusal(err error) bool {
	var reply *client.ReplyError
	var unreadable *katakv.Error
	return errors.As(err, &reply) && reply.Prefix == "ERR" || errors.As(err, &unreadable)
}

// withoutEqual compares the values that are to be compared, and leaves out those that are equal at both sides.
func (r *run) withoutEqual(ctx context.Context, database int, values []read) ([]read, error) {
	var commands [][]any
	for _, v := range values {
		if v.isCompared() && len(v.value.payload) <= maxPayloadBytes {
			commands = append(commands, []any{"DUMP", v.entry.key.Name}, []any{r.expiryCommand(), v.entry.key.Name})
		}
	}
	var here []result
	if len(commands) > 0 {
		here = r.config.Target.run(ctx, database, commands)
	}
	var left []read
	for _, v := range values {
		var text string
		var err error
		switch {
		case !v.isCompared():
			left = append(left, v)
			continue
		case len(v.value.payload) > maxPayloadBytes:
			text, err = r.largeDifference(ctx, database, v.entry.key.Name, v.value)
		default:
			err = errors.Join(here[0].err, here[1].err)
			text = difference(v.value, r.valueOf(here[0].value, here[1].value), r.tolerance(), clock.Wall())
			here = here[2:]
		}
		if isRefusal(err) {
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
