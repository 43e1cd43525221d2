package coordinator

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// Most of a small transaction's cost is the commit protocol. So under load, transactions that are ready to begin wait
// for the attempts under way, and then share one attempt as a group. Shards see an ordinary transaction.
//
// Unlike merged transactions, members have no keys in common, and each keeps its own deadlines and place in the queue.
// A group is never repeated: if its attempt is aborted, it dissolves and its members are retried.

const (
	// fewPreparing is how many transactions may be preparing before further ones wait for a group. A few clients thus
	// get no extra latency.
	fewPreparing = 4
	// maxGatherTime is for how long an attempt counts as preparing. A slower one may be waiting for a lock.
	maxGatherTime = 20 * time.Millisecond
	// A transaction above maxMemberKeys or maxMemberBytes gains little from a group.
	maxMemberKeys, maxMemberBytes = 128, 32 << 10
	// A group takes no further member after maxGroupKeys or maxGroupBytes. Larger ones would conflict too often with
	// those of other nodes, and delay the shards' other clients.
	maxGroupKeys, maxGroupBytes = 512, 256 << 10
	// maxGroups is how many groups a transaction joins before it gets attempts of its own.
	maxGroups = 3
	// A lock conflict aborts a whole group. So groups pause while there is more than about one for conflictCost
	// transactions, and resume after maxContention/2 transactions without any.
	conflictCost, maxContention = 16, 256
)

// Placement says where shards are. The arguments are any of their slots.
type Placement interface {
	// HasLeaders reports whether all shards have leaders. Otherwise locks may be held for long, also in healthy shards,
	// and one member could make a whole group wait.
	HasLeaders() bool
	// Available is HasLeaders, unless a shard has just been late.
	Available() bool
	// SameNodes reports whether two shards have their replicas on the same nodes.
	SameNodes(a, b katakv.Slot) bool
	// SameLeader reports whether one node leads both shards.
	SameLeader(a, b katakv.Slot) bool
	// LeadsHere reports whether this node leads a shard.
	LeadsHere(katakv.Slot) bool
}

// gathering holds the transactions that wait for a group.
type gathering struct {
	ready []*Transaction
	// recent are the attempts that were begun for such transactions, and may still be preparing.
	recent []*attempt
	// contention rises with each lock conflict, and falls with each transaction that has none.
	contention int
}

// record updates the contention score after the prepares of an attempt. Group commit is suspended while the score is
// high, because one lock conflict aborts a whole group.
func (g *gathering) record(a *attempt, conflict bool) {
	if conflict {
		g.contention = min(g.contention+conflictCost, maxContention)
	} else {
		g.contention = max(g.contention-int(a.size), 0)
	}
}

func (g *gathering) contended() bool { return g.contention > maxContention/2 }

// Clients returns the members of a group, or else the transaction itself.
func (t *Transaction) Clients() []*Transaction {
	if len(t.Members) > 0 {
		return t.Members
	}
	return []*Transaction{t}
}

// mayJoinGroup reports whether the next attempt of a transaction may be a group commit, shared with unrelated
// transactions. Only small transactions qualify that are unlikely to abort the group.
func (t *Transaction) mayJoinGroup() bool {
	// A size of zero marks a transaction that must commit alone: see sharedBytes.
	if t.bytes == 0 || t.bytes > maxMemberBytes || t.ungrouped || t.repeats >= maxGroups || len(t.Merged) > 0 {
		return false
	}
	// It would probably abort the group: an earlier transaction still locks one of its keys, or has changed one.
	if t.place.ahead > 0 || t.contended && len(t.Watched) > 0 {
		return false
	}
	return t.countKeys() <= maxMemberKeys
}

// countKeys returns how many keys the transaction names or watches, with repetitions.
func (t *Transaction) countKeys() int {
	keys := len(t.Watched)
	for i := range t.Commands {
		keys += t.Commands[i].NumKeys()
	}
	return keys
}

// beginGroups implements group commit: it combines the transactions that are ready into groups, and sends their
// prepares. While at least fewPreparing transactions are preparing, it does nothing, so that larger groups accumulate.
// While a shard is unavailable, each transaction begins at once and alone.
func (c *Coordinator) beginGroups() {
	g := &c.gathering
	for len(g.ready) > 0 {
		available := c.Placement.Available()
		// No timer is needed: Effects calls this again after each answer and tick, and an attempt stops counting after
		// maxGatherTime.
		if g.preparing(c.boot) >= fewPreparing && available {
			return
		}
		ready := g.ready
		for g.ready = nil; len(ready) > 0; {
			t := ready[0]
			if ready = ready[1:]; available && len(ready) > 0 {
				t, ready = c.formGroup(t, ready)
			}
			// ungrouped makes begin send the prepares instead of queuing t here again.
			t.grouped, t.ungrouped = false, true
			if c.begin(t); t.attempt != nil {
				g.recent = append(g.recent, t.attempt)
			}
		}
	}
}

// preparing counts the transactions whose prepares are in flight, which decides whether new ones wait for a group
// commit. It drops attempts older than maxGatherTime: they may be blocked by a lock, and must not delay unrelated
// transactions.
func (g *gathering) preparing(boot time.Duration) (n int) {
	g.recent = slices.DeleteFunc(g.recent, func(a *attempt) bool {
		return a.phase != preparing || boot-a.began >= maxGatherTime
	})
	for _, a := range g.recent {
		n += len(a.locking)
	}
	return n
}

// formGroup combines first and the suitable candidates into one transaction for a group commit. It returns that group,
// or first itself if no candidate fits, and the remaining candidates.
//
// Shards check all watched keys before they execute any command, so members must not share keys. The queue almost
// ensures that, but a transaction may leave it early.
//
// While the primary participant has no leader, all keys of the group stay locked. So each member must itself need a
// shard on the primary's nodes, and one with the primary's leader unless that is this node.
func (c *Coordinator) formGroup(first *Transaction, candidates []*Transaction) (*Transaction, []*Transaction) {
	group := &Transaction{Deadline: first.Deadline}
	primary, used := first.Commands[0].Slot(), make(map[uint32]bool)
	isUsed := func(hash uint32) bool { return used[hash] }
	local := false // preferLocalPrimary will find a shard
	ledHere := func(database uint8, key []byte) bool {
		at := slot.In(database, key)
		return c.Placement.LeadsHere(at) && c.Placement.SameNodes(primary, at)
	}
	nearPrimary := func(database uint8, key []byte) bool {
		at := slot.In(database, key)
		return c.Placement.SameNodes(primary, at) &&
			(local || c.Placement.LeadsHere(at) || c.Placement.SameLeader(primary, at))
	}
	add := func(m *Transaction) {
		local = local || m.hasKey(ledHere)
		group.Members, group.bytes = append(group.Members, m), group.bytes+m.bytes
		for _, hash := range m.place.keys {
			used[hash] = true
		}
	}
	add(first)
	rest := candidates[:0]
	for _, m := range candidates {
		if len(used) < maxGroupKeys && group.bytes < maxGroupBytes && !slices.ContainsFunc(m.place.keys, isUsed) &&
			m.hasKey(nearPrimary) {
			add(m)
		} else {
			rest = append(rest, m)
		}
	}
	if len(group.Members) == 1 {
		return first, rest
	}
	for _, m := range group.Members {
		group.Commands, group.Watched = append(group.Commands, m.Commands...), append(group.Watched, m.Watched...)
		group.Deadline, group.repeats = min(group.Deadline, m.Deadline), max(group.repeats, m.repeats)
	}
	c.waiting = append(c.waiting, group)
	return group, rest
}

// hasKey reports whether one of the transaction's keys, including the watched ones, satisfies matches. Group commit
// uses it to choose and to blame members. Only the first maxQueuedKeys keys are tested.
func (t *Transaction) hasKey(matches func(database uint8, key []byte) bool) bool {
	for database, key := range t.keys {
		if matches(database, key) {
			return true
		}
	}
	return false
}

// preferLocalPrimary makes a shard that this node leads the primary participant, by moving its share to the front. The
// group can then be aborted when another node fails, without waiting for an election.
func (c *Coordinator) preferLocalPrimary(shares []share) {
	for i := range shares {
		if at := shares[i].slot; c.Placement.LeadsHere(at) && c.Placement.SameNodes(shares[0].slot, at) {
			shares[0], shares[i] = shares[i], shares[0]
			return
		}
	}
}

// blame marks the members of a shared attempt that may be the reason why a shard has not logged its prepare, so that
// they cannot abort another group. If the shard's answer names a key, those are the members that use the key; otherwise
// all that use the shard. For a changed watched key, only members that watch keys are blamed.
func (c *Coordinator) blame(members []*Transaction, a *attempt, replies []command.Reply) {
	for i, p := range a.participants {
		if p.state == participantLogged {
			continue
		}
		answer, _ := txn.DecodeParticipantAnswer(&replies[i]) // empty after an error
		suspect := func(database uint8, key []byte) bool {
			if len(answer.Key) > 0 {
				return string(key) == string(answer.Key)
			}
			return c.homeOf(slot.In(database, key)) == p.slot
		}
		for _, m := range members {
			m.ungrouped = m.ungrouped ||
				(answer.Outcome != txn.ParticipantChanged || len(m.Watched) > 0) && m.hasKey(suspect)
		}
	}
}

// answerMembers distributes the result of a group commit to the member transactions. After a commit each member gets
// its own replies, and after an abort each is retried. If the outcome is unknown, members that write get that error,
// and read-only ones are retried.
func (c *Coordinator) answerMembers(group *Transaction) {
	// An abort has changed nothing, and its cause may be a single member. So every member retries: passing the error or
	// failed watch on would give it to clients that have nothing to do with it. After an unknown outcome only readers
	// may retry, since the writes may still be committed.
	aborted := group.Changed || group.Err != nil && group.Err.Code.Outcome() == katakv.OutcomeNotApplied
	rest := group.Replies
	for _, m := range group.Members {
		m.grouped = false
		switch n := len(m.Commands); {
		case aborted, group.Err != nil && m.onlyReads():
			c.repeatAfter(m, 0)
		case group.Err != nil:
			c.fail(m, group.Err)
		default:
			m.Replies, rest = rest[:n:n], rest[n:]
			if slices.ContainsFunc(m.Replies, func(r command.Reply) bool { return r.Err == ErrLostReply }) {
				m.Replies, m.Err = nil, ErrLostReply
			}
			c.answer(m)
		}
	}
}
