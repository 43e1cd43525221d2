package client

import (
	"context"
	"errors"
	"strconv"
	"time"
)

// End is one of the two ends of a list.
type End string

// The ends of a list, for [Commands.LMove].
const (
	Left  End = "LEFT"  // the front, with index 0
	Right End = "RIGHT" // the back, with index -1
)

// LPush adds elements to the front of a list one after the other, creating the list if absent, and returns its length.
func (c Commands) LPush(ctx context.Context, key string, elements ...[]byte) (int64, error) {
	return do(ctx, c, push("LPUSH", key, elements))
}

// RPush adds elements to the back of a list, creating it if absent, and returns its length.
func (c Commands) RPush(ctx context.Context, key string, elements ...[]byte) (int64, error) {
	return do(ctx, c, push("RPUSH", key, elements))
}

// LPop removes and returns the first element of a list, nil if there is none. An element of more than 64 KiB needs
// [WithoutRequestID].
func (c Commands) LPop(ctx context.Context, key string) ([]byte, error) {
	return do(ctx, c, pop("LPOP", key))
}

// RPop removes and returns the last element of a list; see [Commands.LPop].
func (c Commands) RPop(ctx context.Context, key string) ([]byte, error) {
	return do(ctx, c, pop("RPOP", key))
}

// BLPop removes the first element of the first non-empty list, and returns the list's key and the element. If all lists
// are empty it waits for an element until the timeout, or for ever if that is zero; a nil element means that the
// timeout has passed. The client that has waited longest is served first.
//
// The wait continues if the leader or the contacted node fails; it may then last up to 10 s longer than the timeout.
// With cluster ports all keys must have one hash tag.
//
// If ctx ends just as an element is removed, the error is [ErrUnknown] and the element is lost. An element of more than
// 64 KiB is also lost if its reply is lost. To lose none, move elements with [Commands.BLMove] to a list of jobs in
// progress.
func (c Commands) BLPop(
	ctx context.Context, timeout time.Duration, keys ...string,
) (key string, element []byte, err error) {
	popped, err := do(ctx, c, blockingPop("BLPOP", timeout, keys))
	return popped.key, popped.element, err
}

// BRPop removes the last element of the first non-empty list; see [Commands.BLPop].
func (c Commands) BRPop(
	ctx context.Context, timeout time.Duration, keys ...string,
) (key string, element []byte, err error) {
	popped, err := do(ctx, c, blockingPop("BRPOP", timeout, keys))
	return popped.key, popped.element, err
}

// LMove removes an element from one end of a list, adds it to an end of another list or of the same one, and returns
// it, nil if there is none. Both keys must have one hash tag, or be in one [Database] other than 0. An element of more
// than 64 KiB needs [WithoutRequestID].
func (c Commands) LMove(ctx context.Context, source, destination string, from, to End) ([]byte, error) {
	return do(ctx, c, writeOperation(asBytes, source, text("LMOVE", source, destination, string(from), string(to))...))
}

// BLMove is LMove that waits for an element as [Commands.BLPop] does. The element is always in one of the two lists,
// even if the caller fails.
func (c Commands) BLMove(
	ctx context.Context, source, destination string, from, to End, timeout time.Duration,
) ([]byte, error) {
	return do(ctx, c, blockingOperation(asBytes, source, timeout,
		text("BLMOVE", source, destination, string(from), string(to))...))
}

// LRange returns the elements from one index to another, both included. Negative indexes count from the end: 0 and -1
// select the whole list. Read a large list in chunks.
func (c Commands) LRange(ctx context.Context, key string, start, stop int64) ([][]byte, error) {
	return do(ctx, c, lRange(key, start, stop))
}

// LIndex returns the element at an index, nil if there is none.
func (c Commands) LIndex(ctx context.Context, key string, index int64) ([]byte, error) {
	return do(ctx, c, readOperation(asBytes, key, "LINDEX", key, decimal(index)))
}

// LLen returns how many elements a list has.
func (c Commands) LLen(ctx context.Context, key string) (int64, error) {
	return do(ctx, c, readOperation(asInt, key, "LLEN", key))
}

// LSet replaces the element at an index; it fails if there is none.
func (c Commands) LSet(ctx context.Context, key string, index int64, element []byte) error {
	_, err := do(ctx, c, writeOperation(asOK, key, append(text("LSET", key, decimal(index)), element)...))
	return err
}

// LRem removes elements equal to the given one and returns how many: the first count of them, the last if count is
// negative, all if it is zero.
func (c Commands) LRem(ctx context.Context, key string, count int64, element []byte) (int64, error) {
	return do(ctx, c, lRem(key, count, element))
}

// LTrim removes all elements outside a range of indexes, both of which are included in the range.
func (c Commands) LTrim(ctx context.Context, key string, start, stop int64) error {
	_, err := do(ctx, c, lTrim(key, start, stop))
	return err
}

// LPush is [Commands.LPush].
func (b *Batch) LPush(key string, elements ...[]byte) *Result[int64] {
	return add(b, push("LPUSH", key, elements))
}

// RPush is [Commands.RPush].
func (b *Batch) RPush(key string, elements ...[]byte) *Result[int64] {
	return add(b, push("RPUSH", key, elements))
}

// LPop is [Commands.LPop].
func (b *Batch) LPop(key string) *Result[[]byte] { return add(b, pop("LPOP", key)) }

// RPop is [Commands.RPop].
func (b *Batch) RPop(key string) *Result[[]byte] { return add(b, pop("RPOP", key)) }

// LRange is [Commands.LRange].
func (b *Batch) LRange(key string, start, stop int64) *Result[[][]byte] {
	return add(b, lRange(key, start, stop))
}

// LRem is [Commands.LRem].
func (b *Batch) LRem(key string, count int64, element []byte) *Result[int64] {
	return add(b, lRem(key, count, element))
}

// LTrim is [Commands.LTrim].
func (b *Batch) LTrim(key string, start, stop int64) *Result[struct{}] {
	return add(b, lTrim(key, start, stop))
}

func decimal(n int64) string { return strconv.FormatInt(n, 10) }

var errNoElements = errors.New("no elements: name at least one")

func push(name, key string, elements [][]byte) operation[int64] {
	o := writeOperation(asInt, key, append(text(name, key), elements...)...)
	if len(elements) == 0 {
		o.call.fail(errNoElements, nil)
	}
	return o
}

func pop(name, key string) operation[[]byte] { return writeOperation(asBytes, key, text(name, key)...) }

func lRange(key string, start, stop int64) operation[[][]byte] {
	return readOperation(asSeveral(1, asElement), key, "LRANGE", key, decimal(start), decimal(stop))
}

func lRem(key string, count int64, element []byte) operation[int64] {
	return writeOperation(asInt, key, append(text("LREM", key, decimal(count)), element)...)
}

func lTrim(key string, start, stop int64) operation[struct{}] {
	return writeOperation(asOK, key, text("LTRIM", key, decimal(start), decimal(stop))...)
}

// popped is an element with the key of its list.
type popped struct {
	key     string
	element []byte
}

// blockingPop builds BLPOP or BRPOP, which waits up to timeout for an element in any of the lists; zero means for ever.
// The first key routes the call. Without keys, the call fails before it is sent.
func blockingPop(name string, timeout time.Duration, keys []string) operation[popped] {
	if len(keys) == 0 {
		o := blockingOperation(asPopped, "", timeout, text(name)...)
		o.call.fail(errNoKeys, nil)
		return o
	}
	return blockingOperation(asPopped, keys[0], timeout, text(append([]string{name}, keys...)...)...)
}

var (
	errNoKeys   = errors.New("no keys: name at least one")
	errNegative = errors.New("the timeout is negative: use zero to wait indefinitely")
)

// asPopped decodes the reply to BLPOP or BRPOP: a list's key and its element. Null, for a timeout, becomes the zero
// value.
func asPopped(v Value) (popped, error) {
	if v.IsNull() {
		return popped{}, nil
	}
	if len(v.Elems) != 2 {
		return popped{}, unexpected(v)
	}
	element, err := asBytes(v.Elems[1])
	return popped{v.Elems[0].Text(), element}, err
}

func asElement(v []Value) ([]byte, error) { return asBytes(v[0]) }
