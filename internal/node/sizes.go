package node

import (
	"sync/atomic"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/raft/replica"
)

// limited has what the leaders on this node report of databases with a limit.
type limited struct {
	sizes     places[atomic.Pointer[replica.DatabaseSizes]]
	evicted   atomic.Uint64
	histories evictionHistories
}

// DatabaseSize is how much a database with a limit holds, in the shards that a node leads.
type DatabaseSize struct{ Bytes, Keys int64 }

// note stores reports.
func (l *limited) note(reports []replica.DatabaseSizes) {
	for i := range reports {
		l.evicted.Add(reports[i].Evicted)
		l.sizes.of(reports[i].Shard).Store(&reports[i])
	}
}

// databases returns the sizes of the databases with a limit, by internal number. Others are zero.
func (l *limited) databases() (sums [slot.Single + 1]DatabaseSize) {
	for _, of := range l.sizes.known() {
		report := of.Load()
		if report == nil {
			continue
		}
		for _, d := range report.Databases {
			sums[d.Database].Bytes += d.Bytes
			sums[d.Database].Keys += d.Keys
		}
	}
	return sums
}
