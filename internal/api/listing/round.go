package listing

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// A round reads the next records. In stored order it asks one shard. In key order it asks all shards of the range for
// their first records, and merges those.

const (
	// roundShares is how many usual pages the shards of a round return together. It is more than one, because the
	// merged records end where the first shard's do.
	roundShares = 2
	// minShardRecords and minShardBytes are the least that a shard is asked for, however many shards there are.
	minShardRecords, minShardBytes = 16, 8 << 10
	// sortedValuesBelow limits the values that a shard returns when it sorts, since most of those are dropped again.
	// Larger ones are fetched once their keys are known to be in the page.
	sortedValuesBelow = 1<<10 + 1
	// shardsAtOnce is how many shards are asked at a time: each keeps a snapshot of its engine open.
	shardsAtOnce = 64
)

var errStuck = katakv.Errorf(katakv.CodeInternal, "a shard has returned a page that does not advance the listing")

// answer is a shard's page, with its decoded records.
type answer struct {
	internode.Page
	records []keyrange.Record
}

// readRound sets the pending records, and the position after them.
func (l *Listing) readRound() *katakv.Error {
	memory := l.cfg.Rounds.Reserve()
	defer memory.Release()
	err := l.awaitRound(&memory)
	if err != nil {
		return err
	}
	if l.query.Order == keyrange.Stored {
		err = l.readStored()
	} else {
		err = l.readSorted()
	}
	if err != nil {
		return err
	}
	return l.reserve(l.pendingBytes)
}

func (l *Listing) hasRanges() bool { return l.cfg.Topology.Map.FeatureLevel >= feature.KeyRanges }

// newScan returns the scan for a usual page of all slots.
func (l *Listing) newScan() internode.Scan {
	scan := internode.Scan{
		Slots: l.slots, Bounds: l.ahead.bounds, Order: l.query.Order, Count: internode.PageRecords,
		Bytes: internode.PageBytes, ValuesBelow: internode.PageBytes + 1,
	}
	if scan.Sorts(l.cfg.Database) {
		scan.ValuesBelow = sortedValuesBelow
	}
	if l.query.KeysOnly {
		scan.ValuesBelow = 0
	}
	return scan
}

// atMostWanted lowers a number of records to what the response lacks, unless records may be hidden.
func (l *Listing) atMostWanted(count int) int {
	if l.filters || l.match != nil {
		return count
	}
	return int(min(uint64(count), l.left))
}

func (l *Listing) readStored() *katakv.Error {
	scan := l.newScan()
	scan.Slots.First, scan.Start, scan.Count = katakv.Slot(l.ahead.slot), l.ahead.start, l.atMostWanted(scan.Count)
	answers, err := l.ask([]internode.Scan{scan})
	if err != nil {
		return err
	}
	a := &answers[0]
	advances := a.Next > l.ahead.slot || a.Next == l.ahead.slot && !bytes.Equal(a.Start, l.ahead.start)
	if !advances {
		return errStuck
	}
	l.pending, l.pendingBytes = a.records, a.bytes()
	l.ahead.slot, l.ahead.start, l.ahead.ended = a.Next, a.Start, a.Next > int(l.slots.Last)
	return nil
}

func (l *Listing) readSorted() *katakv.Error {
	answers, err := l.askAllShards()
	if err != nil {
		return err
	}
	order := l.query.Order
	// A shard with more records may have any key after its last one. So the order is known up to the first such key.
	var frontier []byte
	for i := range answers {
		a := &answers[i]
		l.pendingBytes += a.bytes()
		if !a.More {
			continue
		}
		if len(a.records) == 0 || !l.ahead.bounds.Contains(a.records[len(a.records)-1].Key) {
			return errStuck
		}
		last := a.records[len(a.records)-1].Key
		if frontier == nil || order.Compare(last, frontier) < 0 {
			frontier = last
		}
	}
	l.pending = merge(answers, order, frontier)
	if frontier == nil {
		l.ahead.ended = true
	} else {
		l.ahead = l.positionAfter(frontier)
	}
	return nil
}

// merge returns the records of all answers in order, up to the key frontier unless that is nil.
func merge(answers []answer, order keyrange.Order, frontier []byte) (merged []keyrange.Record) {
	if len(answers) == 1 {
		return answers[0].records
	}
	for i := range answers {
		for _, r := range answers[i].records {
			if frontier == nil || order.Compare(r.Key, frontier) <= 0 {
				merged = append(merged, r)
			}
		}
	}
	slices.SortFunc(merged, func(a, b keyrange.Record) int { return order.Compare(a.Key, b.Key) })
	return merged
}

// askAllShards returns the first records of each shard that has slots of the range.
func (l *Listing) askAllShards() (all []answer, _ *katakv.Error) {
	scans := l.shardScans()
	for len(scans) > 0 {
		now := scans[:min(len(scans), shardsAtOnce)]
		scans = scans[len(now):]
		answers, err := l.ask(now)
		if err != nil {
			return nil, err
		}
		for i, rest := range now {
			next := answers[i].Next
			if next <= int(rest.Slots.First) {
				return nil, errStuck
			}
			// The shard may have been split meanwhile, and have answered for fewer slots. The rest is requested again.
			if next <= int(rest.Slots.Last) {
				rest.Slots.First = katakv.Slot(next)
				scans = append(scans, rest)
			}
		}
		all = append(all, answers...)
	}
	return all, nil
}

// shardScans returns a scan for each shard. The shards divide the size of a round among them.
func (l *Listing) shardScans() (scans []internode.Scan) {
	scan, topology := l.newScan(), l.snapshot.Topology(l.cfg.Topology)
	var ranges []slot.Range
	for first := int(l.slots.First); first <= int(l.slots.Last); {
		shard, _ := topology.ShardAt(katakv.Slot(first))
		last := min(shard.Slots.Last, l.slots.Last)
		ranges = append(ranges, slot.Range{First: katakv.Slot(first), Last: last})
		first = int(last) + 1
	}
	shares := min(len(ranges), roundShares)
	// The first round of a response is small, so that the client gets its first records soon.
	isLong := (l.returned || l.filters) && l.atMostWanted(scan.Count+1) > scan.Count
	if isLong && scan.Sorts(l.cfg.Database) && l.reserveLargeRound() {
		shares = largeScale * roundShares
	}
	scan.Count = l.atMostWanted(max(shares*scan.Count/len(ranges), minShardRecords))
	scan.Bytes = max(shares*scan.Bytes/len(ranges), minShardBytes)
	for _, scan.Slots = range ranges {
		scans = append(scans, scan)
	}
	return scans
}

// ask executes scans in parallel, on the snapshot if there is one.
func (l *Listing) ask(scans []internode.Scan) ([]answer, *katakv.Error) {
	calls, decode := make([]router.Call, len(scans)), internode.DecodePage
	for i := range scans {
		op := scans[i].Operation(l.cfg.Database)
		if !l.hasRanges() {
			op = internode.PreviousScan(l.cfg.Database, scans[i].Slots.First, l.query.Prefix, scans[i].Start)
			decode = internode.DecodePreviousPage
		}
		calls[i].Operation = l.snapshot.Reading(op)
	}
	l.requests += len(calls)
	l.cfg.Run(calls)
	answers := make([]answer, len(calls))
	for i := range calls {
		if calls[i].Reply.Err != nil {
			return nil, calls[i].Reply.Err
		}
		a := &answers[i]
		var err error
		a.Page, err = decode(&calls[i].Reply)
		if err == nil {
			a.records, err = a.Records()
		}
		if err != nil {
			return nil, katakv.Errorf(katakv.CodeInternal, "page of slot %d: %v", scans[i].Slots.First, err)
		}
	}
	return answers, nil
}

// bytes returns the memory of an answer.
func (a *answer) bytes() int { return len(a.Packed) + len(a.Large) + len(a.records)*recordBytes }
