package command

import "github.com/katakv/katakv"

// A read of several shards, such as MGET, locks nothing. Each shard says since when the keys are as it has found them.
// If the node knew before it asked that each shard had got so far, all values were current at that moment. See
// docs/decisions/0046-transactions-over-shards.md.

// Version is a state of a shard: the index of its last entry, and the time by which keys expire.
type Version struct {
	Index katakv.Index
	Time  int64
}

// Max returns the oldest version that includes both.
func (v Version) Max(other Version) Version {
	return Version{Index: max(v.Index, other.Index), Time: max(v.Time, other.Time)}
}

// Includes reports whether v is the other version or a later one.
func (v Version) Includes(other Version) bool { return v.Max(other) == v }

// DatedReply wraps the reply to a read with [Operation.Dated] in two versions of the shard, by which the client's node
// checks that the replies of several shards form a consistent snapshot. The keys of the read have not changed after
// since, and everything up to settled has taken effect.
func DatedReply(reply Reply, since, settled Version) Reply {
	return Reply{Kind: ReplyArray, Array: []Reply{
		reply,
		IntReply(int64(since.Index)), IntReply(since.Time),
		IntReply(int64(settled.Index)), IntReply(settled.Time),
	}}
}

// Dated decodes a [DatedReply]. It returns any other reply, such as a refusal, as it is.
func (r *Reply) Dated() (reply Reply, since, settled Version) {
	a := r.Array
	if r.Kind != ReplyArray || len(a) != 5 {
		return *r, Version{}, Version{}
	}
	return a[0], Version{katakv.Index(a[1].Int), a[2].Int}, Version{katakv.Index(a[3].Int), a[4].Int}
}
