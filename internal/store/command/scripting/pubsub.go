package scripting

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Subscribed is what PUBSUB in a script needs of a [command.Tx].
type Subscribed interface {
	// Subscriptions returns those of all nodes, or the reason why the script must not see them.
	Subscriptions() (command.Subscriptions, *katakv.Error)
}

// pubsubCommand answers a subcommand of PUBSUB from the subscriptions of all nodes.
type pubsubCommand func(s command.Subscriptions, args [][]byte) command.Reply

// inScript executes the subcommand for a script.
func (answer pubsubCommand) inScript(r *scriptRun, args [][]byte) command.Reply {
	tx, ok := r.tx.(Subscribed)
	if !ok {
		return command.ErrorReply(errScriptNever)
	}
	subscriptions, err := tx.Subscriptions()
	if err != nil {
		return command.ErrorReply(err)
	}
	return answer(subscriptions, args)
}

// namesShardChannels reports whether a subcommand is SHARDCHANNELS or SHARDNUMSUB.
func namesShardChannels(args [][]byte) bool { return args[1][0] == 's' || args[1][0] == 'S' }

// pubsubChannels answers PUBSUB CHANNELS [pattern] and SHARDCHANNELS.
func pubsubChannels(s command.Subscriptions, args [][]byte) command.Reply {
	if len(args) > 3 {
		return command.ErrorReply(syntax.ErrSyntax)
	}
	var names [][]byte
	for _, name := range slices.Compact(slices.Sorted(slices.Values(s.Channels(namesShardChannels(args))))) {
		if len(args) == 2 || syntax.Matches(args[2], []byte(name)) {
			names = append(names, []byte(name))
		}
	}
	return command.TextsReply(names)
}

// pubsubNumSub answers PUBSUB NUMSUB [channel ...] and SHARDNUMSUB.
func pubsubNumSub(s command.Subscriptions, args [][]byte) command.Reply {
	counts := make([]command.Reply, 0, 2*len(args[2:]))
	for _, channel := range args[2:] {
		subscribers := s.ChannelSubscribers(channel, namesShardChannels(args))
		counts = append(counts, command.BulkReply(channel), command.IntReply(int64(subscribers)))
	}
	return command.Reply{Kind: command.ReplyArray, Array: counts}
}

// pubsubNumPat answers PUBSUB NUMPAT.
func pubsubNumPat(s command.Subscriptions, _ [][]byte) command.Reply {
	return command.IntReply(int64(s.Patterns()))
}
