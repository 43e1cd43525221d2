package client

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strconv"
)

// Field is a field of a hash with its value.
type Field struct {
	Name  string
	Value []byte
}

// HSet sets a field of a hash, creating the hash if absent, and reports whether the field is new.
func (c Commands) HSet(ctx context.Context, key, field string, value []byte) (bool, error) {
	return do(ctx, c, hSet(key, field, value))
}

// HMSet sets fields of a hash atomically and returns how many are new.
func (c Commands) HMSet(ctx context.Context, key string, fields map[string][]byte) (int64, error) {
	return do(ctx, c, hMSet(key, fields))
}

// HGet returns the value of a field: nil if the field is absent, and an empty slice for an empty value.
func (c Commands) HGet(ctx context.Context, key, field string) ([]byte, error) {
	return do(ctx, c, readOperation(asBytes, key, "HGET", key, field))
}

// HMGet returns the values of several fields in their order, nil for each that is absent.
func (c Commands) HMGet(ctx context.Context, key string, fields ...string) ([][]byte, error) {
	if len(fields) == 0 {
		return nil, nil
	}
	return do(ctx, c, readOperation(asList(len(fields)), key, append([]string{"HMGET", key}, fields...)...))
}

// HGetAll returns a whole hash, empty if the key is absent. For a large one use [Commands.HScan].
func (c Commands) HGetAll(ctx context.Context, key string) (map[string][]byte, error) {
	return do(ctx, c, hGetAll(key))
}

// HScan returns the fields of a hash of any size whose names match a pattern, "*" for all. It reads in pages, as
// [Commands.Keys] does: every field that exists throughout is returned, in no order. Fields of a small hash may be
// returned twice if the hash grows meanwhile.
func (c Commands) HScan(ctx context.Context, key, pattern string) iter.Seq2[Field, error] {
	return scan(ctx, c, "HSCAN", key, pattern, 2, asField)
}

// HDel deletes fields of a hash and returns how many existed. A hash without fields is deleted.
func (c Commands) HDel(ctx context.Context, key string, fields ...string) (int64, error) {
	return do(ctx, c, hDel(key, fields))
}

// HLen returns how many fields a hash has.
func (c Commands) HLen(ctx context.Context, key string) (int64, error) {
	return do(ctx, c, readOperation(asInt, key, "HLEN", key))
}

// HIncrBy adds delta to the integer in a field, which counts as 0 if absent, and returns the sum.
func (c Commands) HIncrBy(ctx context.Context, key, field string, delta int64) (int64, error) {
	return do(ctx, c, hIncrBy(key, field, delta))
}

// HSet is [Commands.HSet].
func (b *Batch) HSet(key, field string, value []byte) *Result[bool] {
	return add(b, hSet(key, field, value))
}

// HGetAll is [Commands.HGetAll].
func (b *Batch) HGetAll(key string) *Result[map[string][]byte] { return add(b, hGetAll(key)) }

// HDel is [Commands.HDel].
func (b *Batch) HDel(key string, fields ...string) *Result[int64] { return add(b, hDel(key, fields)) }

// HIncrBy is [Commands.HIncrBy].
func (b *Batch) HIncrBy(key, field string, delta int64) *Result[int64] {
	return add(b, hIncrBy(key, field, delta))
}

func hSet(key, field string, value []byte) operation[bool] {
	return writeOperation(asBool, key, append(text("HSET", key, field), value)...)
}

// hMSet sends the fields in sorted order, so that a repeated call with the same request id is the same command.
func hMSet(key string, fields map[string][]byte) operation[int64] {
	args := text("HSET", key)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		args = append(args, []byte(name), fields[name])
	}
	o := writeOperation(asInt, key, args...)
	if len(fields) == 0 {
		o.call.finish(Value{Kind: KindInt}, nil) // without fields the result is zero, and nothing is sent
	}
	return o
}

func hGetAll(key string) operation[map[string][]byte] {
	return readOperation(asFields, key, "HGETALL", key)
}

func hDel(key string, fields []string) operation[int64] {
	return changeMembers("HDEL", key, fields)
}

func hIncrBy(key, field string, delta int64) operation[int64] {
	return writeOperation(asInt, key, text("HINCRBY", key, field, strconv.FormatInt(delta, 10))...)
}

func asField(pair []Value) (Field, error) {
	value, err := asBytes(pair[1])
	return Field{Name: pair[0].Text(), Value: value}, err
}

// asFields decodes the reply to HGETALL, alternating field names and values, into a map.
func asFields(v Value) (map[string][]byte, error) {
	list, err := asSeveral(2, asField)(v)
	fields := make(map[string][]byte, len(list))
	for _, field := range list {
		fields[field.Name] = field.Value
	}
	return fields, err
}
