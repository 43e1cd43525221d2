package scripting

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// maxPublished limits the elements of scriptRun.published, two for each message, because the messages are kept in
// memory until the script ends.
const maxPublished = 20_000

var (
	errManyPublished = katakv.Errorf(katakv.CodeTooLarge, "a script publishes %d messages at most", maxPublished/2)
	errLargeMessage  = katakv.Errorf(katakv.CodeTooLarge,
		"a channel name is limited to %d bytes, and a message to %d", katakv.MaxKeyBytes, katakv.MaxValueBytes)
)

// publish is PUBLISH and SPUBLISH. The client's node sends the messages once the script has taken effect.
func (r *scriptRun) publish(args [][]byte) command.Reply {
	channel, sharded := command.BulkReply(args[1]), syntax.EqualFold(args[0], "spublish")
	switch {
	case r.readOnly: // a read may be retried, and would publish twice
		return command.ErrorReply(errScriptWrites)
	case len(r.published) >= maxPublished:
		return command.ErrorReply(errManyPublished)
	case len(args[1]) > katakv.MaxKeyBytes || len(args[2]) > katakv.MaxValueBytes: // other nodes could not decode it
		return command.ErrorReply(errLargeMessage)
	case sharded && r.tx.FeatureLevel() < feature.Level12: // an older node would drop the message
		return command.ErrorReply(command.FeatureLevelError("SPUBLISH in a script", feature.Level12,
			r.tx.FeatureLevel()))
	case sharded:
		channel.Kind = command.ReplyStatus
	}
	r.published = append(r.published, channel, command.BulkReply(args[2]))
	return command.IntReply(int64(r.tx.CountSubscribers(args[1], sharded, &r.matching)))
}
