package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
)

// SubscriberCounter counts the subscribers of all nodes without blocking.
type SubscriberCounter interface {
	// CountSubscribers returns how many clients get the messages of a channel or shard channel. If the budget does not
	// cover all subscribed patterns, the result is at least 1.
	CountSubscribers(channel []byte, sharded bool, budget *MatchBudget) int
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

// maxPublished limits the elements of scriptRun.published, two for each message, because the messages are kept in
// memory until the script ends.
const maxPublished = 20_000

var (
	errManyPublished = katakv.Errorf(katakv.CodeTooLarge, "a script publishes %d messages at most", maxPublished/2)
	errLargeMessage  = katakv.Errorf(katakv.CodeTooLarge,
		"a channel name is limited to %d bytes, and a message to %d", katakv.MaxKeyBytes, katakv.MaxValueBytes)
)

// publish is PUBLISH and SPUBLISH. The client's node sends the messages once the script has taken effect.
func (r *scriptRun) publish(args [][]byte) Reply {
	channel, sharded := BulkReply(args[1]), equalFold(args[0], "spublish")
	switch {
	case r.readOnly: // a read may be retried, and would publish twice
		return ErrorReply(errScriptWrites)
	case len(r.published) >= maxPublished:
		return ErrorReply(errManyPublished)
	case len(args[1]) > katakv.MaxKeyBytes || len(args[2]) > katakv.MaxValueBytes: // other nodes could not decode it
		return ErrorReply(errLargeMessage)
	case sharded && r.tx.FeatureLevel() < feature.Level12: // an older node would drop the message
		return ErrorReply(FeatureLevelError("SPUBLISH in a script", feature.Level12, r.tx.FeatureLevel()))
	case sharded:
		channel.Kind = ReplyStatus
	}
	r.published = append(r.published, channel, BulkReply(args[2]))
	return IntReply(int64(r.tx.CountSubscribers(args[1], sharded, &r.matching)))
}
