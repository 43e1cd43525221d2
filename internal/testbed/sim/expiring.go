package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/lab/workload"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// expiring writes keys with an expiry, each once, and reads them through random nodes until they are gone and for a
// while after. A key that was seen expired must never come back, whatever the clocks show and whoever leads. If all
// clocks are right, keys must expire in time. If at most one is wrong, by up to an hour, keys that last for minutes
// must not expire within the run.
type expiring struct {
	cluster *Cluster
	rng     *rand.Rand
	keys    int
	exact   bool
	outage  bool // all keys may expire in a long outage
	stopped bool
}

const (
	// firstExpiring is the first client number of these clients. Others use other ranges.
	firstExpiring = 1 << 21
	// maxKeyLife is the longest expiry of ordinary keys.
	maxKeyLife = 12 * time.Second
	// longKeyLife is the expiry of keys that must not expire within the run: one key in longKeyOneIn.
	longKeyLife, longKeyOneIn = 10 * time.Minute, 4
	// readPause is the longest pause between two reads of a key.
	readPause = 6 * time.Second
	// goneReads is how often an expired key is read.
	goneReads = 6
)

// expiringKey is a key with an expiry.
type expiringKey struct {
	workload.ExpiringKey
	number    int
	db        uint8
	readsLeft int // reads that remain once it has expired, or if it must not expire
}

// newExpiring draws whether the run has a client that checks when keys expire. With faults of clocks it is there more
// often, but can expect less.
func newExpiring(c *Cluster, faults []Fault) *expiring {
	x := &expiring{cluster: c, rng: newRand(c.opts.Seed, "expiring"), exact: true}
	share := 0.4
	if hasInexactClocks(faults) {
		x.exact, share = false, 0.8
	}
	x.outage = slices.ContainsFunc(faults, func(f Fault) bool { return f.Name == staleBoot })
	if c.runsLoad("expiring", x.rng, share) {
		x.next()
	}
	return x
}

func (x *expiring) next() {
	c := x.cluster
	c.after(between(x.rng, 50*time.Millisecond, time.Second), kindClient, firstExpiring, func() {
		if x.stopped {
			return
		}
		x.write()
		x.next()
	})
}

// write writes a new key.
func (x *expiring) write() {
	c := x.cluster
	n := c.anyNode(x.rng)
	if n == nil {
		return
	}
	x.keys++
	m := &expiringKey{number: firstExpiring + x.keys, db: pick(x.rng, uint8(0), 0, 3), readsLeft: goneReads}
	m.ExpiringKey = workload.ExpiringKey{
		Key: fmt.Sprintf("expiring:%d", x.keys), Call: c.queue.now, WrongClocks: !x.exact,
		TTL: between(x.rng, 50*time.Millisecond, maxKeyLife).Round(time.Millisecond),
	}
	// A single replica has no other clock to correct its own.
	if !x.outage && c.atMostOneWrongClock() && c.opts.Replicas >= 3 && x.rng.IntN(longKeyOneIn) == 0 {
		m.TTL = longKeyLife
	}
	set := m.Set()
	op := commandOn(set[0], set[1:]...)
	batch, submit := &router.Batch{}, n.submit
	if x.keys%2 == 0 { // the executor chooses the time
		op = commandOn("eval", "return redis.call('set', KEYS[1], 'v', 'nx', 'px', ARGV[1]) and 1", "1", m.Key, set[4])
		batch.Atomic, submit = &router.Atomic{}, n.submitInStages
	}
	op.DB = m.db
	batch.Calls = []router.Call{{Operation: op}}
	submit(m.number, batch, func(calls []router.Call) {
		if c.trace.hasLog() {
			c.logf("%s of database %d is to last for %v: %v by %+v",
				m.Key, m.db, m.TTL, calls[0].Reply.Err, calls[0].Served)
		}
		if calls[0].Reply.Kind != command.ReplyError { // otherwise the time of the write is unknown
			m.Return = c.queue.now
			x.readLater(m)
		}
	})
}

func (x *expiring) readLater(m *expiringKey) {
	x.cluster.after(between(x.rng, 0, min(m.TTL/2+200*time.Millisecond, readPause)), kindClient, uint64(m.number),
		func() { x.read(m) })
}

// read reads a key and checks the reply: the key is there until it expires, and never again after that.
func (x *expiring) read(m *expiringKey) {
	c := x.cluster
	n := c.anyNode(x.rng)
	if n == nil {
		x.readLater(m)
		return
	}
	op, called := commandOn("get", m.Key), c.queue.now
	op.DB = m.db
	n.submit(m.number, &router.Batch{Calls: []router.Call{{Operation: op}}}, func(calls []router.Call) {
		now := c.queue.now
		if c.trace.hasLog() {
			c.logf("%s of database %d is read: %q by %+v", m.Key, m.db, calls[0].Reply.Bulk, calls[0].Served)
		}
		if kind := calls[0].Reply.Kind; kind != command.ReplyError {
			exists := kind != command.ReplyNil
			err := m.Observe(exists, called, now)
			if !exists && m.TTL == longKeyLife {
				err = fmt.Errorf("key %q with a TTL of %v is gone after %v, although most clocks are right",
					m.Key, m.TTL, now-m.Call)
			}
			if err != nil {
				c.fail(fmt.Errorf("database %d: %w", m.db, err))
			}
			if !exists || m.TTL == longKeyLife {
				m.readsLeft--
			}
		}
		if m.readsLeft > 0 {
			x.readLater(m)
		}
	})
}
