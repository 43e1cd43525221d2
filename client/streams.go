package client

import (
	"context"
	"errors"
	"time"

	"github.com/katakv/katakv/internal/store/syntax"
)

// StreamEntry is an entry of a stream. Its fields keep their order, and a name may be there twice.
type StreamEntry struct {
	// ID has the form milliseconds-number, such as "1700000000000-0". The ids of a stream only grow.
	ID string
	// Fields is nil for a pending entry that was deleted from its stream.
	Fields []Field
}

// XAddOptions say how [Commands.XAddWith] adds an entry. The zero value adds it as [Commands.XAdd] does.
type XAddOptions struct {
	// ID is the entry's id, which must be higher than any before; "" has the cluster choose one.
	ID string
	// MaxLen removes the oldest entries if there are more; zero keeps all. MinID removes the entries with lower ids;
	// "" keeps all. At most one of both may be set.
	MaxLen int64
	MinID  string
	// Exactly removes all entries that MaxLen or MinID excludes. Without it some of them may stay, which is faster.
	Exactly bool
	// NoCreate adds nothing if the stream is absent. The returned id is "" then.
	NoCreate bool
}

// XAdd adds an entry to a stream, creating the stream if absent, and returns the entry's id.
func (c Commands) XAdd(ctx context.Context, key string, fields ...Field) (string, error) {
	return c.XAddWith(ctx, key, XAddOptions{}, fields...)
}

// XAddWith is [Commands.XAdd] with options, for example to keep the stream short.
func (c Commands) XAddWith(ctx context.Context, key string, options XAddOptions, fields ...Field) (string, error) {
	return do(ctx, c, xAdd(key, options, fields))
}

// XLen returns how many entries a stream has.
func (c Commands) XLen(ctx context.Context, key string) (int64, error) {
	return do(ctx, c, readOperation(asInt, key, "XLEN", key))
}

// XRange returns the first count entries from one id to another, both included; zero returns all of them. "-" and "+"
// stand for the lowest and the highest id, and "(" before an id excludes it. To read a large stream in pages, begin
// each after the last entry of the page before: "(" + last.ID.
func (c Commands) XRange(ctx context.Context, key, from, to string, count int64) ([]StreamEntry, error) {
	return do(ctx, c, xRange("XRANGE", key, from, to, count))
}

// XRevRange returns the last count entries from one id to another, the newest first; see [Commands.XRange].
func (c Commands) XRevRange(ctx context.Context, key, from, to string, count int64) ([]StreamEntry, error) {
	return do(ctx, c, xRange("XREVRANGE", key, to, from, count))
}

// XRead returns the first count entries after an id, or all of them if count is zero. If there are none it waits for
// one until the timeout, or for ever if that is zero; no entries mean that the timeout has passed. "$" stands for the
// last entry that exists when the call begins. To read without waiting use [Commands.XRange].
//
// The wait continues if the leader or the contacted node fails, and misses no entry. To wait for several streams use
// [Commands.Do].
func (c Commands) XRead(
	ctx context.Context, key, after string, count int64, timeout time.Duration,
) ([]StreamEntry, error) {
	args := append(countWords(text("XREAD"), count), blockWords(timeout)...)
	o := operation[[]StreamEntry]{newCall(false, []byte(key), append(args, text("STREAMS", key, after)...)...), asRead}
	return do(ctx, c, waitForEntries(o, timeout))
}

// XDel deletes entries of a stream and returns how many existed. A stream without entries still exists.
func (c Commands) XDel(ctx context.Context, key string, ids ...string) (int64, error) {
	return do(ctx, c, changeMembers("XDEL", key, ids))
}

// XTrimMaxLen removes the oldest entries of a stream until at most maxLen are left, and returns how many it removed.
func (c Commands) XTrimMaxLen(ctx context.Context, key string, maxLen int64) (int64, error) {
	return do(ctx, c, writeOperation(asInt, key, text("XTRIM", key, "MAXLEN", decimal(maxLen))...))
}

// XTrimMinID removes the entries of a stream with lower ids than the given one, and returns how many.
func (c Commands) XTrimMinID(ctx context.Context, key, id string) (int64, error) {
	return do(ctx, c, writeOperation(asInt, key, text("XTRIM", key, "MINID", id)...))
}

// XAdd is [Commands.XAdd].
func (b *Batch) XAdd(key string, fields ...Field) *Result[string] {
	return b.XAddWith(key, XAddOptions{}, fields...)
}

// XAddWith is [Commands.XAddWith].
func (b *Batch) XAddWith(key string, options XAddOptions, fields ...Field) *Result[string] {
	return add(b, xAdd(key, options, fields))
}

// XRange is [Commands.XRange].
func (b *Batch) XRange(key, from, to string, count int64) *Result[[]StreamEntry] {
	return add(b, xRange("XRANGE", key, from, to, count))
}

// XDel is [Commands.XDel].
func (b *Batch) XDel(key string, ids ...string) *Result[int64] {
	return add(b, changeMembers("XDEL", key, ids))
}

var (
	errNoFields  = errors.New("no fields: an entry needs at least one")
	errTwoLimits = errors.New("MaxLen and MinID are mutually exclusive: choose one")
)

// xAdd builds an XADD command. The id "*" lets the server choose the entry's id, and "~" allows approximate trimming.
// Invalid options make the call fail before it is sent.
func xAdd(key string, options XAddOptions, fields []Field) operation[string] {
	args := text("XADD", key)
	if options.NoCreate {
		args = append(args, []byte("NOMKSTREAM"))
	}
	precision := "~"
	if options.Exactly {
		precision = "="
	}
	if options.MaxLen != 0 {
		args = append(args, text("MAXLEN", precision, decimal(options.MaxLen))...)
	}
	if options.MinID != "" {
		args = append(args, text("MINID", precision, options.MinID)...)
	}
	id := options.ID
	if id == "" {
		id = "*"
	}
	args = append(args, []byte(id))
	for _, field := range fields {
		args = append(args, []byte(field.Name), field.Value)
	}
	o := writeOperation(asText, key, args...)
	switch {
	case len(fields) == 0:
		o.call.fail(errNoFields, nil)
	case options.MaxLen != 0 && options.MinID != "":
		o.call.fail(errTwoLimits, nil)
	}
	return o
}

func xRange(name, key, first, last string, count int64) operation[[]StreamEntry] {
	return operation[[]StreamEntry]{
		newCall(false, []byte(key), countWords(text(name, key, first, last), count)...), asEntries,
	}
}

// countWords appends COUNT unless all entries are wanted.
func countWords(args [][]byte, count int64) [][]byte {
	if count == 0 {
		return args
	}
	return append(args, text("COUNT", decimal(count))...)
}

func blockWords(timeout time.Duration) [][]byte { return text("BLOCK", inMilliseconds(timeout)) }

// inMilliseconds rounds up, and keeps zero.
func inMilliseconds(d time.Duration) string {
	if d == 0 {
		return "0"
	}
	return decimal(syntax.Milliseconds(d))
}

// waitForEntries marks an XREAD or XREADGROUP operation with the option BLOCK as a blocking call, so that it is
// executed by runBlocking. A negative timeout makes it fail before it is sent.
func waitForEntries(o operation[[]StreamEntry], timeout time.Duration) operation[[]StreamEntry] {
	if o.call.wait = blockingOf(o.call.args); timeout < 0 {
		o.call.fail(errNegative, nil)
	}
	return o
}

// asText decodes a string, "" for null.
func asText(v Value) (string, error) {
	if !v.IsNull() && v.Kind != KindBulk {
		return "", unexpected(v)
	}
	return v.Text(), nil
}

// asEntries decodes entries, each of which is an id and an array of names and values in turn.
func asEntries(v Value) ([]StreamEntry, error) {
	if v.IsNull() {
		return nil, nil
	}
	return asSeveral(1, asEntry)(v)
}

// asEntry decodes one stream entry: its id, and an array of alternating field names and values. The array is null for a
// pending entry that has been deleted from the stream.
func asEntry(v []Value) (StreamEntry, error) {
	elems := v[0].Elems
	if len(elems) != 2 || elems[0].Kind != KindBulk {
		return StreamEntry{}, unexpected(v[0])
	}
	entry := StreamEntry{ID: elems[0].Text()}
	if elems[1].IsNull() {
		return entry, nil
	}
	var err error
	entry.Fields, err = asSeveral(2, asField)(elems[1])
	return entry, err
}

// asRead decodes the reply to XREAD and XREADGROUP for one stream: its key with the entries, or null.
func asRead(v Value) ([]StreamEntry, error) {
	if v.IsNull() {
		return nil, nil
	}
	if len(v.Elems) != 1 || len(v.Elems[0].Elems) != 2 {
		return nil, unexpected(v)
	}
	return asEntries(v.Elems[0].Elems[1])
}
