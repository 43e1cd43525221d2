package router

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// ReadLeases gives access to the read leases that a node's replicas have published.
type ReadLeases interface {
	// ReadLease returns the current read lease of a shard's replica; nil: there is none.
	ReadLease(katakv.ShardID) *replica.ReadLease
}

// LocalRead answers a batch of strong reads on the node that leads their shards, without the router and the cores. The
// goroutine that has the batch calls three steps; between them anything may happen to the shards:
//
//	Begin   finds the read leases and checks their expiry; false: give the batch to the router
//	Read    reads the engine
//	End     checks that the leases are still published and fills in the replies; false: give the batch to the router
//
// The zero value is ready for use, and so is a LocalRead after End. One goroutine at a time may use it.
type LocalRead struct {
	// Lender, unless nil, has the memory for the replies. If that is short, the router gets the batch.
	Lender kv.Lender
	// Ahead, unless nil, loads the subkeys that a command reads at once.
	Ahead kv.AheadReader

	batch   *Batch
	source  ReadLeases           // where the read leases were found
	current *replica.ReadLease   // the read lease for the operation that is being read
	epoch   katakv.Epoch         // of the map with which the read leases were found
	leases  []*replica.ReadLease // by call
	// held has the same leases without most duplicates. Begin has checked their expiry, and End checks that they are
	// still published.
	held    []*replica.ReadLease
	answers kv.Answers
	replies []command.Reply
}

// NewLocalRead returns a LocalRead whose random replies derive from seed. Each needs a seed of its own, or else two of
// them return the same random elements.
func NewLocalRead(seed uint64) *LocalRead {
	r := &LocalRead{}
	r.answers.Seed(seed)
	return r
}

// leasesSearched is how many of the last elements of LocalRead.held are searched for a duplicate.
const leasesSearched = 16

// Begin is the first step of a strong read that bypasses the router and the cores. It reports whether this node holds
// an unexpired read lease for the shard of every call, and keeps those leases for Read and End. now is from the clock
// that keeps running during suspend, and must be read after the batch was received. grants are the lease grants of
// other nodes.
func (r *LocalRead) Begin(
	b *Batch, t *Topology, leases ReadLeases, now time.Duration, grants map[katakv.NodeID]replica.Grant,
) bool {
	if t.Map == nil || b.Meta || b.Atomic != nil || b.Journey != nil || b.Read != (katakv.Consistency{}) ||
		b.Provisional.Pending() {
		return false
	}
	r.batch, r.source, r.epoch, r.leases, r.held = b, leases, t.Map.Epoch, r.leases[:0], r.held[:0]
	for i := range b.Calls {
		lease := readLeaseFor(&b.Calls[i].Operation, t, leases)
		if lease == nil {
			return false
		}
		// Only the last few leases are searched, which keeps a large batch linear. A duplicate is harmless.
		if !slices.Contains(r.held[max(len(r.held)-leasesSearched, 0):], lease) {
			// Until the lease expires, no other leader can be elected, so its state includes every write that was
			// acknowledged before the batch arrived. With a time from before the arrival, a paused leader could pass
			// this check after its successor has acknowledged writes.
			if now >= lease.LeaseUntil(grants) {
				return false
			}
			r.held = append(r.held, lease)
		}
		r.leases = append(r.leases, lease)
	}
	return true
}

// readLeaseFor returns the read lease for an operation that only reads one shard; nil: the operation must go through
// the router.
func readLeaseFor(op *command.Operation, t *Topology, leases ReadLeases) *replica.ReadLease {
	if op.Writes() || op.NamesShard() || op.CountsKeys() {
		return nil
	}
	if shard := t.shardOfKeys(op); shard != nil {
		return leases.ReadLease(shard.ID)
	}
	return nil
}

// Read executes the batch's reads on the engine, under the read leases that Begin has found. The replies are
// provisional until End has checked that no lease was withdrawn meanwhile. now must be read after the batch was
// received.
func (r *LocalRead) Read(from engine.Reader, now replica.Time) {
	r.answers.From(from)
	// A read of a collection checks that r.current is still published, so that its subkeys come from one state.
	r.answers.Guard(r)
	r.answers.Borrow(r.Lender)
	r.answers.ReadAheadWith(r.Ahead)
	if r.batch.Receiver != nil {
		r.answers.EncodeAs(r.batch.Receiver.Encoding())
	}
	// A peer's forward must not block its connection, so the size of its reads is limited.
	if r.batch.brief {
		r.answers.StopLongReads()
	}
	r.replies = r.replies[:0]
	for i, lease := range r.leases {
		if i == 0 || lease != r.current {
			lease.Prepare(&r.answers, now)
		}
		r.current = lease
		r.replies = append(r.replies, lease.Read(&r.answers, &r.batch.Calls[i].Operation))
		if kv.NeedsWarmUp(&r.replies[i]) {
			return // End leaves the whole batch to the router
		}
	}
}

// StateIsCurrent reports whether the read lease for the current operation is still published. It implements
// [kv.StateCheck].
func (r *LocalRead) StateIsCurrent() bool { return r.source.ReadLease(r.current.Shard()) == r.current }

// End fills in the batch's replies if all its read leases are still published. Otherwise it discards what was read and
// returns false, and the router must answer the batch.
func (r *LocalRead) End(self katakv.NodeID, leases ReadLeases) bool {
	defer r.clear()
	for _, lease := range r.held {
		// A leader withdraws its read lease before it applies an entry, and then publishes a new object. The same
		// pointer thus proves that Read saw one state, the one that Begin has checked. Expiry does not matter any more:
		// the read took effect at that check.
		if leases.ReadLease(lease.Shard()) != lease {
			return false
		}
	}
	for i := range r.replies {
		// A blocking read that has found nothing must wait in the leader's core, which only the router can arrange.
		// Only the core can answer one with a ticket.
		wait := r.batch.Calls[i].Operation.Wait
		waits := wait != nil && (r.replies[i].NoElements() || wait.Ticket != nil)
		if waits || ledElsewhere(&r.replies[i]) || kv.NeedsWarmUp(&r.replies[i]) {
			return false
		}
	}
	for i, lease := range r.leases {
		call := &r.batch.Calls[i]
		call.Reply, call.Served = r.replies[i], served(lease, self)
	}
	if r.batch.Session != nil {
		for _, lease := range r.held {
			r.batch.Session.See(served(lease, self))
		}
		r.batch.Session.SeeEpoch(r.epoch)
	}
	return true
}

func served(t *replica.ReadLease, self katakv.NodeID) katakv.Served {
	return katakv.Served{Shard: t.Shard(), Index: t.Applied(), Node: self, Level: katakv.LevelStrong}
}

// ForwardedReads converts a request that a peer has forwarded into a batch for a [LocalRead], which answers it under
// read leases without the router. It returns nil unless the request consists of short, untraced strong reads. The
// router must then handle it.
func ForwardedReads(f *wire.Forward) *Batch {
	if f.Journey || f.Read != (katakv.Consistency{}) || replica.Long(f.Operations) { // long reads would block the link
		return nil
	}
	if len(f.Operations) == 0 { // this forward cancels a blocking command
		return nil
	}
	for i := range f.Operations {
		if f.Operations[i].Writes() {
			return nil
		}
	}
	b := &Batch{Calls: make([]Call, len(f.Operations)), brief: true}
	for i := range f.Operations {
		b.Calls[i].Operation = f.Operations[i]
	}
	return b
}

// FromPeer reports whether [ForwardedReads] has made the batch.
func (b *Batch) FromPeer() bool { return b.brief }

// AnswerForward returns the answer to a peer's forward from the batch that a [LocalRead] has filled in. It returns
// false if the peer has another map and meant another shard: then the router must refuse the forward.
func AnswerForward(from katakv.NodeID, f *wire.Forward, b *Batch) (Frame, bool) {
	answer := &wire.ForwardReply{ID: f.ID, Replies: make([]command.Reply, len(b.Calls))}
	for i := range b.Calls {
		call := &b.Calls[i]
		if call.Served.Shard != f.Shard {
			return Frame{}, false
		}
		answer.Replies[i], answer.Index, answer.Consistency = call.Reply, call.Served.Index, call.Served.Level
	}
	return Frame{To: from, Message: answer, reads: true}, true
}

// ledElsewhere reports whether a read was refused with CodeNotLeader, which makes the router answer it. The replica may
// lack the slots that it has by the map, may have to advance its clock first, or the read would take long.
func ledElsewhere(reply *command.Reply) bool {
	return reply.Kind == command.ReplyError && reply.Err.Code == katakv.CodeNotLeader
}

// clear releases what was read.
func (r *LocalRead) clear() {
	clear(r.leases)
	clear(r.held)
	clear(r.replies)
	r.answers.Done()
	r.batch, r.source, r.current = nil, nil, nil
}
