package statetransfer

import (
	"log/slog"
	"math"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/bytesize"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// trendPeriod is over how long the progress of a replica is averaged, and minTrendPeriod the least for an estimate.
	trendPeriod, minTrendPeriod = 10 * time.Second, 2 * time.Second
	// reportInterval is how often the progress of a replica is logged. One that needs less than minTrendPeriod never
	// is.
	reportInterval = 15 * time.Second
)

// CatchUps estimates how long replicas need to catch up, and logs their progress. It is for one goroutine.
type CatchUps struct {
	log     *slog.Logger
	running map[katakv.ShardID]*catchUp
}

// catchUp is the recent progress of one replica.
type catchUp struct {
	node    katakv.NodeID
	began   time.Duration
	samples []sample // of the last trendPeriod
	// reportAt is when the next line is due, and reported is set after the first.
	reportAt time.Duration
	reported bool
}

// sample is how many bytes were left at a time.
type sample struct {
	at   time.Duration
	left uint64
}

// NewCatchUps returns a tracker without replicas.
func NewCatchUps(log *slog.Logger) *CatchUps { return &CatchUps{log: log} }

// Update takes all present copies, about once a second, and sets their Seconds. isFollower reports whether a node still
// has a reachable replica of a shard that this node leads, so that a copy which has ended has succeeded.
func (u *CatchUps) Update(now time.Duration, copies []wire.Copy, isFollower func(katakv.ShardID, katakv.NodeID) bool) {
	previous := u.running
	u.running = make(map[katakv.ShardID]*catchUp, len(copies))
	for i := range copies {
		row := &copies[i]
		c := previous[row.Shard]
		if c == nil || c.node != row.Node {
			c = &catchUp{node: row.Node, began: now, reportAt: now + minTrendPeriod}
		}
		delete(previous, row.Shard)
		u.running[row.Shard] = c
		row.Seconds = c.estimate(now, row.Left+row.LogBytes)
		if now >= c.reportAt {
			c.reportAt, c.reported = now+reportInterval, true
			u.report(row)
		}
	}
	for shard, c := range previous {
		if !c.reported {
			continue
		}
		log := u.log.With("shard", shard, "node", c.node, "after", (now - c.began).Round(time.Second))
		if isFollower(shard, c.node) {
			log.Info("a replica has caught up")
		} else {
			log.Info("stopped copying to a replica: it is unreachable or removed, or the shard has another leader")
		}
	}
}

// estimate records a sample, and returns the remaining seconds, or zero if that is unknown. The trend includes new
// writes, so there is no estimate while they outpace the copy.
func (c *catchUp) estimate(now time.Duration, left uint64) uint64 {
	c.samples = append(c.samples, sample{now, left})
	for now-c.samples[0].at > trendPeriod {
		c.samples = c.samples[1:]
	}
	// A rise, as when the snapshot begins, would distort the trend.
	highest := c.samples[0]
	for _, s := range c.samples {
		if s.left >= highest.left {
			highest = s
		}
	}
	if now-highest.at < minTrendPeriod {
		return 0
	}
	perSecond := float64(highest.left-left) / (now - highest.at).Seconds()
	return uint64(math.Ceil(float64(left) / perSecond))
}

func (u *CatchUps) report(row *wire.Copy) {
	remaining := "unknown"
	if row.Seconds > 0 {
		remaining = (time.Duration(row.Seconds) * time.Second).String()
	}
	log := u.log.With("shard", row.Shard, "node", row.Node)
	if row.Sent > 0 {
		log = log.With("snapshotSent", bytesize.Approximate(int64(row.Sent)),
			"snapshotLeft", bytesize.Approximate(int64(row.Left)))
	}
	log.Info("copying to a replica", "logLeft", bytesize.Approximate(int64(row.LogBytes)), "remaining", remaining)
}
