package history

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

const (
	otherDatabase = 3
	// Each of these prefixes has keysPerPrefix keys, and one that ends with probeSuffix.
	spreadPrefix, taggedPrefix, unwatchedPrefix = "w/", "{t}/", "x/"
	keysPerPrefix, probeSuffix                  = 24, "probe"
	// hotKey is written most often, and has watchers of its own.
	hotKey = spreadPrefix + "1"
)

var (
	prefixes = []string{spreadPrefix, taggedPrefix, unwatchedPrefix}
	scopes   = []scope{
		{prefix: spreadPrefix},
		{prefix: taggedPrefix},
		{prefix: hotKey, isOneKey: true},
		{database: otherDatabase, prefix: spreadPrefix},
	}
)

// TestWatchersConverge changes keys while nodes fail and a shard is split. After each round, all copies must become equal
// to the data without a further write.
func TestWatchersConverge(t *testing.T) {
	withEachSeed(t, func(t *testing.T, c *localcluster.Cluster, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 0))
		m := &mutator{t: t, rng: rng, client: openClient(t, plainPorts(c)...)}
		m.write(60)
		all, roaming, stop := startWatchers(t, c)
		defer stop()
		m.awaitEqual(all)

		for _, flush := range []bool{false, true} {
			whileStalled(roaming[:len(scopes)], func() { m.round(flush) })
			m.awaitEqual(all)
		}
		for i, o := range shuffledOutages(rng) {
			key := []string{hotKey, taggedPrefix}[rng.IntN(2)]
			o.inflict(t, c, leaderOfKey(t, c, key), func() {
				m.round(rng.IntN(2) == 0)
				if i == 0 {
					m.expireInEachScope()
				}
				if o.name == kill.name {
					m.awaitEqual(roaming)
				}
			})
			m.awaitEqual(all)
		}
		for _, key := range []string{hotKey, taggedPrefix} {
			splitAtKey(t, c, key, func() { m.write(10) })
			m.awaitEqual(all)
		}
		m.round(true)
		m.awaitEqual(all)

		stop()
		resumed := 0
		for _, w := range all {
			resumed += w.mu.syncs - 1
		}
		t.Logf("%d writes, %d watchers, %d resumptions", m.count, len(all), resumed)
		if resumed < 2*len(scopes) {
			t.Errorf("%d watches were resumed, want at least those of the killed node", resumed)
		}
	})
}

// startWatchers watches each scope in each way. The roaming watchers can change their node; the others are absent while
// theirs is down.
func startWatchers(t *testing.T, c *localcluster.Cluster) (all, roaming []*watcher, stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	start := func(via string, follow func(*watcher)) {
		for _, s := range scopes {
			w := newWatcher(t, via, s)
			all = append(all, w)
			running.Go(func() { follow(w) })
		}
	}
	startGo := func(via string, addresses ...string) {
		shared := openClient(t, addresses...)
		start(via, func(w *watcher) { w.followGo(ctx, shared) })
	}
	startGo("a slow loop", clusterPorts(c)...)
	startGo("cluster ports", clusterPorts(c)...)
	startGo("plain ports", plainPorts(c)...)
	roaming = all
	for _, n := range c.Nodes {
		startGo(fmt.Sprint("the plain port of node ", n.ID), n.Plain)
		start(fmt.Sprint("the HTTP port of node ", n.ID), func(w *watcher) { w.followHTTP(ctx, n.HTTP) })
	}
	return all, roaming, func() {
		cancel()
		running.Wait()
	}
}

func whileStalled(watchers []*watcher, f func()) {
	for _, w := range watchers {
		w.stall.Lock()
		defer w.stall.Unlock()
	}
	f()
}

// mutator changes the keys, one command at a time.
type mutator struct {
	t      *testing.T
	rng    *rand.Rand
	client *client.Client
	count  int
	// expiring are the keys beyond those of the prefixes.
	expiring []string
	// mayFlushLate is set once a flush has had an unknown outcome.
	mayFlushLate bool
}

func (m *mutator) in(database int) client.Commands { return m.client.With(client.Database(database)) }

// round writes, and checks the first records of new watches.
func (m *mutator) round(flush bool) {
	m.write(60)
	for _, s := range scopes {
		if !s.isOneKey {
			m.probe(s)
		}
	}
	if flush {
		m.flush(0)
		m.flush(otherDatabase)
	}
	m.write(30)
}

func (m *mutator) flush(database int) {
	harness.Eventually(m.t, func() error {
		_, err := m.in(database).Do(m.t.Context(), "FLUSHDB")
		m.mayFlushLate = m.mayFlushLate || errors.Is(err, client.ErrUnknown)
		return err
	})
}

func (m *mutator) expireInEachScope() {
	for _, s := range scopes {
		key := s.prefix
		if !s.isOneKey {
			key += "0"
		}
		must(m.t, m.in(s.database).With(client.ExpireIn(300*time.Millisecond)).Set(m.t.Context(), key, []byte("expiring")))
	}
}

func (m *mutator) drawKey() string {
	if m.rng.IntN(6) == 0 {
		return hotKey
	}
	return fmt.Sprint(prefixes[m.rng.IntN(len(prefixes))], m.rng.IntN(keysPerPrefix))
}

func (m *mutator) write(count int) {
	for range count {
		m.count++
		c := m.in([]int{0, 0, otherDatabase}[m.rng.IntN(3)])
		err := m.writeOnce(m.t.Context(), c, fmt.Sprint("value ", m.count))
		if !errors.Is(err, client.ErrUnknown) { // the copies are compared with the data, so either outcome will do
			must(m.t, err)
		}
	}
}

func (m *mutator) writeOnce(ctx context.Context, c client.Commands, value string) (err error) {
	key, other := m.drawKey(), m.drawKey()
	switch m.rng.IntN(12) {
	case 0, 1:
		_, err = c.Delete(ctx, key)
	case 2, 3:
		// Each has a slot of its own, because a slot's expired keys are deleted only every 15 s.
		key = fmt.Sprint(spreadPrefix, "expiring", m.count)
		m.expiring = append(m.expiring, key)
		_, err = m.in(0).Do(ctx, "SET", key, value, "PX", 1+m.rng.IntN(300))
	case 4:
		_, err = c.DeleteRange(ctx, client.Prefix(fmt.Sprint(prefixes[m.rng.IntN(2)], 1+m.rng.IntN(2))))
	case 5, 6:
		var b client.Batch
		b.Delete(other)
		b.Set(key, []byte(value))
		_, err = c.Transact(ctx, &b)
	case 7: // a node reads large values separately
		err = c.Set(ctx, key, fmt.Appendf(nil, "%-2000s", value))
	default:
		err = c.Set(ctx, key, []byte(value))
	}
	return err
}

// probe checks that the first records of a new watch have the write that was just acknowledged. The node has a copy of
// the scope already, which may be behind.
func (m *mutator) probe(s scope) {
	ctx, cancel := context.WithTimeout(m.t.Context(), harness.Patience)
	defer cancel()
	c, key := m.in(s.database), s.prefix+probeSuffix
	change, err := c.SetIf(ctx, key, []byte("probe"), client.Condition{})
	must(m.t, err)
	var got katakv.Revision
	for event, err := range c.Watch(ctx, client.Prefix(s.prefix)) {
		must(m.t, err)
		if event.Kind == client.EventSynced {
			break
		}
		if event.Key == key {
			got = event.Revision
		}
	}
	mayBeFlushed := got == 0 && m.mayFlushLate
	if got != change.Revision && !mayBeFlushed {
		m.t.Errorf("the first records of %+v have %q at revision %v, want %v", s, key, got, change.Revision)
	}
}

// awaitEqual waits until the copies of some watchers equal the data.
func (m *mutator) awaitEqual(watchers []*watcher) {
	m.t.Helper()
	harness.Eventually(m.t, func() error {
		// Expiry comes first, because it must reach the watchers without the help of a read.
		for _, w := range watchers {
			err := w.checkSettled()
			if err != nil {
				return err
			}
		}
		data := map[int]map[string]version{0: m.read(0), otherDatabase: m.read(otherDatabase)}
		var differences []error
		for _, w := range watchers {
			differences = append(differences, w.checkEqual(data[w.database]))
		}
		return errors.Join(differences...)
	})
}

// read returns the state of all keys that can exist. It lists nothing, since watches depend on listings.
func (m *mutator) read(database int) map[string]version {
	var b client.Batch
	results := map[string]*client.Result[client.Record]{}
	for _, key := range m.expiring {
		results[key] = b.GetRecord(key)
	}
	for _, prefix := range prefixes {
		results[prefix+probeSuffix] = b.GetRecord(prefix + probeSuffix)
		for i := range keysPerPrefix {
			key := fmt.Sprint(prefix, i)
			results[key] = b.GetRecord(key)
		}
	}
	must(m.t, m.in(database).With(client.Strong()).Run(m.t.Context(), &b))
	data := map[string]version{}
	for key, result := range results {
		record, err := result.Value()
		must(m.t, err)
		data[key] = versionOf(record)
	}
	return data
}
