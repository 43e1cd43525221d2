package node

import (
	"context"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/streamsink"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// admitChange validates an operator's change of the cluster map before it is proposed. It makes the checks that need
// I/O, such as querying shards or trying the archive's object store, which the map's own validation cannot do.
func (n *Node) admitChange(ctx context.Context, c *placement.Change) (err error) {
	for _, step := range c.Steps() {
		switch {
		case step.SetPlainDatabase0 != nil:
			err = n.checkPlainDatabase0(ctx, step.SetPlainDatabase0.Database)
		case step.SetArchive != nil:
			err = n.Archive.Check(ctx, step.SetArchive.Archive)
		case step.SetFeedStreams != nil:
			err = streamsink.Check(ctx, n, step.SetFeedStreams.FeedStreams)
		}
		if err != nil {
			return err
		}
	}
	return n.Standby.Replicator().Admit(ctx, c)
}

// checkPlainDatabase0 refuses to change what the plain port shows as database 0 while the current one has keys: clients
// would no longer see them. A shard does not know the keys of others, so the node that is asked for the change checks
// before it proposes the change. A key that is written in between stays in the old database, and is visible again once
// the setting is changed back.
func (n *Node) checkPlainDatabase0(ctx context.Context, wanted placement.PlainDatabase0) error {
	m := n.Topology().Map
	if m.Settings.PlainDatabase0.OrDefault() == wanted.OrDefault() {
		return nil
	}
	// The current database 0 is checked. The unsharded one has a single slot. The sharded one, which is current if the
	// unsharded one is wanted, needs a query for each shard.
	ops := []command.Operation{internode.HoldsKeys(slot.Single, slot.In(slot.Single, nil))}
	if wanted == placement.DatabaseSingle {
		ops = ops[:0]
		for i := range m.Shards {
			if slots := m.Shards[i].Slots; slots != nil {
				ops = append(ops, internode.HoldsKeys(0, slots.First))
			}
		}
	}
	for _, call := range n.Ask(ctx, ops...) {
		switch reply := &call.Reply; {
		case reply.Kind == command.ReplyError:
			return reply.Err
		case reply.Int != 0:
			return katakv.Errorf(katakv.CodeInvalid,
				"database 0 of the plain port holds keys, which its clients would no longer see: "+
					"copy what you need to another database, delete them, and then change plain-database-0")
		}
	}
	return nil
}
