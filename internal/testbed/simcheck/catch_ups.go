package simcheck

import (
	"fmt"

	"github.com/katakv/katakv"
)

// probeAllowance is what a catch-up may send beyond its ratio: a few small probes for the end of the follower's log.
const probeAllowance = 16 << 10

// CatchUps checks the bytes that leaders send to followers. A catch-up lasts until the follower has acknowledged all
// entries that it was sent, so ordinary replication is a series of short ones.
//
//   - A catch-up sends at most 1.5 times the bytes that the follower has missed. After the network has lost or
//     reordered entries, they count as missed again.
//   - A snapshot replaces the entries only if the follower has missed more than the leader must keep.
//
// The zero value is ready to use.
type CatchUps struct {
	followers map[Member]*catchUp
	// sizes has the largest size of any entry at each index of each shard.
	sizes map[katakv.ShardID]map[katakv.Index]int
}

// catchUp is what the leader of one term has sent to a follower.
type catchUp struct {
	term katakv.Term
	// first and last are the lowest and highest index sent in the term. Entries up to lost may have been lost.
	first, last, lost katakv.Index
	acknowledged      katakv.Index

	// The present catch-up.
	underway     map[katakv.Index]bool // sent since the last loss
	sent, missed int
}

// SentEntry is an entry in an append.
type SentEntry struct {
	Index katakv.Index
	Bytes int
	// Held says that the follower's log has the entry already.
	Held bool
}

// catchUp returns the record of a follower in a term, or nil if there has been a later term.
func (c *CatchUps) catchUp(follower Member, term katakv.Term) *catchUp {
	u := c.followers[follower]
	if u == nil || u.term < term {
		if c.followers == nil {
			c.followers = map[Member]*catchUp{}
		}
		u = &catchUp{term: term, underway: map[katakv.Index]bool{}}
		c.followers[follower] = u
	}
	if u.term > term {
		return nil
	}
	return u
}

// Sent checks the entries of an append.
func (c *CatchUps) Sent(follower Member, term katakv.Term, entries []SentEntry) error {
	u := c.catchUp(follower, term)
	if u == nil {
		return nil
	}
	for _, e := range entries {
		u.sent += e.Bytes
		if !u.underway[e.Index] && (!e.Held || e.Index <= u.lost) {
			u.missed += e.Bytes
		}
		u.underway[e.Index] = true
		if u.first == 0 || e.Index < u.first {
			u.first = e.Index
		}
		u.last = max(u.last, e.Index)
	}
	if u.sent > u.missed+u.missed/2+probeAllowance {
		return fmt.Errorf("%v has missed %d bytes, and was sent %d in term %d to catch up",
			follower, u.missed, u.sent, term)
	}
	return nil
}

// Acknowledged records that the leader has received a follower's acknowledgement.
func (c *CatchUps) Acknowledged(follower Member, term katakv.Term, index katakv.Index) {
	u := c.catchUp(follower, term)
	if u == nil {
		return
	}
	u.acknowledged = max(u.acknowledged, index)
	if index >= u.last {
		u.sent, u.missed = 0, 0
		clear(u.underway)
	}
}

// Rejected records that the leader has received the rejection of an append that follows an index. If the entry at that
// index was sent, it was lost or overtaken.
func (c *CatchUps) Rejected(follower Member, term katakv.Term, after katakv.Index) {
	if u := c.catchUp(follower, term); u != nil && u.first <= after && after <= u.last {
		c.Disconnected(follower)
	}
}

// Disconnected records that all entries sent to a follower so far may be lost.
func (c *CatchUps) Disconnected(follower Member) {
	if u := c.followers[follower]; u != nil {
		u.lost = u.last
		clear(u.underway)
	}
}

// Logged records how much memory an entry takes in a leader's window.
func (c *CatchUps) Logged(shard katakv.ShardID, index katakv.Index, bytes int) {
	if c.sizes == nil {
		c.sizes = map[katakv.ShardID]map[katakv.Index]int{}
	}
	if c.sizes[shard] == nil {
		c.sizes[shard] = map[katakv.Index]int{}
	}
	c.sizes[shard][index] = max(c.sizes[shard][index], bytes)
}

// SnapshotSent checks a snapshot from a leader whose log ends at last, and who must keep kept bytes for followers. A
// follower that has acknowledged nothing in this term is exempt, since the leader may have started without its entries.
func (c *CatchUps) SnapshotSent(follower Member, term katakv.Term, last katakv.Index, kept int) error {
	u := c.catchUp(follower, term)
	if u == nil || u.acknowledged == 0 {
		return nil
	}
	missed := 0
	for index := u.acknowledged + 1; index <= last && missed < kept; index++ {
		missed += c.sizes[follower.Shard][index]
	}
	if missed < kept {
		return fmt.Errorf("%v is sent a snapshot in term %d, although it has missed only %d bytes, and leaders keep %d",
			follower, term, missed, kept)
	}
	return nil
}
