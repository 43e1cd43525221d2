package usage

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// Interval is the time between two measurements of a node's replicas.
	Interval = 5 * time.Second

	// Window is the time over which operations are counted. It is short enough to follow changes during a day, and long
	// enough that a short burst does not look like lasting load.
	Window = steps * Interval

	steps = 6
)

// Replica is the state of one of the node's replicas at the time of a measurement.
type Replica struct {
	Shard katakv.ShardID
	Bytes int64
	Count
	// HalfBytes and HalfLoad are as in [placement.Usage].
	HalfBytes, HalfLoad katakv.Slot
}

// Count is how many operations a replica has answered since its node started.
type Count struct{ Reads, Writes uint64 }

// Meter keeps the recent counts of a node's replicas. The zero value is ready to use.
type Meter struct {
	// past are the counts of the last measurements, the oldest first.
	past []map[katakv.ShardID]Count
}

// Step converts the cumulative operation counts of a node's replicas into the rows to gossip, in the same order. Each
// row has the operations since the oldest kept measurement, at most a [Window] ago. Call it once every [Interval]. The
// first call only records a baseline, and returns nothing.
func (m *Meter) Step(replicas []Replica) []wire.Usage {
	now := make(map[katakv.ShardID]Count, len(replicas))
	for i := range replicas {
		now[replicas[i].Shard] = replicas[i].Count
	}
	if len(m.past) == 0 {
		m.past = append(m.past, now)
		return nil
	}
	rows := make([]wire.Usage, len(replicas))
	for i := range replicas {
		r, before := &replicas[i], m.past[0][replicas[i].Shard]
		rows[i] = wire.Usage{
			Shard: r.Shard, Bytes: uint64(r.Bytes), Reads: r.Reads - before.Reads, Writes: r.Writes - before.Writes,
			HalfBytes: r.HalfBytes, HalfLoad: r.HalfLoad,
		}
	}
	m.past = append(m.past, now)
	m.past = m.past[max(0, len(m.past)-steps):]
	return rows
}

// Resize returns rows for the replicas with their present sizes, and with the load that they have in earlier rows. It
// serves between two steps of a [Meter], when replicas have been moved or split.
func Resize(earlier []wire.Usage, replicas []Replica) []wire.Usage {
	byShard := make(map[katakv.ShardID]wire.Usage, len(earlier))
	for _, row := range earlier {
		byShard[row.Shard] = row
	}
	rows := make([]wire.Usage, len(replicas))
	for i := range replicas {
		r := &replicas[i]
		rows[i] = byShard[r.Shard]
		rows[i].Shard, rows[i].Bytes, rows[i].HalfBytes = r.Shard, uint64(r.Bytes), r.HalfBytes
	}
	return rows
}
