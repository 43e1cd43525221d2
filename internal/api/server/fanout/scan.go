package fanout

import (
	"math/rand/v2"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

const (
	// maxScanShards is how many shards one SCAN asks at most if it finds too few keys, and how many RANDOMKEY asks.
	maxScanShards = 16
	// randomNames is among how many keys RANDOMKEY chooses in a large slot that is not counted yet. A page of such a
	// slot always starts at its first name.
	randomNames = 1000
	// cursorKeysBytes bounds each generation of cursorKeys, which then holds the last pages of thousands of scans.
	// cursorKeyBytes is what an entry takes besides its key.
	cursorKeysBytes, cursorKeyBytes = 512 << 10, 64
)

// cursorKeys remembers the keys of the latest cursors that [keyspace.NameCursor] has made.
type cursorKeys struct {
	mu            sync.Mutex
	recent, older map[uint64]string
	recentBytes   int
}

func (c *cursorKeys) put(cursor uint64, key []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.recent == nil || c.recentBytes >= cursorKeysBytes {
		c.recent, c.older, c.recentBytes = make(map[uint64]string), c.recent, 0
	}
	c.recent[cursor] = string(key)
	c.recentBytes += len(key) + cursorKeyBytes
}

// get returns the key of a cursor, or an empty one.
func (c *cursorKeys) get(cursor uint64) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	key, found := c.recent[cursor]
	if !found {
		key = c.older[cursor]
	}
	return []byte(key)
}

// scan answers SCAN cursor [option ...] with the next cursor and a page of keys. A cursor stays valid on every node.
func (d Database) scan(r *control.Request) {
	o, err := keyspace.ParseScan(r.Args)
	if r.Failed(err) {
		return
	}
	isFirstCall := o.Cursor == 0 && o.NameCursor == 0
	// A database other than 0 has a single slot, and its clients get cursors without the slot number. That number is
	// put back here. A cursor that already has one was not issued for this database, and ends the scan.
	if home := d.slotsOf(nil).First; home != 0 {
		if o.Cursor >= keyspace.ScanCursor(1, 0) || o.NameCursor != 0 {
			o.Cursor = keyspace.ScanEnd
		} else {
			o.Cursor |= keyspace.ScanCursor(int(home), 0)
		}
	}
	page, requests, err := d.scanPage(o)
	// A scan that ends in its first call shows one moment in Redis. Longer scans do not, and so need no snapshot.
	isWhole := err == nil && isFirstCall && page.Next == keyspace.ScanEnd
	if isWhole && requests > 1 {
		err = d.scanAtOneMoment(d.slotsOf(o.Pattern), func(d Database) (err *katakv.Error) {
			page, _, err = d.scanPage(o)
			return err
		})
	}
	if !r.Failed(err) {
		r.W.ArrayHeader(2)
		r.W.Bulk(keyspace.ClientCursor(d.Number, page.Next))
		d.writeKeys(r, page.Count, page.Keys)
	}
}

// scanPage collects one page of keys for SCAN or RANDOMKEY, from the cursor on, querying the shards in slot order. It
// stops once it has o.Count keys or a full output buffer, or has sent requests to maxScanShards shards. So a page may
// be empty although the scan has not ended. page.Next is the next cursor, or keyspace.ScanEnd.
func (d Database) scanPage(o keyspace.ScanOptions) (page keyspace.KeyPage, requests int, err *katakv.Error) {
	slots, wanted := d.slotsOf(o.Pattern), o.Count
	o.SkipTo(slots.First)
	end := keyspace.ScanCursor(int(slots.Last)+1, 0)
	for o.Cursor < end && requests < maxScanShards && int(page.Count) < wanted && len(page.Keys) < control.FlushBytes {
		ranges := d.shardRanges(slot.Range{First: keyspace.ScanSlot(o.Cursor), Last: slots.Last}, true)
		if len(ranges) == 0 {
			o.Cursor = end
			break
		}
		o.SkipTo(ranges[0].First)
		o.Count = wanted - int(page.Count)
		requests++
		found, err := d.scanShard(&o, ranges[0].Last)
		if err != nil {
			return page, requests, err
		}
		page.Keys, page.Count = append(page.Keys, found.Keys...), page.Count+found.Count
		o.SetCursor(found.Next)
		if o.NameCursor != 0 {
			page.Next = o.NameCursor
			return page, requests, nil
		}
	}
	page.Next = o.Cursor
	if page.Next >= end {
		page.Next = keyspace.ScanEnd
	}
	return page, requests, nil
}

// scanShard reads the next keys of a scan from one shard, up to the slot last.
func (d Database) scanShard(o *keyspace.ScanOptions, last katakv.Slot) (keyspace.KeyPage, *katakv.Error) {
	if o.NameCursor != 0 {
		return d.scanNames(o, last)
	}
	page, err := d.forwardPage(o.ScanRange(last, true))
	if err != nil || page.Next != o.Cursor {
		return page, err
	}
	// The cursor has not moved, because the keys that must be read together exceed the limit of a brief request.
	if atSlotStart := uint32(o.Cursor) == 0; atSlotStart && d.Number == 0 {
		return d.scanNames(o, last)
	}
	return d.forwardPage(o.ScanRange(last, false))
}

// scanNames reads a page of a large slot, in the order of names.
func (d Database) scanNames(o *keyspace.ScanOptions, last katakv.Slot) (keyspace.KeyPage, *katakv.Error) {
	reply := &d.Forward(o.ScanNames(last, d.Port.cursorKeys.get(o.NameCursor)))[0].Reply
	if reply.Kind == command.ReplyError {
		return keyspace.KeyPage{}, reply.Err
	}
	page, next, err := keyspace.DecodeNamesPage(reply)
	if err != nil {
		return page, katakv.Errorf(katakv.CodeInternal, "%v", err)
	}
	if len(next) > 0 {
		d.Port.cursorKeys.put(page.Next, next)
	}
	return page, nil
}

// randomKey answers RANDOMKEY. The reply is null if there are no keys.
func (d Database) randomKey(r *control.Request) {
	random := rand.New(rand.NewPCG(d.Port.randomKeys.Add(1), uint64(d.Port.Now().UnixNano())))
	key, found := d.sampleKey(random)
	var err *katakv.Error
	if !found {
		key, found, err = d.scanRandomKey(random)
	}
	// Any key that was found is a valid reply. But a key that moves between slots may have evaded the scan.
	if !found && err == nil && d.Number == 0 {
		err = d.scanAtOneMoment(slot.All, func(d Database) (err *katakv.Error) {
			key, found, err = d.scanRandomKey(random)
			return err
		})
	}
	switch {
	case r.Failed(err):
	case found:
		r.W.Bulk(key)
	default:
		r.W.Null()
	}
}

// sampleKey has some shards draw a key each by their cached key counts, and chooses among those by the shards' numbers
// of keys. found is false if the chosen shard could draw none.
func (d Database) sampleKey(random *rand.Rand) (key []byte, found bool) {
	if d.Number != 0 { // other databases are ordered by hash, so a scan is random enough
		return nil, false
	}
	ranges := d.shardRanges(slot.All, true)
	random.Shuffle(len(ranges), func(i, j int) { ranges[i], ranges[j] = ranges[j], ranges[i] })
	operations := make([]command.Operation, min(len(ranges), maxScanShards))
	if len(operations) == 0 {
		return nil, false
	}
	for i := range operations {
		operations[i] = keyspace.SampleRange(ranges[i])
	}
	keys := int64(0)
	for _, call := range d.Forward(operations...) {
		sample := keyspace.DecodeSample(&call.Reply)
		if sample.Outdated {
			d.Port.CountKeysSoon()
		}
		keys += sample.Keys
		if sample.Keys > 0 && random.Int64N(keys) < sample.Keys {
			key, found = sample.Key, sample.Found
		}
	}
	return key, found
}

// scanRandomKey scans from a random cursor, and returns a random key of the first page that is not empty.
func (d Database) scanRandomKey(random *rand.Rand) (key []byte, found bool, err *katakv.Error) {
	slots := d.slotsOf(nil)
	from := keyspace.ScanCursor(int(slots.First)+random.IntN(slots.Len()), random.Uint32())
	// If no key follows the random position, the scan wraps around to the first slot.
	for _, cursor := range []uint64{from, keyspace.ScanCursor(int(slots.First), 0)} {
		for cursor != keyspace.ScanEnd {
			o := keyspace.ScanOptions{Count: 1}
			o.SetCursor(cursor)
			page, _, err := d.scanPage(o)
			if err == nil && keyspace.IsNameCursor(page.Next) {
				o.Count = randomNames
				page, _, err = d.scanPage(o)
			}
			if err != nil {
				return nil, false, err
			}
			chosen := random.Int64N(max(page.Count, 1))
			for key := range page.Keys.All() {
				if chosen == 0 {
					return key, true, nil
				}
				chosen--
			}
			cursor = page.Next
		}
	}
	return nil, false, nil
}
