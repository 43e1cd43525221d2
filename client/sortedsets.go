package client

import (
	"context"
	"errors"
	"iter"
	"strconv"
)

// Z is a member of a sorted set with its score.
type Z struct {
	Member string
	Score  float64
}

// ZAdd sets the scores of members of a sorted set, creating it if absent, and returns how many members are new.
func (c Commands) ZAdd(ctx context.Context, key string, members ...Z) (int64, error) {
	return do(ctx, c, zAdd(key, members))
}

// ZIncrBy adds delta to the score of a member, which counts as 0 if absent, and returns the sum.
func (c Commands) ZIncrBy(ctx context.Context, key string, delta float64, member string) (float64, error) {
	return do(ctx, c, zIncrBy(key, delta, member))
}

// ZRem removes members from a sorted set and returns how many existed.
func (c Commands) ZRem(ctx context.Context, key string, members ...string) (int64, error) {
	return do(ctx, c, changeMembers("ZREM", key, members))
}

// ZScore returns the score of a member; found is false if there is none.
func (c Commands) ZScore(ctx context.Context, key, member string) (score float64, found bool, err error) {
	answer, err := do(ctx, c, readOperation(orAbsent(asFloat), key, "ZSCORE", key, member))
	return answer.value, answer.found, err
}

// ZRank returns the number of members before the given one, in ascending order of score; found is false if it does not
// exist. Members with equal scores are ordered by their bytes.
func (c Commands) ZRank(ctx context.Context, key, member string) (rank int64, found bool, err error) {
	answer, err := do(ctx, c, readOperation(orAbsent(asInt), key, "ZRANK", key, member))
	return answer.value, answer.found, err
}

// ZCard returns how many members a sorted set has.
func (c Commands) ZCard(ctx context.Context, key string) (int64, error) {
	return do(ctx, c, readOperation(asInt, key, "ZCARD", key))
}

// ZRange returns the members from one rank to another, both included, in ascending order of score. Negative ranks count
// from the end: 0 and -1 select all members. Read a large sorted set in chunks.
func (c Commands) ZRange(ctx context.Context, key string, start, stop int64) ([]Z, error) {
	return do(ctx, c, zRange("ZRANGE", key, start, stop))
}

// ZRevRange is [Commands.ZRange] in descending order of score.
func (c Commands) ZRevRange(ctx context.Context, key string, start, stop int64) ([]Z, error) {
	return do(ctx, c, zRange("ZREVRANGE", key, start, stop))
}

// ZRangeByScore returns the members with scores from lowest to highest, both included, in ascending order. [math.Inf]
// stands for no bound.
func (c Commands) ZRangeByScore(ctx context.Context, key string, lowest, highest float64) ([]Z, error) {
	return do(ctx, c, readOperation(asSeveral(2, asZ), key,
		"ZRANGEBYSCORE", key, score(lowest), score(highest), "WITHSCORES"))
}

// ZRemRangeByScore removes the members with scores from lowest to highest, both included, and returns how many existed.
func (c Commands) ZRemRangeByScore(ctx context.Context, key string, lowest, highest float64) (int64, error) {
	return do(ctx, c, writeOperation(asInt, key, text("ZREMRANGEBYSCORE", key, score(lowest), score(highest))...))
}

// ZPopMin removes and returns up to count members with the lowest scores, in ascending order. Members of more than 64
// KiB together need [WithoutRequestID].
func (c Commands) ZPopMin(ctx context.Context, key string, count int64) ([]Z, error) {
	return do(ctx, c, writeOperation(asSeveral(2, asZ), key, text("ZPOPMIN", key, decimal(count))...))
}

// ZScan returns the members of a sorted set of any size that match a pattern, in pages and in no order, as
// [Commands.HScan] does with fields.
func (c Commands) ZScan(ctx context.Context, key, pattern string) iter.Seq2[Z, error] {
	return scan(ctx, c, "ZSCAN", key, pattern, 2, asZ)
}

// ZAdd is [Commands.ZAdd].
func (b *Batch) ZAdd(key string, members ...Z) *Result[int64] { return add(b, zAdd(key, members)) }

// ZIncrBy is [Commands.ZIncrBy].
func (b *Batch) ZIncrBy(key string, delta float64, member string) *Result[float64] {
	return add(b, zIncrBy(key, delta, member))
}

// ZRem is [Commands.ZRem].
func (b *Batch) ZRem(key string, members ...string) *Result[int64] {
	return add(b, changeMembers("ZREM", key, members))
}

// ZRange is [Commands.ZRange].
func (b *Batch) ZRange(key string, start, stop int64) *Result[[]Z] {
	return add(b, zRange("ZRANGE", key, start, stop))
}

func score(f float64) string { return strconv.FormatFloat(f, 'g', -1, 64) }

// zAdd builds a ZADD command, whose result is the number of new members.
func zAdd(key string, members []Z) operation[int64] {
	args := text("ZADD", key)
	for _, z := range members {
		args = append(args, []byte(score(z.Score)), []byte(z.Member))
	}
	o := writeOperation(asInt, key, args...)
	if len(members) == 0 {
		o.call.finish(Value{Kind: KindInt}, nil) // without members the result is zero, and nothing is sent
	}
	return o
}

func zIncrBy(key string, delta float64, member string) operation[float64] {
	return writeOperation(asFloat, key, text("ZINCRBY", key, score(delta), member)...)
}

func zRange(name, key string, start, stop int64) operation[[]Z] {
	return readOperation(asSeveral(2, asZ), key, name, key, decimal(start), decimal(stop), "WITHSCORES")
}

// asFloat decodes a number, which RESP2 sends as a string and RESP3 as a double.
func asFloat(v Value) (float64, error) {
	if v.Kind == KindDouble {
		return v.Double, nil
	}
	f, err := strconv.ParseFloat(v.Text(), 64)
	if v.Kind != KindBulk || err != nil && !errors.Is(err, strconv.ErrRange) {
		return 0, unexpected(v)
	}
	return f, nil
}

func asZ(pair []Value) (Z, error) {
	f, err := asFloat(pair[1])
	return Z{Member: pair[0].Text(), Score: f}, err
}

// optional is a reply that may be null.
type optional[T any] struct {
	value T
	found bool
}

// orAbsent returns a decoder that accepts null as well.
func orAbsent[T any](decode func(Value) (T, error)) func(Value) (optional[T], error) {
	return func(v Value) (optional[T], error) {
		if v.IsNull() {
			return optional[T]{}, nil
		}
		value, err := decode(v)
		return optional[T]{value, err == nil}, err
	}
}
