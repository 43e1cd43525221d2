package kv

import (
	"github.com/katakv/katakv"
)

// RequestBudget bounds the request ids and replies that a shard stores, in multiples of [katakv.MaxRememberedBytes].
// Zero stands for one.
//
// The limits are staggered, so that clients that fill the table with ordinary ids stop neither sequences nor the writes
// to which nodes give ids. Those two limits follow InheritedShares: a split must not leave a shard above them.
type RequestBudget struct{ Shares, InheritedShares int }

func shareBytes(shares int) int64 { return int64(max(shares, 1)) * katakv.MaxRememberedBytes }

// forClient returns the size of the table of request ids from which the shard refuses a client's new request. A request
// of a known sequence replaces that sequence's record and hardly grows the table, so it gets a higher limit.
func (b RequestBudget) forClient(seq *sequence) int64 {
	if seq.found {
		return shareBytes(b.InheritedShares) * 5 / 4
	}
	return shareBytes(b.Shares)
}

// forNodes returns the size from which the shard refuses requests whose ids come from nodes. Those are forgotten so
// soon that hardly any load gets there.
func (b RequestBudget) forNodes() int64 { return shareBytes(b.InheritedShares) * 3 / 2 }

// forTimeouts returns the size up to which the shard remembers that a blocked client has timed out.
func (b RequestBudget) forTimeouts() int64 {
	return shareBytes(b.InheritedShares)*2 - timeoutReplyBytes
}

// forOwnReplies returns the size from which replies over smallReplyBytes are only stored if the client gave the id.
func (b RequestBudget) forOwnReplies() int64 { return shareBytes(b.Shares) / 2 }
