package client

import (
	"context"
	"encoding/json"

	"github.com/katakv/katakv/internal/store/syntax"
)

// JSONGet returns the JSON text at a path of a document, or nil if the key is absent. The path "." returns the whole
// document, and a JSONPath such as "$.name" returns an array of all matches.
func (c Commands) JSONGet(ctx context.Context, key, path string) (json.RawMessage, error) {
	return do(ctx, c, jsonGet(key, path))
}

// JSONGetRecord is [Commands.JSONGet] with the document's revision and expiry, for a later conditional write.
func (c Commands) JSONGetRecord(ctx context.Context, key, path string) (Record, error) {
	return do(ctx, c, readOperation(asRecord, key, "KATA", "JSON.GET", key, path))
}

// JSONSet stores JSON text at a path, and reports whether the path matched. The path "$" creates or replaces the
// document. The key keeps its expiry, unless the options set one.
func (c Commands) JSONSet(ctx context.Context, key, path string, value json.RawMessage) (bool, error) {
	return do(ctx, c, jsonWrite("JSON.SET", key, path, value))
}

// JSONSetIf is [Commands.JSONSet] under a condition on the whole document. A condition that does not hold is no error.
func (c Commands) JSONSetIf(
	ctx context.Context, key, path string, value json.RawMessage, condition Condition,
) (Change, error) {
	args := append(text("KATA", "JSON.SET", key, path), value)
	o := writeOperation(asChange, key, append(args, condition.words()...)...)
	// This lets runAll append the expiry that an option such as ExpireIn has chosen.
	o.call.setArgs = o.call.args
	return do(ctx, c, o)
}

// JSONMerge is like [Commands.JSONSet] for a merge patch (RFC 7396), in which null deletes a member.
func (c Commands) JSONMerge(ctx context.Context, key, path string, patch json.RawMessage) (bool, error) {
	return do(ctx, c, jsonWrite("JSON.MERGE", key, path, patch))
}

// JSONDel deletes the values at a path, and returns how many there were. The path "$" deletes the key.
func (c Commands) JSONDel(ctx context.Context, key, path string) (int64, error) {
	return do(ctx, c, jsonDel(key, path))
}

// JSONNumIncrBy adds delta to the numbers at a path. It returns each sum, or "" for a match that is not a number.
func (c Commands) JSONNumIncrBy(ctx context.Context, key, path string, delta json.Number) ([]json.Number, error) {
	return do(ctx, c, jsonNumIncrBy(key, path, delta))
}

// JSONArrAppend appends one or more values to the arrays at a path. It returns each new length, or -1 for a match that
// is not an array.
func (c Commands) JSONArrAppend(ctx context.Context, key, path string, values ...json.RawMessage) ([]int64, error) {
	return do(ctx, c, jsonArrAppend(key, path, values))
}

// JSONGet is [Commands.JSONGet].
func (b *Batch) JSONGet(key, path string) *Result[json.RawMessage] { return add(b, jsonGet(key, path)) }

// JSONSet is [Commands.JSONSet].
func (b *Batch) JSONSet(key, path string, value json.RawMessage) *Result[bool] {
	return add(b, jsonWrite("JSON.SET", key, path, value))
}

// JSONMerge is [Commands.JSONMerge].
func (b *Batch) JSONMerge(key, path string, patch json.RawMessage) *Result[bool] {
	return add(b, jsonWrite("JSON.MERGE", key, path, patch))
}

// JSONDel is [Commands.JSONDel].
func (b *Batch) JSONDel(key, path string) *Result[int64] { return add(b, jsonDel(key, path)) }

// JSONNumIncrBy is [Commands.JSONNumIncrBy].
func (b *Batch) JSONNumIncrBy(key, path string, delta json.Number) *Result[[]json.Number] {
	return add(b, jsonNumIncrBy(key, path, delta))
}

// JSONArrAppend is [Commands.JSONArrAppend].
func (b *Batch) JSONArrAppend(key, path string, values ...json.RawMessage) *Result[[]int64] {
	return add(b, jsonArrAppend(key, path, values))
}

func jsonGet(key, path string) operation[json.RawMessage] {
	return readOperation(func(v Value) (json.RawMessage, error) { return asBytes(v) }, key,
		"JSON.GET", key, syntax.DocumentPath(path))
}

// jsonWrite builds JSON.SET or JSON.MERGE. The plain command cannot set an expiry, so setArgs holds the variant with
// the prefix KATA, which is sent instead if the options set one.
func jsonWrite(name, key, path string, value []byte) operation[bool] {
	args := append(text("KATA", name, key, path), value)
	o := writeOperation(asMatched, key, args[1:]...)
	o.call.setArgs = args
	return o
}

func jsonDel(key, path string) operation[int64] {
	return writeOperation(asInt, key, text("JSON.DEL", key, path)...)
}

func jsonNumIncrBy(key, path string, delta json.Number) operation[[]json.Number] {
	return writeOperation(asSums, key, text("JSON.NUMINCRBY", key, path, delta.String())...)
}

func jsonArrAppend(key, path string, values []json.RawMessage) operation[[]int64] {
	args := text("JSON.ARRAPPEND", key, path)
	for _, value := range values {
		args = append(args, value)
	}
	return writeOperation(asLengths, key, args...)
}

// asMatched decodes whether the path of a [jsonWrite] matched. The plain command replies OK or null, and the KATA
// variant replies like a conditional write.
func asMatched(v Value) (bool, error) {
	if v.IsNull() || v.Kind == KindSimple {
		return !v.IsNull(), nil
	}
	change, err := asChange(v)
	return change.Applied, err
}

// asSums decodes the reply to JSON.NUMINCRBY, which is JSON text: an array for a JSONPath, and otherwise one number.
func asSums(v Value) (sums []json.Number, err error) {
	if len(v.Bytes) > 0 && v.Bytes[0] != '[' {
		return []json.Number{json.Number(v.Bytes)}, nil
	}
	err = json.Unmarshal(v.Bytes, &sums)
	return sums, err
}

// asLengths decodes the reply to JSON.ARRAPPEND: an array of new lengths for a JSONPath, and otherwise one integer. A
// null, for a match that is not an array, becomes -1.
func asLengths(v Value) ([]int64, error) {
	if v.Kind == KindInt {
		return []int64{v.Int}, nil
	}
	return asSeveral(1, func(length []Value) (int64, error) {
		if length[0].IsNull() {
			return -1, nil
		}
		return asInt(length[0])
	})(v)
}
