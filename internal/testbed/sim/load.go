package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/store/command"
)

// load is a group of clients, each of which does one thing after another until all are stopped.
type load struct {
	cluster    *Cluster
	crossShard bool          // requests may have keys of several shards
	think      time.Duration // the longest pause of a client; zero: defaultThink
	busy       int           // clients that are working
	stopped    bool
}

const defaultThink = 400 * time.Millisecond

// LoadNames returns the valid elements of [Options.Loads].
func LoadNames() []string {
	return []string{
		"bursts", "caching", "collections", "documents", "evicting", "expiring", "jobs", "leaderboard", "ledger",
		"rollbacks", "sessions", "spread-ledger", "streams", "watching", "workers",
	}
}

// runsLoad reports whether the named load is part of this run. By default it is in the given share of all runs.
func (c *Cluster) runsLoad(name string, rng *rand.Rand, share float64) bool {
	if drawn := chance(rng, share); c.opts.Loads == nil {
		return drawn
	}
	return slices.Contains(c.opts.Loads, name)
}

// idle reports whether no client is working.
func (l *load) idle() bool { return l.busy == 0 }

// stop lets the clients finish what they are doing, and begin nothing new.
func (l *load) stop() { l.stopped = true }

// loadClient is one client of a load.
type loadClient struct {
	*load
	number         int // differs from that of all other clients
	db             uint8
	rng            *rand.Rand
	usesRequestIDs bool // it gives its writes request ids
	ids            *requestIDs
	next           func() // ends an action
}

func newLoadClient(l *load, number int, db uint8) loadClient {
	rng := newRand(l.cluster.opts.Seed, fmt.Sprintf("client %d", number))
	return loadClient{
		load: l, number: number, db: db, rng: rng,
		usesRequestIDs: chance(rng, 0.5), ids: newRequestIDs(l.cluster, number),
	}
}

// repeat makes the client act again and again. Each action must end with a call of next.
func (c *loadClient) repeat(action func()) {
	later := func() {
		c.cluster.after(between(c.rng, 0, cmp.Or(c.think, defaultThink)), kindClient, uint64(c.number), func() {
			if !c.stopped {
				c.busy++
				action()
			}
		})
	}
	c.next = func() {
		c.busy--
		later()
	}
	later()
}

// send sends a command and passes its result to ended. patience is how long the client waits for each answer.
func (c *loadClient) send(patience time.Duration, op command.Operation, ended func(requestResult)) {
	op.DB = c.db
	c.start(&request{op: op, patience: patience, done: ended}, op.Writes())
}

// start sends a request that has its command.
func (c *loadClient) start(e *request, writes bool) {
	e.cluster, e.rng, e.number, e.crossShard = c.cluster, c.rng, c.number, c.crossShard
	if c.usesRequestIDs && writes {
		e.id, e.ids = c.ids.next(), c.ids
	}
	e.run()
}
