package sim

import (
	"math/rand/v2"

	"github.com/katakv/katakv/internal/lab/workload"
)

// leaderboard runs a [workload.Leaderboard].
type leaderboard struct {
	load
	db    uint8
	board *workload.Leaderboard // nil if the plan has none
}

const (
	// firstScorer is the first client number of these clients. Others use other ranges.
	firstScorer      = 1 << 24
	leaderboardShare = 0.4
	scorers          = 4
)

// newLeaderboard starts the clients in a share of the plans.
func newLeaderboard(c *Cluster) *leaderboard {
	rng := newRand(c.opts.Seed, "leaderboard")
	l := &leaderboard{load: load{cluster: c}, db: pick(rng, uint8(0), 0, 3)}
	players := pick(rng, 10, 400) // 400 are more than fit into one record, or are counted in one node of the index
	if !c.runsLoad("leaderboard", rng, leaderboardShare) {
		return l
	}
	l.board = &workload.Leaderboard{Key: "leaderboard", Players: players}
	for i := range scorers {
		cl := newLoadClient(&l.load, firstScorer+i, l.db)
		player := cl.workloadClient()
		player.Driver = scorer{driver{&cl}, driver{l.reader(cl.rng)}}
		cl.repeat(func() { l.board.Play(player, cl.next) })
	}
	return l
}

// reader returns a client on the connection that all reads share.
func (l *leaderboard) reader(rng *rand.Rand) *loadClient {
	return &loadClient{load: &l.load, number: firstScorer, db: l.db, rng: rng}
}

// scorer is a driver that sends its reads over another connection than its writes.
type scorer struct {
	driver
	reader driver
}

// Send implements [workload.Driver].
func (s scorer) Send(r workload.Request, done func(workload.Result)) {
	if r.Retryable {
		s.driver.Send(r, done)
	} else {
		s.reader.Send(r, done)
	}
}

// check reads the final scores and checks the history.
func (l *leaderboard) check() error {
	if l.board == nil {
		return nil
	}
	reads := l.reader(newRand(l.cluster.opts.Seed, "last scores")).finalReads(l.board)
	if err := l.cluster.awaitReads("the leaderboard", firstScorer, reads...); err != nil {
		return err
	}
	return l.board.Check()
}
