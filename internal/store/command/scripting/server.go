package scripting

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/syntax"
)

// scriptServerCommands are commands that scripts may call although the server answers them, and no shard.
var scriptServerCommands = map[string]func(r *scriptRun, args [][]byte) command.Reply{
	"ping": func(_ *scriptRun, args [][]byte) command.Reply {
		if len(args) > 1 {
			return command.BulkReply(args[1])
		}
		return command.StatusReply("PONG")
	},
	"echo": func(_ *scriptRun, args [][]byte) command.Reply { return command.BulkReply(args[1]) },
	"time": func(r *scriptRun, _ [][]byte) command.Reply {
		now := r.tx.Present()
		return command.TextsReply([][]byte{syntax.Number(uint64(now / 1000)), syntax.Number(uint64(now % 1000 * 1000))})
	},
	"lastsave": (*scriptRun).lastSave,
	"info":     (*scriptRun).info,
	"ft.info":  (*scriptRun).indexInfo,
	"select":   (*scriptRun).selectDatabase,
	"flushall": (*scriptRun).flushAll,
	"publish":  (*scriptRun).publish,
	"spublish": (*scriptRun).publish,

	"pubsub|channels":      pubsubCommand(pubsubChannels).inScript,
	"pubsub|shardchannels": pubsubCommand(pubsubChannels).inScript,
	"pubsub|numsub":        pubsubCommand(pubsubNumSub).inScript,
	"pubsub|shardnumsub":   pubsubCommand(pubsubNumSub).inScript,
	"pubsub|numpat":        pubsubCommand(pubsubNumPat).inScript,
}

// selectDatabase executes SELECT in a script: it sets the internal number of the database for the script's further
// commands. The client's database 0 is either the sharded database or slot.Single, and only the client's node knows
// which. So a script that selects 0 from another database, and may use several slots, is refused on a shard and
// repeated in the cross-shard executor.
func (r *scriptRun) selectDatabase(args [][]byte) command.Reply {
	n, ok := syntax.ParseInt(args[1])
	switch {
	case !ok || !command.DatabaseExists(n):
		return command.ErrorReply(command.ErrNoDatabase)
	case n == int64(r.tx.Database()%slot.Single):
		r.database = r.tx.Database()
	case n == 0 && r.tx.Reach() == command.OwnShard: // only the client's node knows which database that is
		r.tx.Refuse(command.ErrLacksSlots)
		panic(errTransactionRefused)
	case n == 0:
		r.database = r.tx.DatabaseZero()
	default:
		r.database = uint8(n)
	}
	return command.OKReply()
}

// flushAll executes FLUSHALL in a script as a FLUSHDB of each database, up to the first error. Databases are in
// different slots, so a script that is confined to one slot cannot call it.
func (r *scriptRun) flushAll(args [][]byte) command.Reply {
	if r.tx.Reach() == command.OneSlot {
		return command.ErrorReply(errScriptNever)
	}
	reply := command.ReplyUnless(keyspace.CheckFlush(args), command.OKReply())
	for database := uint8(0); database <= slot.Single && reply.Kind != command.ReplyError; database++ {
		reply = r.callShard(command.Named("flushdb"), database, [][]byte{[]byte("flushdb")})
	}
	return reply
}

// maxPublished limits the elements of scriptRun.published, two for each message, if the script has no governor that
// counts their memory.
const maxPublished = 20_000

var (
	errManyPublished = katakv.Errorf(katakv.CodeTooLarge,
		"a script publishes %d messages at most: use several scripts", maxPublished/2)
	errLargeMessage = katakv.Errorf(katakv.CodeTooLarge,
		"a channel name is limited to %d bytes, and a message to %d: publish less at a time",
		katakv.MaxKeyBytes, katakv.MaxValueBytes)
)

// publish executes PUBLISH and SPUBLISH in a script, and returns the number of subscribers. It only buffers the
// message, which travels in the script's reply: the client's node sends it once the script has taken effect.
func (r *scriptRun) publish(args [][]byte) command.Reply {
	channel, sharded := command.BulkReply(args[1]), syntax.EqualFold(args[0], "spublish")
	switch {
	case r.readOnly: // a read may be retried, and would publish twice
		return command.ErrorReply(errScriptWrites)
	case r.governor == nil && len(r.published) >= maxPublished:
		return command.ErrorReply(errManyPublished)
	case len(args[1]) > katakv.MaxKeyBytes || len(args[2]) > katakv.MaxValueBytes: // other nodes could not decode it
		return command.ErrorReply(errLargeMessage)
	case sharded && runsBelow(r.tx, trialWithShardChannels):
		return command.ErrorReply(command.FeatureLevelError("SPUBLISH in a script", trialWithShardChannels,
			r.tx.FeatureLevel()))
	case sharded:
		// In the reply, this kind marks a shard channel.
		channel.Kind = command.ReplyStatus
	}
	r.state.Alloc(2 * replyCost)
	r.state.Retain(2*replyCost + len(args[1]) + len(args[2]))
	r.published = append(r.published, channel, command.BulkReply(args[2]))
	return command.IntReply(int64(r.tx.CountSubscribers(args[1], sharded, &r.matching)))
}
