package client

import (
	"errors"
	"time"
)

// Batch is a list of commands that are sent together: as independent commands by [Commands.Run], or as a transaction by
// [Commands.Transact]. The zero value is an empty batch. A batch can be run once, and must be used by one goroutine at
// a time.
//
//	var b client.Batch
//	hits := b.Incr("hits")
//	page := b.Get("page:1")
//	if err := c.Run(ctx, &b); err != nil { ... }
//	value, err := page.Value()
type Batch struct {
	calls      []*call
	conditions []keyCondition
	finish     []func()
	ran        bool
}

// Result is the result of one command of a [Batch].
type Result[T any] struct {
	value T
	err   error
}

var (
	errNotRun   = errors.New("the batch was not run: call Run first")
	errRunTwice = errors.New("a batch is run once: make a new one")
	errNoData   = errors.New("a batch takes commands on keys: use Do of the client")
	errBlocking = errors.New("a blocking command would delay the rest of the batch: use Do of the client")
	errOneID    = errors.New("a request id names one write: a batch chooses its own for each")

	errConditions = errors.New("only a transaction has conditions: use Transact")
)

// Value returns the command's reply or its error, once the batch was run.
func (r *Result[T]) Value() (T, error) { return r.value, r.err }

// add appends an operation to the batch, and returns the Result that [Batch.setResults] fills in later. Until then the
// Result holds an error that says that the batch was not run.
func add[T any](b *Batch, o operation[T]) *Result[T] {
	r := &Result[T]{err: refused(o.call.name(), errNotRun)}
	b.calls = append(b.calls, o.call)
	b.finish = append(b.finish, func() { r.value, r.err = o.result() })
	return r
}

// start marks the batch as run. It rejects a batch that has run already, and an id from the [RequestID] option, because
// one id cannot cover several independent writes. An empty batch stays usable.
func (b *Batch) start(id string) error {
	switch {
	case b.ran:
		return errRunTwice
	case id != "":
		return errOneID
	}
	b.ran = len(b.calls) > 0
	return nil
}

// setResults gives each Result its value or error.
func (b *Batch) setResults() {
	for _, finish := range b.finish {
		finish()
	}
}

// Do adds any command on keys, with arguments as for [Commands.Do]. [Commands.Run] refuses blocking commands such as
// BLPOP; in a transaction they return at once.
func (b *Batch) Do(args ...any) *Result[Value] {
	k, err := anyCall(args)
	if err == nil && !k.onKeys {
		err = errNoData
	}
	if err != nil {
		// Do has no error result, so a placeholder call that has already failed carries the error to the Result.
		k = &call{args: text("command")}
		k.fail(err, nil)
	}
	return add(b, operation[Value]{k, asValue})
}

// Require adds a condition on a key, which [Commands.Transact] checks before the first command. If it does not hold,
// the error is a [*RollbackError] with the key. [Commands.Run] refuses a batch with conditions.
func (b *Batch) Require(key string, condition Condition) {
	if condition != (Condition{}) {
		b.conditions = append(b.conditions, keyCondition{key, condition})
	}
}

// Len returns the number of commands.
func (b *Batch) Len() int { return len(b.calls) }

// Get is [Commands.Get].
func (b *Batch) Get(key string) *Result[[]byte] { return add(b, get(key)) }

// GetRecord is [Commands.GetRecord].
func (b *Batch) GetRecord(key string) *Result[Record] { return add(b, getRecord(key)) }

// Strlen is [Commands.Strlen].
func (b *Batch) Strlen(key string) *Result[int64] { return add(b, strlen(key)) }

// Exists reports whether a key exists.
func (b *Batch) Exists(key string) *Result[bool] { return add(b, exists(key)) }

// Set is [Commands.Set].
func (b *Batch) Set(key string, value []byte) *Result[struct{}] { return add(b, set(key, value)) }

// SetIf is [Commands.SetIf]. If it is not applied, a transaction is rolled back.
func (b *Batch) SetIf(key string, value []byte, condition Condition) *Result[Change] {
	return add(b, setIf(key, value, condition))
}

// GetSet is [Commands.GetSet].
func (b *Batch) GetSet(key string, value []byte) *Result[[]byte] { return add(b, getSet(key, value)) }

// Append is [Commands.Append].
func (b *Batch) Append(key string, value []byte) *Result[int64] { return add(b, appendTo(key, value)) }

// Incr is [Commands.Incr].
func (b *Batch) Incr(key string) *Result[int64] { return add(b, incrBy(key, 1)) }

// IncrBy is [Commands.IncrBy].
func (b *Batch) IncrBy(key string, delta int64) *Result[int64] { return add(b, incrBy(key, delta)) }

// Expire is [Commands.Expire].
func (b *Batch) Expire(key string, in time.Duration) *Result[bool] { return add(b, expire(key, in)) }

// ExpireAt is [Commands.ExpireAt].
func (b *Batch) ExpireAt(key string, at time.Time) *Result[bool] { return add(b, expireAt(key, at)) }

// Persist is [Commands.Persist].
func (b *Batch) Persist(key string) *Result[bool] { return add(b, persist(key)) }

// Delete deletes a key and reports whether it existed.
func (b *Batch) Delete(key string) *Result[bool] { return add(b, del(key)) }

// DeleteIf is [Commands.DeleteIf]. If it has a condition and is not applied, a transaction is rolled back.
func (b *Batch) DeleteIf(key string, condition Condition) *Result[Change] {
	return add(b, delIf(key, condition))
}
