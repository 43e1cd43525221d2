package client

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/syntax"
)

// operation is a command and the decoder of its reply.
type operation[T any] struct {
	call   *call
	decode func(Value) (T, error)
}

// result returns the decoded reply or the error. If a write gets a reply of an unexpected kind, its outcome is unknown.
func (o *operation[T]) result() (T, error) {
	var none T
	if o.call.err != nil {
		return none, o.call.err
	}
	result, err := o.decode(o.call.value)
	if err != nil {
		o.call.maybeApplied = o.call.writes
		o.call.fail(err, nil)
		return none, o.call.err
	}
	return result, nil
}

func text(words ...string) [][]byte {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	return args
}

func readOperation[T any](decode func(Value) (T, error), key string, words ...string) operation[T] {
	return operation[T]{newCall(false, []byte(key), text(words...)...), decode}
}

func writeOperation[T any](decode func(Value) (T, error), key string, args ...[]byte) operation[T] {
	return operation[T]{newCall(true, []byte(key), args...), decode}
}

func get(key string) operation[[]byte]   { return readOperation(asBytes, key, "GET", key) }
func strlen(key string) operation[int64] { return readOperation(asInt, key, "STRLEN", key) }
func exists(key string) operation[bool]  { return readOperation(asBool, key, "EXISTS", key) }

// getRecord builds KATA GET, which returns a key's revision and value, and with PEXPIRETIME also its expiry.
func getRecord(key string) operation[Record] {
	return readOperation(asRecord, key, "KATA", "GET", key, "PEXPIRETIME")
}

func set(key string, value []byte) operation[struct{}] {
	o := writeOperation(asOK, key, []byte("SET"), []byte(key), value)
	o.call.setArgs = o.call.args
	return o
}

func getSet(key string, value []byte) operation[[]byte] {
	o := writeOperation(asBytes, key, []byte("GETSET"), []byte(key), value)
	o.call.setArgs = [][]byte{[]byte("SET"), []byte(key), value, []byte("GET")}
	return o
}

func appendTo(key string, value []byte) operation[int64] {
	return writeOperation(asInt, key, []byte("APPEND"), []byte(key), value)
}

func incrBy(key string, delta int64) operation[int64] {
	return writeOperation(asInt, key, text("INCRBY", key, strconv.FormatInt(delta, 10))...)
}

func del(key string) operation[bool] { return writeOperation(asBool, key, text("DEL", key)...) }

func setIf(key string, value []byte, condition Condition) operation[Change] {
	args := [][]byte{[]byte("KATA"), []byte("SET"), []byte(key), value}
	o := writeOperation(asChange, key, append(args, condition.words()...)...)
	o.call.setArgs = o.call.args
	return o
}

func expire(key string, in time.Duration) operation[bool] {
	return writeOperation(asBool, key, text("PEXPIRE", key, strconv.FormatInt(syntax.Milliseconds(in), 10))...)
}

func expireAt(key string, at time.Time) operation[bool] {
	o := writeOperation(asBool, key, text("PEXPIREAT", key, strconv.FormatInt(at.UnixMilli(), 10))...)
	if at.IsZero() {
		o.call.fail(errNoTime, nil)
	}
	return o
}

var errNoTime = errors.New("the expiry is the zero time: use Persist to remove a TTL")

func persist(key string) operation[bool] { return writeOperation(asBool, key, text("PERSIST", key)...) }

func delIf(key string, condition Condition) operation[Change] {
	return writeOperation(asChange, key, append(text("KATA", "DEL", key), condition.words()...)...)
}

func unexpected(v Value) error { return fmt.Errorf("unexpected answer: %v", v) }

func asValue(v Value) (Value, error) { return v, nil }

// asBytes returns nil for null, and an empty slice for an empty value.
func asBytes(v Value) ([]byte, error) {
	switch {
	case v.IsNull():
		return nil, nil
	case v.Kind != KindBulk:
		return nil, unexpected(v)
	case v.Bytes == nil:
		return []byte{}, nil
	}
	return v.Bytes, nil
}

// asList decodes an array of count values.
func asList(count int) func(Value) ([][]byte, error) {
	return func(v Value) ([][]byte, error) {
		if len(v.Elems) != count {
			return nil, unexpected(v)
		}
		list := make([][]byte, count)
		for i, elem := range v.Elems {
			var err error
			if list[i], err = asBytes(elem); err != nil {
				return nil, err
			}
		}
		return list, nil
	}
}

func asInt(v Value) (int64, error) {
	if v.Kind != KindInt {
		return 0, unexpected(v)
	}
	return v.Int, nil
}

func asBool(v Value) (bool, error) {
	n, err := asInt(v)
	return n != 0, err
}

// asOK is for writes that answer just OK, such as SET, LTRIM and XGROUP CREATE.
func asOK(v Value) (struct{}, error) {
	if v.Kind != KindSimple {
		return struct{}{}, unexpected(v)
	}
	return struct{}{}, nil
}

// asRevision decodes a revision. Null means an absent key, whose revision is zero.
func asRevision(v Value) (katakv.Revision, error) {
	if v.IsNull() {
		return 0, nil
	}
	return katakv.ParseRevision(v.Text())
}

// asRecord decodes the reply to KATA GET: revision, value and expiry.
func asRecord(v Value) (Record, error) {
	if v.IsNull() {
		return Record{}, nil
	}
	if len(v.Elems) != 3 {
		return Record{}, unexpected(v)
	}
	revision, err := asRevision(v.Elems[0])
	if err != nil {
		return Record{}, err
	}
	record := Record{Revision: revision}
	at, err := asInt(v.Elems[2])
	if err != nil {
		return Record{}, err
	}
	if at > 0 {
		record.ExpiresAt = time.UnixMilli(at)
	}
	record.Value, err = asBytes(v.Elems[1])
	return record, err
}

// asChange decodes the reply to a conditional write: 1 if it was applied, and the key's current revision.
func asChange(v Value) (Change, error) {
	if len(v.Elems) != 2 || v.Elems[0].Kind != KindInt {
		return Change{}, unexpected(v)
	}
	revision, err := asRevision(v.Elems[1])
	return Change{Applied: v.Elems[0].Int == 1, Revision: revision}, err
}
