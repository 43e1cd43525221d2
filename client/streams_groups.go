package client

import (
	"context"
	"errors"
	"time"
)

// Consumer is one of the consumers among whom a group shares the entries of a stream. It is created when it first
// reads.
type Consumer struct {
	Group, Name string
}

// XGroupCreate creates a consumer group that gets the entries after an id, and the stream if it is absent. "0" stands
// for all entries, "$" for those that come from now on. It reports whether the group is new; an old one stays as it is.
func (c Commands) XGroupCreate(ctx context.Context, key, group, after string) (bool, error) {
	_, err := do(ctx, c, writeOperation(asOK, key, text("XGROUP", "CREATE", key, group, after, "MKSTREAM")...))
	if refused, ok := errors.AsType[*ReplyError](err); ok && refused.Prefix == "BUSYGROUP" {
		return false, nil
	}
	return err == nil, err
}

// XGroupSetID makes a group continue after an id. Pending entries stay pending.
func (c Commands) XGroupSetID(ctx context.Context, key, group, after string) error {
	_, err := do(ctx, c, writeOperation(asOK, key, text("XGROUP", "SETID", key, group, after)...))
	return err
}

// XGroupDestroy deletes a group with its pending entries, and reports whether it existed.
func (c Commands) XGroupDestroy(ctx context.Context, key, group string) (bool, error) {
	return do(ctx, c, writeOperation(asBool, key, text("XGROUP", "DESTROY", key, group)...))
}

// XGroupDelConsumer deletes a consumer and returns how many pending entries it had. No other consumer gets these: claim
// them before.
func (c Commands) XGroupDelConsumer(ctx context.Context, key string, consumer Consumer) (int64, error) {
	return do(ctx, c, writeOperation(asInt, key, text("XGROUP", "DELCONSUMER", key, consumer.Group, consumer.Name)...))
}

// XReadGroup delivers up to count entries that no consumer of the group has got yet, or all of them if count is zero.
// If there are none it waits as [Commands.XRead] does. The entries are pending until [Commands.XAck].
//
// If the reply is lost, which can happen if ctx ends, or if it has more than 64 KiB, its entries are pending all the
// same: [Commands.XReadPending] and [Commands.XAutoClaim] return them.
func (c Commands) XReadGroup(
	ctx context.Context, key string, consumer Consumer, count int64, timeout time.Duration,
) ([]StreamEntry, error) {
	return do(ctx, c, waitForEntries(xReadGroup(key, consumer, ">", count, blockWords(timeout)), timeout))
}

// XReadPending returns the first count pending entries of a consumer after an id, "0" for all, and counts them as
// delivered once more. A worker that starts again finds here what it had not finished.
func (c Commands) XReadPending(
	ctx context.Context, key string, consumer Consumer, after string, count int64,
) ([]StreamEntry, error) {
	return doLarge(ctx, c, func() operation[[]StreamEntry] { return xReadGroup(key, consumer, after, count, nil) })
}

// XAck acknowledges entries, which are no longer pending then, and returns how many were.
func (c Commands) XAck(ctx context.Context, key, group string, ids ...string) (int64, error) {
	return do(ctx, c, xAck(key, group, ids))
}

// XAck is [Commands.XAck].
func (b *Batch) XAck(key, group string, ids ...string) *Result[int64] {
	return add(b, xAck(key, group, ids))
}

// XClaim gives pending entries to a consumer if their last delivery is at least minIdle ago, and returns those.
func (c Commands) XClaim(
	ctx context.Context, key string, consumer Consumer, minIdle time.Duration, ids ...string,
) ([]StreamEntry, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	// If the reply is too large to be stored for an automatic request id, doLarge sends the command again without one.
	words := []string{"XCLAIM", key, consumer.Group, consumer.Name, inMilliseconds(minIdle)}
	return doLarge(ctx, c, func() operation[[]StreamEntry] {
		return writeOperation(asEntries, key, text(append(words, ids...)...)...)
	})
}

// XAutoClaim is [Commands.XClaim] for up to count pending entries of any consumer, starting at the id from. It also
// returns the id at which the next call is to begin: "0-0" once it has seen all. So a worker takes over what failed
// ones have left.
func (c Commands) XAutoClaim(
	ctx context.Context, key string, consumer Consumer, minIdle time.Duration, from string, count int64,
) (entries []StreamEntry, next string, err error) {
	// If the reply is too large to be stored for an automatic request id, doLarge sends the command again without one.
	found, err := doLarge(ctx, c, func() operation[claimed] {
		return writeOperation(asClaimed, key, text("XAUTOCLAIM", key, consumer.Group, consumer.Name,
			inMilliseconds(minIdle), from, "COUNT", decimal(count))...)
	})
	return found.entries, found.next, err
}

// tooLargeReplies begin the errors that reject a write because its reply is too large to store with its request id.
var tooLargeReplies = []string{"ERR the value to be answered is over"}

// doLarge executes a stream command that delivers pending entries, and whose reply may exceed what a shard stores for a
// request id. The cluster rejects such a write without applying it, and doLarge then sends it again without an id. That
// is safe: if the reply is lost, its entries are still pending. There is no fallback if the caller has chosen the id.
func doLarge[T any](ctx context.Context, c Commands, build func() operation[T]) (T, error) {
	result, err := do(ctx, c, build())
	if c.set.id == "" && !c.set.noID && replyBeginsWith(err, tooLargeReplies) {
		return do(ctx, c.With(WithoutRequestID()), build())
	}
	return result, err
}

func xReadGroup(key string, consumer Consumer, after string, count int64, block [][]byte) operation[[]StreamEntry] {
	args := append(countWords(text("XREADGROUP", "GROUP", consumer.Group, consumer.Name), count), block...)
	return writeOperation(asRead, key, append(args, text("STREAMS", key, after)...)...)
}

func xAck(key, group string, ids []string) operation[int64] {
	o := writeOperation(asInt, key, text(append([]string{"XACK", key, group}, ids...)...)...)
	if len(ids) == 0 {
		o.call.finish(Value{Kind: KindInt}, nil) // without ids the result is zero, and nothing is sent
	}
	return o
}

// claimed is the reply to XAUTOCLAIM.
type claimed struct {
	next    string
	entries []StreamEntry
}

func asClaimed(v Value) (claimed, error) {
	if len(v.Elems) < 2 {
		return claimed{}, unexpected(v)
	}
	entries, err := asEntries(v.Elems[1])
	return claimed{v.Elems[0].Text(), entries}, err
}
