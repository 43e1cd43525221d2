package blocking_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/group"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/blocking"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/router/routertest"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/kvtest"
)

const (
	roundTrip = time.Millisecond
	// proposeTimeout is how long a write waits for a leader.
	proposeTimeout = 1500 * time.Millisecond
)

// cluster is a hub over one store, in virtual time.
type cluster struct {
	t       *testing.T
	hub     *blocking.Hub
	replies chan command.Reply
	// held is the memory that the hub has asked for last. With isFull it gets none.
	held   atomic.Int64
	isFull atomic.Bool

	mu                  sync.Mutex
	store               *kvtest.Store
	topology            *router.Topology
	written             chan struct{} // closed by the next write
	operations, watches int
	sent                map[string]bool // the names of operations
	// elected is closed when the shard has a leader again; nil: it has one.
	elected chan struct{}
	// lost, unless nil, is the only shard that is without a leader until then.
	lost *placement.Shard
	// othersKey is a key whose elements are for a client of another node: its watches do not end.
	othersKey string
	// betweenCalls, unless nil, runs before each call of a batch but the first, unless the batch is atomic.
	betweenCalls func() (wrote bool)
}

func inCluster(t *testing.T, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		m := &placement.Map{FeatureLevel: katakv.MaxFeatureLevel, Shards: []placement.Shard{{}}}
		first := katakv.Slot(0)
		for i, last := range []katakv.Slot{3500, 5000, 9000, 13000, 15400, 15600, slot.All.Last} { // b s c d e a t
			slots := slot.Range{First: first, Last: last}
			m.Shards = append(m.Shards, placement.Shard{ID: katakv.ShardID(i + 1), Slots: &slots})
			first = last + 1
		}
		c := &cluster{
			t: t, store: kvtest.New(t, m.Shards), written: make(chan struct{}), replies: make(chan command.Reply, 1000),
			sent:     make(map[string]bool),
			topology: router.NewTopology(1, m, func(katakv.ShardID) katakv.NodeID { return 1 }),
		}
		goroutines := group.New()
		t.Cleanup(func() {
			goroutines.Stop()
			elapse(time.Second) // attempts in progress
		})
		c.hub = blocking.New(t.Context(), blocking.Config{
			Execute: c.execute, Topology: func() *router.Topology { return c.topology }, Go: goroutines.Start,
			HasLeader: func(s katakv.Slot) bool { return c.electionFor(s) == nil },
			Hold: func(bytes int) bool {
				c.held.Store(int64(bytes))
				return !c.isFull.Load()
			},
		})
		test(t, c)
	})
}

func elapse(d time.Duration) { time.Sleep(d) } // virtual time

func (c *cluster) execute(ctx context.Context, batch *router.Batch) {
	elapse(roundTrip / 2)
	defer elapse(roundTrip / 2)
	led := c.awaitLeader(ctx, batch)
	if !led {
		batch.Refuse(katakv.Errorf(katakv.CodeClusterDown, "no leader"))
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.operations += len(batch.Calls)
	if batch.Atomic != nil {
		host := routertest.Host{Store: c.store, View: c.topology}
		host.NewExecutor().Submit(*batch, func() {})
		host.Run()
		return
	}
	for i := range batch.Calls {
		c.sent[batch.Calls[i].Operation.Spec.Name] = true
		if i > 0 && c.betweenCalls != nil {
			batch.Calls[i].Torn = c.betweenCalls() && batch.Dated
		}
		batch.Calls[i].Reply, _, _ = c.store.Execute(&batch.Calls[i].Operation)
	}
	call := &batch.Calls[0]
	isHeld := func() bool { return string(call.Operation.Key(0)) == c.othersKey }
	for batch.Waits() && (call.Reply.NoElements() || isHeld()) && ctx.Err() == nil {
		written := c.written
		c.watches++
		c.mu.Unlock()
		select {
		case <-written:
		case <-ctx.Done():
		}
		c.mu.Lock()
		c.watches--
		call.Reply, _, _ = c.store.Execute(&call.Operation)
	}
}

// electionFor returns the channel that is closed when the shard of a slot has a leader again, or nil if it has one.
func (c *cluster) electionFor(s katakv.Slot) chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lost != nil && !c.lost.Slots.Contains(s) {
		return nil
	}
	return c.elected
}

// awaitLeader waits for a leader as long as the router would.
func (c *cluster) awaitLeader(ctx context.Context, batch *router.Batch) (led bool) {
	var elected chan struct{}
	for _, call := range batch.Calls {
		for i := range call.Operation.NumKeys() {
			elected = cmp.Or(elected, c.electionFor(call.Operation.KeySlot(i)))
		}
	}
	if elected == nil {
		return true
	}
	var timeout <-chan time.Time
	switch {
	case batch.Waits():
	case router.AnyWrites(batch.Calls):
		timeout = time.After(proposeTimeout)
	default:
		timeout = time.After(katakv.DefaultRequestTimeout)
	}
	select {
	case <-elected:
		return true
	case <-timeout:
	case <-ctx.Done():
	}
	return false
}

// loseLeader leaves the shard without a leader until elect is called. The watches report nothing, as in the router.
func (c *cluster) loseLeader() (elect func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	elected := make(chan struct{})
	c.elected = elected
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.elected = nil
		close(elected)
	}
}

func (c *cluster) parse(line string) command.Operation {
	op, err := command.Parse(bytes.Fields([]byte(line)))
	if err != nil {
		c.t.Fatal(line, err)
	}
	return op
}

// writeUnnoticed writes as if the replies to all watches were delayed.
func (c *cluster) writeUnnoticed(line string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	op := c.parse(line)
	if reply, _, _ := c.store.Execute(&op); reply.Err != nil {
		c.t.Fatal(line, reply.Err)
	}
}

func (c *cluster) write(line string) {
	c.writeUnnoticed(line)
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.written)
	c.written = make(chan struct{})
}

// load returns the operations since the last call, and the watches that are blocked.
func (c *cluster) load() (operations, watches int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	operations, c.operations = c.operations, 0
	return operations, c.watches
}

func (c *cluster) run(ctx context.Context, line string) command.Reply {
	calls := []router.Call{{Operation: c.parse(line)}}
	c.hub.Run(ctx, &router.Batch{Calls: calls})
	return calls[0].Reply
}

// block starts clients, one per round trip, and lets them settle.
func (c *cluster) block(clients int, line string) {
	for range clients {
		go func() { c.replies <- c.run(c.t.Context(), line) }()
		elapse(roundTrip)
	}
	elapse(300 * time.Millisecond)
}

// want expects exactly n replies that contain a text after some time.
func (c *cluster) want(after time.Duration, n int, text string) {
	c.t.Helper()
	if elapse(after); len(c.replies) != n {
		c.t.Fatalf("got %d replies, want %d", len(c.replies), n)
	}
	for range n {
		if got := show(<-c.replies); !strings.Contains(got, text) {
			c.t.Fatalf("got %q, want %q", got, text)
		}
	}
}

func show(r command.Reply) string {
	switch {
	case r.Err != nil:
		return r.Err.Error()
	case r.NoElements():
		return "nil"
	}
	text := string(r.Bulk)
	for _, element := range r.Array {
		text += " " + show(element)
	}
	return strings.TrimSpace(text)
}

func TestIdleClientsShareTheirCost(t *testing.T) {
	for _, line := range []string{
		"blpop a b c d e 2", "brpop a b 2", "blmpop 2 2 a b left", "blmove a b left left 2", "brpoplpush a b 2",
		"bzpopmin a b c d e 2", "bzpopmax a b 2", "bzmpop 2 2 a b min", "xread block 2000 streams a b c 0 0 0",
	} {
		inCluster(t, func(t *testing.T, c *cluster) {
			const clients = 1000
			c.block(clients, line)
			c.want(0, 0, "")
			c.want(3*time.Second, clients, "nil")
			if operations, watches := c.load(); operations > clients/5 || watches > 0 {
				t.Errorf("%s: %d clients caused %d operations and left %d watches", line, clients, operations, watches)
			}
		})
	}
}

// TestIdleConsumersRefreshRarely also checks that a new or deleted consumer is created.
func TestIdleConsumersRefreshRarely(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		const line = "xreadgroup group g %s block %d streams s t > >"
		c.write("xgroup create s g $ mkstream")
		c.write("xgroup create t g $ mkstream")
		c.block(500, fmt.Sprintf(line, "crowd", 0))
		if operations, _ := c.load(); operations > 200 {
			t.Errorf("500 calls caused %d operations", operations)
		}
		for range 2 {
			c.run(t.Context(), fmt.Sprintf(line, "new", 1000))
			calls := []router.Call{{Operation: c.parse("xinfo consumers t g")}}
			if c.execute(t.Context(), &router.Batch{Calls: calls}); !strings.Contains(show(calls[0].Reply), "new") {
				t.Errorf("got the consumers %s", show(calls[0].Reply))
			}
			c.write("xgroup delconsumer t g new")
			elapse(500 * 20 * time.Millisecond)
		}
	})
}

// TestSharedLastIDsAreNotStale adds an entry while an earlier reader's ids are on their way back.
func TestSharedLastIDsAreNotStale(t *testing.T) {
	inCluster(t, func(_ *testing.T, c *cluster) {
		read := func() { c.replies <- c.run(c.t.Context(), "xread block 1000 streams s t $ $") }
		go read()
		elapse(roundTrip * 3 / 4)
		c.write("xadd t 1 early 1")
		for range 20 {
			go read()
		}
		c.want(10*roundTrip, 1, "early")
		c.want(time.Second, 20, "nil")
	})
}

func TestElementsWakeFewConsumers(t *testing.T) {
	for line, add := range map[string]string{
		"blpop a b c d e 0":      "rpush e job%d",
		"blmove e a left left 0": "rpush e job%d",
		"bzpopmin a e 0":         "zadd e 1 job%d",

		"xreadgroup group g c count 1 block 0 streams s t > >": "xadd t * job %d",
	} {
		inCluster(t, func(t *testing.T, c *cluster) {
			c.write("xgroup create s g $ mkstream")
			c.write("xgroup create t g $ mkstream")
			c.block(150, line)
			c.load()
			c.write(fmt.Sprintf(add, 0))
			c.want(10*roundTrip, 1, "job")
			if operations, _ := c.load(); operations > 20 {
				t.Errorf("%s: one element caused %d operations", line, operations)
			}
			for i := range 100 {
				c.write(fmt.Sprintf(add, i))
			}
			c.want(40*roundTrip, 100, "job")
		})
	}
}

func TestEntryWakesAllReaders(t *testing.T) {
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.write("xadd t 1 old 1")
		c.block(20, "xread block 0 streams s t $ $")
		c.block(20, "xread block 0 streams s t 0 2")
		c.write("xadd t 2 second 1")
		c.want(5*roundTrip, 20, "second")
		c.write("xadd t 3 third 1")
		c.want(5*roundTrip, 20, "third")
	})
}

func TestGroupChangesWithoutNewEntries(t *testing.T) {
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.write("xgroup create s g $ mkstream")
		c.write("xadd t 5 job 1")
		c.write("xgroup create t g $")
		c.block(20, "xreadgroup group g c block 0 streams s t > >")
		c.write("xgroup setid t g 0")
		c.want(6*time.Second, 1, "job")

		c.write("xack t g 5")
		c.block(1, "xreadgroup group g d block 0 claim 0 streams s t > >")
		c.want(0, 0, "")
		c.write("xclaim t g c 0 5 force")
		c.want(time.Second, 1, "job")

		c.write("xgroup destroy t g")
		c.want(6*time.Second, 19, "NOGROUP")
	})
}

// TestSkippedAttemptsAreNotStale has new clients join a crowd whose watches have not fired yet.
func TestSkippedAttemptsAreNotStale(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.block(20, "blpop a b c d 0")
		c.writeUnnoticed("rpush d low")
		c.writeUnnoticed("rpush b high")
		for _, tt := range [][2]string{{"0.001", "b high"}, {"1", "d low"}, {"0.001", "nil"}} {
			if got := show(c.run(t.Context(), "blpop a b c d "+tt[0])); got != tt[1] {
				t.Errorf("got %s, want %s", got, tt[1])
			}
		}
		c.write("set b text")
		c.block(50, "blpop a b c d 0")
		c.want(0, 50, "WRONGTYPE")
		c.write("rpush c job") // those that blocked earlier ignore the string
		c.want(time.Second, 1, "c job")
	})
}

// TestPopTakesFromTheFirstKey fills the keys, the last one first, at each step of an attempt.
func TestPopTakesFromTheFirstKey(t *testing.T) {
	for step := range time.Duration(16) {
		inCluster(t, func(_ *testing.T, c *cluster) {
			go func() { c.replies <- c.run(c.t.Context(), "blpop a b c 0") }()
			elapse(step*roundTrip/4 + 1)
			c.writeUnnoticed("rpush c low")
			c.writeUnnoticed("rpush b default")
			c.write("rpush a critical")
			c.want(20*roundTrip, 1, "critical")
		})
	}
}

func TestBacklogIsDrainedByPriority(t *testing.T) {
	for _, mode := range []placement.MultiKeyCommands{placement.MultiKeyAtomic, placement.MultiKeyPerShard} {
		inCluster(t, func(t *testing.T, c *cluster) {
			c.topology.Map.Settings.MultiKeyCommands = mode
			c.write("rpush c" + strings.Repeat(" low", 100))
			for _, want := range []string{"c low", "b default", "a critical", "c low"} {
				if want != "c low" {
					c.write("rpush " + want)
				}
				if got := show(c.run(t.Context(), "blpop a b c 0")); got != want {
					t.Errorf("%v: got %s, want %s", mode, got, want)
				}
			}
		})
	}
}

// TestTurnIsForOneKey has a client of another node wait longer for the first key.
func TestTurnIsForOneKey(t *testing.T) {
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.othersKey = "a"
		c.block(1, "blpop a b 0")
		c.writeUnnoticed("rpush a taken")
		c.write("rpush b left")
		c.want(50*roundTrip, 0, "")
		c.write("lpop a")
		c.want(10*roundTrip, 1, "b left")
	})
}

func TestLaterKeyNeedsNoLeader(t *testing.T) {
	for _, key := range []string{"a", "b"} {
		for _, jobs := range []int{1, 100} {
			inCluster(t, func(_ *testing.T, c *cluster) {
				c.write("rpush " + key + strings.Repeat(" job", jobs))
				c.lost, _ = c.topology.ShardAt(slot.Of([]byte("c")))
				defer c.loseLeader()()
				c.block(1, "blpop a b c 0")
				c.want(0, 1, key+" job")
			})
		}
	}
}

func TestOlderLeadersGetNoTickets(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.topology.Map.FeatureLevel = feature.WaitTickets - 1
		c.block(3, "blpop a b 0")
		c.write("rpush b job job")
		c.want(20*roundTrip, 2, "b job")
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.sent["awaitturn"] || c.sent["countelements"] {
			t.Errorf("the hub has sent %v", c.sent)
		}
	})
}

// TestNoElementIsStranded mixes overlapping keys, timeouts and cancellations. Each element must arrive once.
func TestNoElementIsStranded(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		keys := []string{"a", "b", "c", "d", "e"}
		for i := range uint64(40) {
			go func() {
				random, own := rand.New(rand.NewPCG(1, i)), slices.Clone(keys)
				for t.Context().Err() == nil {
					random.Shuffle(len(own), func(i, j int) { own[i], own[j] = own[j], own[i] })
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(random.IntN(500))*time.Millisecond)
					reply := c.run(ctx, fmt.Sprintf("blpop %s 0.%02d", strings.Join(own[random.IntN(4):], " "), random.IntN(30)))
					if cancel(); !reply.NoElements() {
						c.replies <- reply
					}
				}
			}()
		}
		random := rand.New(rand.NewPCG(1, 99))
		for round := range 60 {
			n, job := 1+random.IntN(8), fmt.Sprint("job", round)
			for range n {
				c.write("rpush " + keys[random.IntN(len(keys))] + " " + job)
				elapse(time.Duration(random.IntN(3)) * roundTrip)
			}
			c.want(50*roundTrip, n, job) // sooner than a sweep would repair a lost wake-up
		}
	})
}

// TestTimeoutNeedsALeader loses the leader during a wait of 2 s.
func TestTimeoutNeedsALeader(t *testing.T) {
	for line, add := range map[string]string{
		"blpop a b c d e 2":      "rpush e job",
		"blmove e a left left 2": "rpush e job",
		"bzpopmin a e 2":         "zadd e 1 job",

		"xreadgroup group g c block 2000 streams s t > >": "xadd t * job 1",
		"xread block 2000 streams s t $ $":                "xadd t * job 1",
	} {
		// during runs a test from the time when the clients are about 2.5 s past their timeout.
		during := func(name string, clients int, test func(c *cluster, elect func())) {
			t.Run(name+"/"+line, func(t *testing.T) {
				inCluster(t, func(_ *testing.T, c *cluster) {
					c.write("xgroup create s g $ mkstream")
					c.write("xgroup create t g $ mkstream")
					c.block(clients, line)
					elect := c.loseLeader()
					c.want(4200*time.Millisecond, 0, "")
					test(c, elect)
				})
			})
		}
		during("no leader follows", 20, func(c *cluster, _ func()) {
			c.want(3*time.Second, 20, "no leader")
		})
		during("the keys are empty", 20, func(c *cluster, elect func()) {
			elect()
			c.want(10*roundTrip, 20, "nil")
		})
		during("a key has an element", 1, func(c *cluster, elect func()) {
			c.writeUnnoticed(add)
			elect()
			c.want(10*roundTrip, 1, "job")
		})
	}
}

func TestUnblockAfterTimeoutNeedsNoLeader(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		ctx, unblock := context.WithCancel(t.Context())
		go func() { c.replies <- c.run(ctx, "blpop a b 2") }()
		elapse(time.Second)
		c.loseLeader()
		c.want(2*time.Second, 0, "")
		unblock()
		c.want(roundTrip, 1, "nil")
	})
}

func TestMoveTimesOutWithANilArray(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		if got := c.run(t.Context(), "blmove a b left left 0.01"); got.Kind != command.ReplyNilArray {
			t.Errorf("got %+v", got)
		}
	})
}

// TestStreamsAreReadAsOneSnapshot has a transaction add to two streams between the reads of an attempt.
func TestStreamsAreReadAsOneSnapshot(t *testing.T) {
	for _, line := range []string{"xread streams s t 0 0", "xreadgroup group g c streams s t > >"} {
		for _, tears := range []int{1, 10} {
			inCluster(t, func(t *testing.T, c *cluster) {
				c.write("xgroup create s g $ mkstream")
				c.write("xgroup create t g $ mkstream")
				c.write("xadd t * of-t 1")
				c.write("xadd s * of-s 1")
				c.betweenCalls = func() (wrote bool) {
					if tears == 0 {
						return false
					}
					tears--
					c.store.Execute(new(c.parse("xadd s * of-s 1")))
					c.store.Execute(new(c.parse("xadd t * of-t 1")))
					return true
				}
				got := show(c.run(t.Context(), line))
				if n := strings.Count(got, "of-s"); n == 0 || n != strings.Count(got, "of-t") {
					t.Errorf("%s: got %s", line, got)
				}
			})
		}
	}
}

func TestOtherTypeDoesNotFailATimeout(t *testing.T) {
	for _, line := range []string{"blpop a b 2", "blmove a b left left 2", "bzpopmin a b 2"} {
		inCluster(t, func(_ *testing.T, c *cluster) {
			c.block(1, line)
			c.writeUnnoticed("set a text")
			c.want(2*time.Second, 1, "nil")
		})
	}
}

func TestQueuesReserveTheirMemory(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.block(1, "BLPOP a b 0")
		one := c.held.Load()
		c.block(1, "BLPOP b a 0")
		if one == 0 || c.held.Load() != one {
			t.Errorf("one client holds %d bytes, and two with the same keys %d", one, c.held.Load())
		}
		c.write("RPUSH a first second")
		c.want(time.Second, 2, "a")
		if c.held.Load() != 0 {
			t.Errorf("%d bytes are held without clients", c.held.Load())
		}

		c.isFull.Store(true)
		c.block(1, "BLPOP a b 0")
		c.want(0, 1, "no memory")
		c.write("RPUSH b element")
		c.block(1, "BLPOP a b 0")
		c.want(0, 1, "element")
	})
}
