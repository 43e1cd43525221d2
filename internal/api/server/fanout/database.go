package fanout

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Port is what the connections of one port share.
type Port struct {
	Context     context.Context // ends when the port stops
	Now         func() time.Time
	KillScripts func(ctx context.Context, functions bool) *katakv.Error // may be nil
	// FlushPeerScripts empties the script caches of the other nodes. It may be nil.
	FlushPeerScripts func(context.Context)
	// FindPeerScript returns the script with a lowercase hash from the cache of another node, or nil. It may be nil.
	FindPeerScript func(ctx context.Context, hash []byte) []byte
	// Coverage is nil on the plain port.
	Coverage *Coverage
	// MaxListedBytes limits the keys that one KEYS returns. It is at most keyspace.MaxListedBytes.
	MaxListedBytes int
	// Pins takes the snapshots for reads of several shards. It may be nil.
	Pins *pinning.Service
	// CountKeysSoon has the shards count their keys in the background.
	CountKeysSoon func()
	cursorKeys    cursorKeys
	// randomKeys counts RANDOMKEY commands. It seeds the random choice, so that simultaneous commands differ.
	randomKeys atomic.Uint64
}

// Database is a database as one command sees it.
type Database struct {
	Port     *Port
	Number   uint8
	Topology *router.Topology
	// LocalOnly restricts listings and counts to the slots that this node leads.
	LocalOnly bool
	// former are slots that LocalOnly does not exclude: see [Coverage].
	former []slot.Range
	Conn   Conn
	// snapshot, unless nil, is the state that Forward reads.
	snapshot *pinning.Snapshot
}

// Conn is the client's connection.
type Conn interface {
	// Forward executes calls, and fills in their replies.
	Forward([]router.Call)
	// SendPartial sends what has been written of a long reply. It returns false if the connection has failed.
	SendPartial() bool
}

// Handlers has the commands on whole databases.
var Handlers = control.Handlers[Database]{
	"dbsize":                  Database.dbSize,
	"keys":                    withFormerSlots(Database.keys),
	"scan":                    withFormerSlots(Database.scan),
	"randomkey":               Database.randomKey,
	"cluster|countkeysinslot": Database.clusterCountKeysInSlot,
	"cluster|getkeysinslot":   Database.clusterGetKeysInSlot,
	"script|load":             Database.scriptLoad,
	"script|exists":           Database.scriptExists,
	"script|flush":            Database.scriptFlush,
	"script|kill":             Database.scriptKill,
	"script|show":             Database.scriptShow,
	"function|delete":         Database.function,
	"function|dump":           Database.function,
	"function|flush":          Database.function,
	"function|list":           Database.function,
	"function|load":           Database.function,
	"function|restore":        Database.function,
	"function|stats":          Database.function,
	"function|kill":           Database.scriptKill,
}

const (
	// shardsAtOnce is how many shards are asked at a time: each counting request keeps a snapshot of the state engine
	// open.
	shardsAtOnce = 64
	// maxListings bounds how many KEYS commands a process answers at a time: each may take Port.MaxListedBytes.
	maxListings = 4
)

// listings holds a token for each KEYS command that is being answered.
var listings = make(chan struct{}, maxListings)

// slotsOf returns the slots that may hold keys of the selected database that match a glob pattern, so that commands
// such as KEYS query only those shards. A nil pattern matches all keys. Only database 0 is sharded: every other
// database has a single slot. A pattern can also determine the slot, for example by a hash tag.
func (d Database) slotsOf(pattern []byte) slot.Range {
	if db := d.Number; db != 0 {
		home := slot.In(db, nil)
		return slot.Range{First: home, Last: home}
	}
	if only, known := syntax.SlotOfPattern(pattern); known && pattern != nil {
		return slot.Range{First: only, Last: only}
	}
	return slot.All
}

// shardRanges divides a range of slots into one range for each shard. If both onlyLed and LocalOnly are set, it omits
// the shards that other nodes lead: a cluster client sends a command such as DBSIZE to every master, and combines the
// replies itself.
func (d Database) shardRanges(slots slot.Range, onlyLed bool) (ranges []slot.Range) {
	for first := int(slots.First); first <= int(slots.Last); {
		shard, leader := d.Topology.ShardAt(katakv.Slot(first))
		fragment := slot.Range{First: katakv.Slot(first), Last: min(shard.Slots.Last, slots.Last)}
		if !onlyLed || !d.LocalOnly || leader == d.Topology.Self || d.hasLed(fragment) {
			ranges = append(ranges, fragment)
		}
		first = int(fragment.Last) + 1
	}
	return ranges
}

// Forward runs operations on the database as one batch, waits for them, and returns the calls with their replies. An
// operation whose shard another node leads is forwarded there. It is never answered with MOVED, not even on the cluster
// port.
func (d Database) Forward(operations ...command.Operation) []router.Call {
	calls := make([]router.Call, len(operations))
	for i, op := range operations {
		op.DB = d.Number
		calls[i].Operation = d.snapshot.Reading(op)
	}
	d.Conn.Forward(calls)
	return calls
}

// atOneMoment calls read with a Database that shows one snapshot of the slots, and returns its error. read may be
// called again, and must then begin anew. counts says that it uses the cached key counts.
func (d Database) atOneMoment(slots slot.Range, counts bool, read func(Database) *katakv.Error) *katakv.Error {
	if slots.Len() == 1 {
		return read(d)
	}
	var scope pinning.Scope
	if counts {
		scope.Counted = 1 << d.Number
	}
	return d.readPinned(slots, scope, read)
}

// scanAtOneMoment is [Database.atOneMoment] for a read that may ask a shard several times.
func (d Database) scanAtOneMoment(slots slot.Range, read func(Database) *katakv.Error) *katakv.Error {
	return d.readPinned(slots, pinning.Scope{Paged: &slots}, read)
}

func (d Database) readPinned(slots slot.Range, scope pinning.Scope, read func(Database) *katakv.Error) *katakv.Error {
	scope.LedOnly = d.LocalOnly && len(d.former) == 0
	readIfCovered := func(s *pinning.Snapshot) *katakv.Error {
		if !s.Covers(d.shardRanges(slots, true)) {
			return errNotPinned
		}
		d.snapshot = s
		return read(d)
	}
	err := d.Port.Pins.Read(d.Port.Context, scope, readIfCovered)
	if err == errNotPinned { // a leader has left this node since the command began
		scope.LedOnly = false
		err = d.Port.Pins.Read(d.Port.Context, scope, readIfCovered)
	}
	return err
}

var errNotPinned = katakv.Errorf(katakv.CodeTryAgain, "the snapshot lacks a shard: retry")

// forwardPage is Forward for one operation that returns a page of keys.
func (d Database) forwardPage(op command.Operation) (keyspace.KeyPage, *katakv.Error) {
	return pageOf(&d.Forward(op)[0].Reply)
}

// pageOf decodes a shard's reply to a range operation, such as counting or listing keys, or returns its error.
func pageOf(reply *command.Reply) (keyspace.KeyPage, *katakv.Error) {
	if reply.Kind == command.ReplyError {
		return keyspace.KeyPage{}, reply.Err
	}
	page, err := keyspace.DecodeKeyPage(reply)
	if err != nil {
		return page, katakv.Errorf(katakv.CodeInternal, "%v", err)
	}
	return page, nil
}

// forwardAll is the scatter-gather loop of commands such as DBSIZE and KEYS. It runs an operation for each slot range,
// atOnce ranges per batch, and passes each resulting page to take. It stops after the first batch with an error.
func (d Database) forwardAll(
	ranges []slot.Range, atOnce int, operationFor func(slot.Range) command.Operation, take func(keyspace.KeyPage),
) (failed *katakv.Error) {
	for len(ranges) > 0 && failed == nil {
		now := ranges[:min(len(ranges), atOnce)]
		ranges = ranges[len(now):]
		operations := make([]command.Operation, len(now))
		for i, fragment := range now {
			operations[i] = operationFor(fragment)
		}
		for i, call := range d.Forward(operations...) {
			page, err := pageOf(&call.Reply)
			if err != nil {
				failed = err
				continue
			}
			take(page)
			// The shard may have been split meanwhile, and have answered for fewer slots. The rest is requested again.
			if page.Next <= uint64(now[i].Last) {
				ranges = append(ranges, slot.Range{First: katakv.Slot(page.Next), Last: now[i].Last})
			}
		}
	}
	return failed
}

// dbSize answers DBSIZE with the sum of the shards' key counts.
func (d Database) dbSize(r *control.Request) {
	var total int64
	slots := d.slotsOf(nil)
	err := d.atOneMoment(slots, true, func(d Database) *katakv.Error {
		total = 0
		return d.forwardAll(d.shardRanges(slots, true), shardsAtOnce, keyspace.CountRange,
			func(p keyspace.KeyPage) { total += p.Count })
	})
	if !r.Failed(err) {
		r.W.Int(total)
	}
}

// keys answers KEYS pattern. It collects all matching keys in memory before it replies, so it fails if they exceed
// [Port.MaxListedBytes], and waits while maxListings other KEYS commands are running.
func (d Database) keys(r *control.Request) {
	select {
	case listings <- struct{}{}:
		defer func() { <-listings }()
	case <-d.Port.Context.Done():
		r.Fail("this node is stopping: retry on another node")
		return
	}
	var lists []keyspace.KeyList
	var total int64
	slots := d.slotsOf(r.Args[1])
	err := d.atOneMoment(slots, false, func(d Database) *katakv.Error {
		lists, total = nil, 0
		left := d.Port.MaxListedBytes
		operationFor := func(fragment slot.Range) command.Operation {
			return keyspace.ListRange(fragment, r.Args[1], left, math.MaxInt)
		}
		// One shard at a time, so that each is limited to the bytes that the previous ones have left.
		return d.forwardAll(d.shardRanges(slots, true), 1, operationFor, func(p keyspace.KeyPage) {
			lists, total, left = append(lists, p.Keys), total+p.Count, left-len(p.Keys)
		})
	})
	if err != nil && err.Code == katakv.CodeTooLarge {
		err = keyspace.TooManyKeys(d.Port.MaxListedBytes) // a shard does not know this node's limit
	}
	if !r.Failed(err) {
		d.writeKeys(r, total, lists...)
	}
}

// writeKeys writes the total keys in lists as one array reply. It flushes the output buffer to the client whenever that
// is full, so that a long list is not in memory twice. It stops if the connection has failed.
func (d Database) writeKeys(r *control.Request, total int64, lists ...keyspace.KeyList) {
	r.W.ArrayHeader(int(total))
	for _, list := range lists {
		for key := range list.All() {
			r.W.Bulk(key)
			if r.W.Len() >= control.FlushBytes && !d.Conn.SendPartial() {
				return
			}
		}
	}
}

// clusterGetKeysInSlot answers CLUSTER GETKEYSINSLOT slot count with up to count keys of the slot. The request is
// forwarded to the slot's leader, so any node can answer it.
func (d Database) clusterGetKeysInSlot(r *control.Request) {
	at, ok1 := syntax.ParseInt(r.Args[2])
	most, ok2 := syntax.ParseInt(r.Args[3])
	switch {
	case !ok1 || !ok2:
		r.Fail(control.NotInteger)
		return
	case at < 0 || at >= katakv.SlotCount || most < 0:
		r.Fail("Invalid slot or number of keys")
		return
	}
	only := slot.Range{First: katakv.Slot(at), Last: katakv.Slot(at)}
	page, err := d.forwardPage(keyspace.ListRange(only, []byte("*"), keyspace.MaxListedBytes, int(most)))
	if !r.Failed(err) {
		d.writeKeys(r, page.Count, page.Keys)
	}
}

// clusterCountKeysInSlot answers CLUSTER COUNTKEYSINSLOT slot. The request is forwarded to the slot's leader, so every
// node returns the right number.
func (d Database) clusterCountKeysInSlot(r *control.Request) {
	op, err := r.Spec.Operation(r.Args)
	if r.Failed(err) {
		return
	}
	r.Reply(&d.Forward(op)[0].Reply)
}
