package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// seriesPerShard gives each shard keys of every kind for strong reads, relaxedPerShard keys for reads at lower
	// levels.
	seriesPerShard  = 6
	relaxedPerShard = 2

	// maxPipeline is the largest number of operations in a pipeline.
	maxPipeline = 8

	// pipelinePercent is the percentage of exchanges that are pipelines. reconnectPermille is how many exchanges in a
	// thousand are followed by a new connection.
	pipelinePercent   = 12
	reconnectPermille = 3

	// readersPerNode is the number of readers that use only one node, readerPause the mean pause between their reads.
	readersPerNode = 2
	readerPause    = 30 * time.Millisecond

	// retryPause keeps a client from spinning while its node is down.
	retryPause = 20 * time.Millisecond
)

// readerTimeouts are the timeouts of a node's readers: one shorter than an election, one a little longer.
var readerTimeouts = [readersPerNode]time.Duration{200 * time.Millisecond, time.Second}

// role is how a client uses the store. A relaxed one has neither of the other properties: observations recognizes its
// history by its levelConnection.
type role struct {
	cluster bool // uses the cluster ports and follows redirects
	retries bool // gives each write a request id, and repeats it until there is a reply
	relaxed bool // reads at a lower level, in a session that it takes from node to node
}

// relaxedEvery is the distance between relaxed roles in roles.
const relaxedEvery = 3

// roles are the roles of the clients, in turn.
var roles = []role{
	{},
	{relaxed: true},
	{cluster: true},
	{retries: true},
	{relaxed: true},
	{cluster: true, retries: true},
}

// clients are all clients of a scenario. They work until they are stopped.
type clients struct {
	series      []*keySeries
	relaxed     []*keySeries // for clients that read at lower levels
	workers     []*worker
	streams     []*stream
	taskClients []*taskClient
	shared      []*sharedData
	tally       *tally
	stopped     atomic.Bool
	stop        chan struct{}
	group       sync.WaitGroup
}

// clientsConfig configures the clients.
type clientsConfig struct {
	addresses  []placement.Addresses // of all nodes
	otherStore bool                  // not KataKV: clients use plain ports and no KATA commands
	tasks      bool                  // adds task clients, which use transactions, databases and keys that expire
	tellers    int                   // clients that move money between all shards, if that is not the usual number
	shards     []shardSlots
	clients    int
	rate       int // operations a second that all clients together aim at
	seed       uint64
	tally      *tally
}

// newClients creates all clients; start starts them.
func newClients(c *clientsConfig) *clients {
	w := &clients{
		series: newKeySeries(seriesPerShard, c.shards, strongKinds), tally: c.tally,
		stop: make(chan struct{}),
	}
	w.relaxed = newKeySeries(relaxedPerShard, c.shards, relaxedKinds)
	var plain, cluster []string
	for _, d := range c.addresses {
		plain, cluster = append(plain, d.Plain), append(cluster, d.Cluster)
	}
	for i := range c.clients {
		w.addClient(c, i, plain, cluster)
	}
	w.addReaders(c, plain)
	w.streams = newStreams(c, plain)
	if c.tasks {
		w.addTasks(c, plain)
	}
	return w
}

// addClient adds client number i, with its role.
func (w *clients) addClient(c *clientsConfig, i int, plain, cluster []string) {
	role := roles[i%len(roles)]
	if c.otherStore {
		role = roles[0]
	}
	rng := rand.New(rand.NewPCG(c.seed, uint64(i)))
	options := client.Options{Timeout: clientTimeouts[i%len(clientTimeouts)]}
	k := &worker{
		workload: w, rng: rng, generator: newGenerator(i, rng), series: w.series,
		pause: time.Duration(float64(time.Second) * float64(c.clients) / float64(c.rate)),
	}
	w.workers = append(w.workers, k)
	plainConn := plainConnection{addrs: plain, addrIndex: i, options: options, tally: c.tally}
	switch {
	case role.relaxed:
		k.series = w.relaxed
		k.connection = &levelConnection{
			plainConnection: plainConn, rng: rng, session: 1 + i,
			level: levels[i/relaxedEvery%len(levels)], // the next one for each relaxed client
		}
	case role.cluster:
		k.connection = &clusterConnection{
			addrs: cluster, addrIndex: i, options: options, tally: c.tally,
			conns: map[string]*client.Conn{}, owners: map[katakv.Slot]string{},
		}
	default:
		k.connection = &plainConn
	}
	if role.retries {
		k.connection = &retryConnection{
			connection: k.connection, name: fmt.Sprintf("client-%d", i), rng: rng,
			tally: c.tally,
		}
	}
}

// addReaders adds clients that only read, each from one node that it never leaves. Other clients soon wait for a write,
// or leave a node that has problems; only these would notice a deposed leader that still answers reads. They have short
// timeouts, since a read that was sent before others wrote proves nothing.
func (w *clients) addReaders(c *clientsConfig, plain []string) {
	for i := range readersPerNode * len(plain) {
		number := c.clients + i
		rng := rand.New(rand.NewPCG(c.seed, uint64(number)))
		options := client.Options{Timeout: readerTimeouts[i/len(plain)]}
		w.workers = append(w.workers, &worker{
			workload: w, rng: rng, pause: readerPause, readOnly: true, series: w.series,
			generator:  newGenerator(number, rng),
			connection: &plainConnection{addrs: []string{plain[i%len(plain)]}, options: options, tally: c.tally},
		})
	}
}

// start starts all clients.
func (w *clients) start() {
	for _, worker := range w.workers {
		w.group.Go(worker.run)
	}
	for _, s := range w.streams {
		w.group.Go(func() { s.run(w) })
	}
	for _, e := range w.taskClients {
		w.group.Go(func() { e.run(w) })
	}
}

// halt lets every client finish its current operation, and waits for all. It may be called more than once.
func (w *clients) halt() {
	if !w.stopped.Swap(true) {
		close(w.stop)
	}
	w.group.Wait()
}

// wait waits for a duration; it returns false if the workload ends first.
func (w *clients) wait(d time.Duration) bool {
	return !w.stopped.Load() && clock.SleepUnless(w.stop, d)
}

// observations returns the histories of all clients, which must have been halted.
func (w *clients) observations() *observations {
	e := &observations{streams: w.streams, shared: w.shared}
	for _, errand := range w.taskClients {
		e.taskSteps += errand.steps
	}
	for _, k := range w.workers {
		e.history = append(e.history, k.history...)
		if _, levelled := k.connection.(*levelConnection); levelled {
			e.relaxed = append(e.relaxed, k.history...)
		}
	}
	slices.SortStableFunc(e.history, func(a, b check.Operation) int { return int(a.Call - b.Call) })
	return e
}

// worker is one client. While it runs, its fields belong to its goroutine.
type worker struct {
	workload   *clients
	rng        *rand.Rand
	generator  *generator
	series     []*keySeries
	connection connection
	pause      time.Duration // mean time between two operations
	readOnly   bool          // it sends only reads
	history    check.History
}

// run sends operations until the workload stops.
func (k *worker) run() {
	ctx := context.Background() // operations are not cancelled; the client's timeout ends them
	defer k.connection.close()
	for {
		count := 1
		if !k.readOnly && k.rng.IntN(100) < pipelinePercent {
			count = 2 + k.rng.IntN(maxPipeline-1)
		}
		pause := time.Duration(k.rng.ExpFloat64() * float64(k.pause) * float64(count))
		if !k.workload.wait(min(pause, time.Second)) {
			return
		}
		if !k.exchange(ctx, count) && !k.workload.wait(retryPause) {
			return
		}
		if k.rng.IntN(1000) < reconnectPermille {
			k.connection.close()
		}
	}
}

// exchange generates operations, sends them and records their results. It returns false if any failed.
func (k *worker) exchange(ctx context.Context, count int) bool {
	calls := make([]*call, count)
	lanes, generations := make([]*keySeries, count), make([]*generation, count)
	at := k.rng.IntN(len(k.series))
	for i := range calls {
		// otherwise the next operation uses the same series, so that pipelines have several on one key
		if k.rng.IntN(2) == 0 {
			at = k.rng.IntN(len(k.series))
		}
		lanes[i] = k.series[at]
		generations[i] = lanes[i].take(1, clock.Monotonic())
		invent := k.generator.next
		if k.readOnly {
			invent = k.generator.read
		}
		calls[i] = &call{op: invent(lanes[i].kind, generations[i].keys)}
	}
	if !k.connection.exchange(ctx, calls) {
		return false
	}
	good := true
	for i, c := range calls {
		settle(c, k.workload.tally)
		k.history = append(k.history, c.op)
		if c.op.Outcome == katakv.OutcomeUnknown {
			lanes[i].addUnknown(generations[i])
		}
		good = good && c.err == nil
	}
	return good
}

// settle records the outcome and the reply of a call.
func settle(c *call, t *tally) {
	c.op.Outcome = client.OutcomeOf(c.err)
	if c.err != nil {
		t.countError(c.err)
		if !c.op.Kind.Writes() {
			c.op.Outcome = katakv.OutcomeNotApplied
		}
	} else {
		var err error
		if c.op.Reply, err = reply(c.value); err != nil {
			t.violate("%v %q: %v", c.op.Kind, c.op.Keys, err)
			c.op.Outcome = katakv.OutcomeUnknown
		}
	}
	if c.op.Outcome == katakv.OutcomeUnknown {
		c.op.Return = check.Never
	}
	t.count(c.op.Outcome)
}
