package internode

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// ShardStatus says how far a shard has applied changes of the cluster map to its Raft configuration, as its
// leader knows.
type ShardStatus struct {
	// Configured is the epoch of the newest change of the shard's replicas that has taken effect permanently, so that
	// removed replicas are no longer needed. It is zero while a change is under way.
	Configured katakv.Epoch
	// Voters and Learners are the members, by id. During a change Voters are those of the new configuration.
	Voters, Learners []katakv.ReplicaID
	// Ready are the learners that have the whole log, except for entries that are being sent.
	Ready []katakv.ReplicaID
}

// AskShardStatus returns the operation that asks the leader of a shard for its ShardStatus. It must be the only
// operation of its batch for that shard.
func AskShardStatus(shard katakv.ShardID) command.Operation {
	return command.New("shardstatus", syntax.Number(shard))
}

// AwaitShardStatus is like AskShardStatus, but the leader delays its reply until the members have applied the map's
// change of the given epoch and every learner is ready. It replies after a short time in any case.
func AwaitShardStatus(shard katakv.ShardID, configured katakv.Epoch) command.Operation {
	return command.New("shardstatus", syntax.Number(shard), syntax.Number(configured))
}

// Satisfies reports whether the leader can answer a status request now. An [AskShardStatus] has no epoch argument, and
// never waits. An [AwaitShardStatus] is a long poll, until its epoch is configured and every learner is ready.
func (s *ShardStatus) Satisfies(question *command.Operation) bool {
	if len(question.Args) == 2 {
		return true
	}
	configured, _ := syntax.ParseInt(question.Args[2]) // zero, which any epoch reaches, if it cannot be read
	return s.Configured >= katakv.Epoch(configured) && len(s.Ready) == len(s.Learners)
}

// Reply returns the status as a reply: an array of the epoch, and three arrays of ids.
func (s *ShardStatus) Reply() command.Reply {
	return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{
		command.IntReply(int64(s.Configured)), replicaIDs(s.Voters), replicaIDs(s.Learners), replicaIDs(s.Ready),
	}}
}

func replicaIDs(ids []katakv.ReplicaID) command.Reply {
	array := make([]command.Reply, len(ids))
	for i, id := range ids {
		array[i] = command.IntReply(int64(id))
	}
	return command.Reply{Kind: command.ReplyArray, Array: array}
}

// DecodeShardStatus decodes a shard leader's reply to [AskShardStatus]: the epoch of the last completed change of its
// replicas, the voters, the learners, and the learners that have caught up (Ready). Any other reply is an error that
// wraps [command.ErrMalformed].
func DecodeShardStatus(r *command.Reply) (ShardStatus, error) {
	if r.Kind != command.ReplyArray || len(r.Array) != 4 || r.Array[0].Kind != command.ReplyInt || r.Array[0].Int < 0 {
		return ShardStatus{}, command.Malformed("reply of kind %d is no status of a shard", r.Kind)
	}
	s := ShardStatus{Configured: katakv.Epoch(r.Array[0].Int)}
	for i, ids := range []*[]katakv.ReplicaID{&s.Voters, &s.Learners, &s.Ready} {
		var err error
		if *ids, err = decodeReplicaIDs(&r.Array[i+1]); err != nil {
			return ShardStatus{}, err
		}
	}
	return s, nil
}

// decodeReplicaIDs reads a list of replicas.
func decodeReplicaIDs(r *command.Reply) ([]katakv.ReplicaID, error) {
	if r.Kind != command.ReplyArray {
		return nil, command.Malformed("reply of kind %d is no list of replicas", r.Kind)
	}
	var ids []katakv.ReplicaID
	for i := range r.Array {
		if id := &r.Array[i]; id.Kind != command.ReplyInt || id.Int <= 0 {
			return nil, command.Malformed("reply of kind %d is no replica", id.Kind)
		}
		ids = append(ids, katakv.ReplicaID(r.Array[i].Int))
	}
	return ids, nil
}
