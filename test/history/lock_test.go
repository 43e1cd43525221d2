package history

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/client/lock"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

const (
	lockKey = "{lock}"
	// lockTTL is shorter than a failover, so that outages take the lock from live holders.
	lockTTL = 500 * time.Millisecond
)

// conduct is what a holder does with the lock.
type conduct int

const (
	// brief holders write a few times.
	brief conduct = iota
	// renewing holders write before and after a renewal.
	renewing
	// stalled holders stop renewing, as in a paused process, and keep writing as if they held the lock.
	stalled
	// partitioned holders do the same because their renewals do not reach the cluster.
	partitioned
)

// contest is the state that the contenders for one lock share.
type contest struct {
	t       *testing.T
	ledgers []string
	link    *harness.Link
	// writer sends the guarded transactions, so that they arrive even if their holder's renewals do not.
	writer *client.Client

	clock        atomic.Int64
	highestToken atomic.Uint64
	// productive counts the tenures with a committed write.
	productive atomic.Int64
	// isLastRound lets each contender retire after its next tenure.
	isLastRound atomic.Bool
	// shown counts by conduct the tenures that reached their purpose: a commit, or a reply to a former holder.
	shown [partitioned + 1]atomic.Int64
}

// contender acquires the lock again and again.
type contender struct {
	*contest
	name      string
	addresses []string
	conducts  []conduct
	rng       *rand.Rand

	tenures    []*tenure
	hasRetired atomic.Bool
}

// TestLockTokensStayInOrder runs contenders for one lock while its leader fails and its shard is split.
func TestLockTokensStayInOrder(t *testing.T) {
	withEachSeed(t, func(t *testing.T, c *localcluster.Cluster, seed uint64) {
		s := &contest{t: t, link: harness.NewLink(t, c, 0), writer: openClient(t, clusterPorts(c)...)}
		s.ledgers = append(keysOfAllShards(t, c, "ledger"), lockKey+"ledger")
		linked := strings.Split(strings.TrimPrefix(s.link.URL, "katakv://"), ",")
		contenders := []*contender{
			{name: "cluster", addresses: clusterPorts(c), conducts: []conduct{brief, renewing, brief, stalled}},
			{name: "eager", addresses: clusterPorts(c), conducts: []conduct{brief, brief, brief, renewing}},
			{name: "plain", addresses: plainPorts(c), conducts: []conduct{stalled, brief, renewing, brief}},
			{name: "remote", addresses: linked, conducts: []conduct{partitioned, brief}},
		}
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		stop := func() {
			cancel()
			running.Wait()
		}
		defer stop()
		for i, k := range contenders {
			k.contest, k.rng = s, rand.New(rand.NewPCG(seed, uint64(i+1)))
			running.Go(func() { k.run(ctx) })
		}

		s.awaitTenures(4)
		outages := shuffledOutages(rand.New(rand.NewPCG(seed, 0)))
		for i, o := range outages {
			o.inflict(t, c, leaderOfKey(t, c, lockKey), func() { s.awaitTenures(4) })
			if uint64(i) == seed%uint64(len(outages)) {
				splitAtKey(t, c, lockKey, func() { s.awaitTenures(1) })
			}
		}
		s.awaitEachConduct()
		s.isLastRound.Store(true)
		harness.Eventually(t, func() error {
			for _, k := range contenders {
				if !k.hasRetired.Load() && !t.Failed() {
					return fmt.Errorf("%s does not get the lock after the faults", k.name)
				}
			}
			return nil
		})
		stop()
		s.verify(contenders)
	})
}

// awaitTenures waits for more tenures with a committed write.
func (s *contest) awaitTenures(more int64) {
	s.t.Helper()
	before := s.productive.Load()
	harness.Eventually(s.t, func() error {
		got := s.productive.Load() - before
		if got < more && !s.t.Failed() {
			return fmt.Errorf("only %d of %d tenures", got, more)
		}
		return nil
	})
}

func (s *contest) awaitEachConduct() {
	harness.Eventually(s.t, func() error {
		for kind := range s.shown {
			isMissing := s.shown[kind].Load() == 0
			if isMissing && !s.t.Failed() {
				return fmt.Errorf("no tenure of conduct %d has ended as intended", kind)
			}
		}
		return nil
	})
}

func (s *contest) verify(contenders []*contender) {
	var tenures []*tenure
	for _, k := range contenders {
		tenures = append(tenures, k.tenures...)
	}
	// One transaction reads all ledgers, because a write with an unknown outcome may still commit.
	var b client.Batch
	results := map[string]*client.Result[client.Value]{}
	for _, ledger := range s.ledgers {
		results[ledger] = b.Do("LRANGE", ledger, 0, -1)
	}
	_, err := s.writer.Transact(s.t.Context(), &b)
	must(s.t, err)
	ledgers, entries := map[string][]string{}, 0
	for ledger, result := range results {
		list, err := result.Value()
		must(s.t, err)
		for _, id := range list.Elems {
			ledgers[ledger] = append(ledgers[ledger], id.Text())
		}
		entries += len(list.Elems)
	}
	s.t.Logf("%d tenures, %d ledger entries, %d stalled and %d partitioned holders",
		len(tenures), entries, s.shown[stalled].Load(), s.shown[partitioned].Load())
	must(s.t, verifyLock(tenures, ledgers))
}

func (s *contest) now() instant { return instant(s.clock.Add(1)) }

func (s *contest) noteToken(token katakv.Revision) {
	for seen := s.highestToken.Load(); seen < uint64(token); seen = s.highestToken.Load() {
		s.highestToken.CompareAndSwap(seen, uint64(token))
	}
}

var errRetired = errors.New("the last tenure is over")

// run contends until the last round is over, or ctx ends.
func (k *contender) run(ctx context.Context) {
	for ctx.Err() == nil {
		err := k.runClient(ctx)
		if errors.Is(err, errRetired) {
			k.hasRetired.Store(true)
			return
		}
		if err != nil && ctx.Err() == nil {
			k.t.Errorf("%s: %v", k.name, err)
			return
		}
	}
}

// runClient contends with one client, until a stall has closed that.
func (k *contender) runClient(ctx context.Context) error {
	c, err := client.Open(ctx, client.Config{Addresses: k.addresses})
	if err != nil {
		return err
	}
	defer c.Close()
	for kind := brief; kind != stalled && err == nil; {
		kind = k.conducts[len(k.tenures)%len(k.conducts)]
		err = k.holdOnce(ctx, c, kind)
	}
	return err
}

// holding is a tenure in progress.
type holding struct {
	*contender
	*tenure
	lock   *lock.Lock
	holder string
}

func (k *contender) holdOnce(ctx context.Context, c *client.Client, kind conduct) error {
	holder, asked := fmt.Sprint(k.name, len(k.tenures)), k.now()
	l, err := lock.Acquire(ctx, c, lockKey, lock.Options{TTL: lockTTL, Name: holder})
	if err != nil {
		return err
	}
	h := holding{k, &tenure{token: l.Token(), asked: asked, acquired: k.now()}, l, holder}
	k.tenures = append(k.tenures, h.tenure)
	k.noteToken(h.token)
	isLast := k.isLastRound.Load()
	if isLast {
		kind = brief
	}
	isShown, err := h.act(ctx, c, kind)
	if isShown {
		k.shown[kind].Add(1)
	}
	if slices.ContainsFunc(h.writes, func(w guardedWrite) bool { return w.committed }) {
		k.productive.Add(1)
	}
	_ = l.Release(ctx) // a fault may have taken the lock, or may leave it to expire
	if err != nil {
		return err
	}
	if isLast && isShown {
		return errRetired
	}
	// Locks are not fair: without a pause, the contenders that are closest to the leader would always win.
	time.Sleep(time.Duration(k.rng.Int64N(int64(lockTTL)))) // real time: paced load
	return nil
}

// act writes as a conduct says, and reports whether the last write has ended as that intends.
func (h holding) act(ctx context.Context, c *client.Client, kind conduct) (isShown bool, _ error) {
	_, err := h.write(ctx)
	if err != nil {
		return false, err
	}
	// Writes go on until this holds, and then once more.
	isDone := func() bool { return h.highestToken.Load() > uint64(h.token) }
	switch kind {
	case brief:
		isDone = func() bool { return true }
	case renewing:
		isDone = func() bool {
			record, err := h.writer.GetRecord(ctx, lockKey)
			return err == nil && record.Revision != h.token
		}
	case stalled:
		c.Close()
	case partitioned:
		h.link.Broken.Store(true)
		defer h.link.Broken.Store(false)
	}
	for err == nil && !isDone() {
		time.Sleep(5 * time.Millisecond) // real time: paced load
		_, err = h.write(ctx)
	}
	if err != nil {
		return false, err
	}
	last, err := h.write(ctx)
	if kind == brief || kind == renewing {
		return last.committed, err
	}
	select {
	case <-h.lock.Context().Done():
	case <-ctx.Done():
	}
	return last.rejected || last.committed, err
}

// write runs a guarded transaction on one or two ledgers. It returns an error if ctx has ended, or if the guard has
// rejected the present holder.
func (h holding) write(ctx context.Context) (guardedWrite, error) {
	w := guardedWrite{id: fmt.Sprint(h.holder, "/", len(h.writes)), began: h.now()}
	var b client.Batch
	h.lock.Guard(&b)
	for _, i := range h.rng.Perm(len(h.ledgers))[:1+h.rng.IntN(2)] {
		w.ledgers = append(w.ledgers, h.ledgers[i])
		b.RPush(h.ledgers[i], []byte(w.id))
	}
	slices.Sort(w.ledgers)
	committed, err := h.writer.Transact(ctx, &b)
	w.committed, w.rejected = committed, errors.Is(err, client.ErrNotApplied)
	h.writes = append(h.writes, w)
	if !errors.Is(err, client.ErrConditionFailed) {
		return w, errors.Join(err, ctx.Err())
	}
	current, err := lock.CurrentHolder(ctx, h.writer, lockKey)
	if current.Name == h.holder {
		err = fmt.Errorf("the guard has rejected %s, although its holder has the lock", w.id)
	}
	return w, err
}
