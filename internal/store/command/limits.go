package command

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Limits are the largest sizes, in bytes, of the keys and of the other arguments of an operation.
type Limits struct {
	MaxKeyBytes   int
	MaxValueBytes int
}

// DefaultLimits returns the limits that apply unless the cluster map sets others.
func DefaultLimits() Limits {
	return Limits{MaxKeyBytes: katakv.MaxKeyBytes, MaxValueBytes: katakv.DefaultMaxValueBytes}
}

// Check returns CodeTooLarge if a key or another argument of op exceeds its limit. It is called before anything is
// applied. An argument that encodes a value, such as the payload of RESTORE, may be longer by [Spec.ValueOverhead].
func (l Limits) Check(op *Operation) *katakv.Error {
	s := op.Spec
	keys := s.keyPositions(op.Args)
	for i := s.NameArgs(); i < len(op.Args); i++ {
		switch arg := op.Args[i]; {
		case keys.contains(i) && !s.Flags.Has(SpecScript): // a script's keys are checked when it uses them
			if err := l.CheckKey(arg); err != nil {
				return err
			}
		case len(arg) > l.MaxValueBytes+s.ValueOverhead:
			return ValueTooLarge(len(arg), l.MaxValueBytes)
		}
	}
	return nil
}

// CheckKey returns CodeTooLarge if the key exceeds the limit.
func (l Limits) CheckKey(key []byte) *katakv.Error {
	if len(key) > l.MaxKeyBytes {
		return KeyTooLarge(len(key), l.MaxKeyBytes)
	}
	return nil
}

// TooLargeForMemory refuses a value, command or transaction that a node with more memory would accept.
func TooLargeForMemory(what string, limit int) *katakv.Error {
	return katakv.Errorf(katakv.CodeTooLarge, "%s is over the limit of %d bytes that this node's memory allows: "+
		"send less at a time, or give its container 512 MiB", what, limit)
}

// KeyTooLarge returns the error for a key of size bytes.
func KeyTooLarge(size, limit int) *katakv.Error {
	return katakv.Errorf(katakv.CodeTooLarge,
		"key of %d bytes is over the limit of %d bytes: use a shorter key", size, limit)
}

// ValueTooLarge returns the error for a value that exceeds the limit. Both are in bytes.
func ValueTooLarge(size, limit int) *katakv.Error {
	return katakv.Errorf(katakv.CodeTooLarge,
		"value of %d bytes is over the limit of %d bytes (setting max-value-bytes): %s",
		size, limit, ValueLimitAdvice(size))
}

// ValueLimitAdvice tells a user how to store a value of size bytes that exceeds the cluster's limit. It suggests a
// power of two, which leaves headroom for similar values.
func ValueLimitAdvice(size int) string {
	if size > katakv.MaxValueBytes {
		return fmt.Sprintf("the limit is at most %dMiB, so split the value over several keys", katakv.MaxValueBytes>>20)
	}
	mebibytes := 1
	for mebibytes<<20 < size {
		mebibytes *= 2
	}
	return fmt.Sprintf("raise it with 'katakv set max-value-bytes=%dMiB'", mebibytes)
}

// MaxValueOverhead is the highest [Spec.ValueOverhead]: the size of a DUMP payload without the string in it.
const MaxValueOverhead = rdb.MaxOverhead

// SubscriberCounter counts the subscribers of all nodes without blocking.
type SubscriberCounter interface {
	// CountSubscribers returns how many clients get the messages of a channel or shard channel. If the budget does not
	// cover all subscribed patterns, the result is at least 1.
	CountSubscribers(channel []byte, sharded bool, budget *MatchBudget) int
}

// Subscriptions describes the subscriptions of all nodes without blocking.
type Subscriptions interface {
	SubscriberCounter
	// ChannelSubscribers is CountSubscribers without the subscribers of patterns.
	ChannelSubscribers(channel []byte, sharded bool) int
	// Channels returns the channels or shard channels with subscribers, in any order, once for each node that has some.
	Channels(sharded bool) []string
	// Patterns returns how many different patterns have subscribers.
	Patterns() int
}

// maxMatchSteps keeps pattern matching from holding a core for longer than the script itself may. It covers about
// 35,000 comparisons of names with 30 bytes.
const maxMatchSteps = 1 << 25

// MatchBudget limits the pattern matching that one command does to count subscribers. The zero value is a full budget.
type MatchBudget struct{ spent int64 }

// Spend charges the worst case of one comparison, and reports whether the budget covers it.
func (b *MatchBudget) Spend(patternBytes, channelBytes int) bool {
	b.spent += int64(patternBytes+1) * int64(channelBytes+1)
	return b.spent <= maxMatchSteps
}
