package node

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/lrustats"
)

// accessReportPause is the shortest time between two reports to a leader. It is below the resolution of the statistics.
const accessReportPause = 10 * time.Millisecond

// accessReports passes the accesses to keys that no leader sees, those of follower reads and cross-shard commands, to
// the leaders' statistics for eviction. They are a hint, so lost reports are not repeated.
type accessReports struct {
	host  host
	stats *accessStats
	wake  chan struct{}

	mu struct {
		sync.Mutex
		waiting []keyAccess // at most wire.MaxAccesses
	}
}

type keyAccess struct {
	hash uint32
	slot katakv.Slot
}

// Report implements [kv.AccessReporter]. It ignores databases without a size limit.
func (a *accessReports) Report(database uint8, key []byte) {
	m := a.host.Topology().Map
	if m == nil || database >= placement.AllDatabases || m.Settings.Limits.Of(database).MaxBytes == 0 {
		return
	}
	access := keyAccess{hash: lrustats.Hash(database, key), slot: slot.In(database, key)}
	a.mu.Lock()
	before := len(a.mu.waiting)
	if before < wire.MaxAccesses {
		a.mu.waiting = append(a.mu.waiting, access)
	}
	a.mu.Unlock()
	if before == 0 {
		notify(a.wake)
	}
}

// run delivers the reported accesses until stop is closed.
func (a *accessReports) run(stop <-chan struct{}) {
	var taken []keyAccess
	for {
		select {
		case <-stop:
			return
		case <-a.wake:
		}
		a.mu.Lock()
		taken, a.mu.waiting = a.mu.waiting, taken[:0]
		a.mu.Unlock()
		a.deliver(taken)
		clock.SleepUnless(stop, accessReportPause)
	}
}

// deliver passes one report to the leader of each shard that has one of the keys.
func (a *accessReports) deliver(accesses []keyAccess) {
	t, hashes := a.host.Topology(), map[*placement.Shard][]uint32{}
	for _, access := range accesses {
		shard, _ := t.ShardAt(access.slot)
		hashes[shard] = append(hashes[shard], access.hash)
	}
	for shard := range hashes {
		report := &wire.AccessReport{Shard: shard.ID, Hashes: hashes[shard]}
		if _, leader := t.ShardAt(shard.Slots.First); leader == t.Self {
			a.record(report)
		} else if leader != 0 {
			a.host.Send(leader, report)
		}
	}
}

// record adds a report to the statistics of its shard, if this node has them.
func (a *accessReports) record(report *wire.AccessReport) {
	stats := a.stats.get(report.Shard)
	if stats == nil {
		return
	}
	now, _ := a.host.reactor.ClusterTime()
	random := rand.NewPCG(newSeed(), 0)
	for _, hash := range report.Hashes {
		stats.table.Use(hash, now, random.Uint64())
	}
}
