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

// role is how a client uses the store. relaxed is never combined with the other properties, because
// [clients.observations] recognizes a relaxed client by the type of its connection.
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

// newClients creates the test clients of a chaos run, without starting them. Workers and read-only clients record
// histories for the checkers, streams write counters and append logs, and task clients run applications such as a bank.
func newClients(c *clientsConfig) *clients {
	w := &clients{
		series: newKeySeries(seriesPerShard, c.shards, strongKinds), tally: c.tally,
		stop: make(chan struct{}),
	}
	// Reads below LevelStrong get keys of their own, whose values identify the write that a stale read saw.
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

// addClient adds worker number i, a test client that sends random operations and records them for the checkers. Its
// number selects its role and timeout, so that a run covers the plain port, cluster redirects, weaker read levels and
// retries under request ids.
func (w *clients) addClient(c *clientsConfig, i int, plain, cluster []string) {
	role := roles[i%len(roles)]
	if c.otherStore {
		// A store other than KataKV gets only plain clients, which send no KATA commands.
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

// addReaders adds read-only test clients, each pinned to one node, to catch a deposed leader that still answers reads.
// Other clients would miss that: they soon block on a write, or leave a node that has problems. The readers have short
// timeouts, because only a read that is sent after a newer write can prove staleness.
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

// start runs each test client of a chaos run on its own goroutine, until [clients.halt].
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

// observations collects what the test clients recorded, as input for the checkers. It merges the workers' operations in
// the order of their calls, and also lists separately those of workers that read at weaker levels. The clients must
// have been halted.
func (w *clients) observations() *observations {
	e := &observations{streams: w.streams, shared: w.shared}
	for _, task := range w.taskClients {
		e.taskSteps += task.steps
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

// run is the loop of one test client: it sends random operations, singly or in pipelines, until the clients are halted.
// Now and then it reconnects, so that new connections are tested too.
func (k *worker) run() {
	ctx := context.Background() // operations are not cancelled; the client's timeout ends them
	defer k.connection.close()
	for {
		count := 1
		if !k.readOnly && k.rng.IntN(100) < pipelinePercent {
			count = 2 + k.rng.IntN(maxPipeline-1)
		}
		// Exponential pauses give Poisson arrivals. Scaling by count keeps the rate of operations the same for
		// pipelines.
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

// exchange generates count random operations, sends them as one pipeline, and adds them with their outcomes to the
// history that is checked after the run. It returns false if an operation failed or none could be sent.
func (k *worker) exchange(ctx context.Context, count int) bool {
	calls := make([]*call, count)
	series, generations := make([]*keySeries, count), make([]*generation, count)
	at := k.rng.IntN(len(k.series))
	for i := range calls {
		// Half of the time the previous series is kept, so that pipelines have several operations on one key.
		if k.rng.IntN(2) == 0 {
			at = k.rng.IntN(len(k.series))
		}
		series[i] = k.series[at]
		generations[i] = series[i].take(1, clock.Monotonic())
		generate := k.generator.next
		if k.readOnly {
			generate = k.generator.read
		}
		calls[i] = &call{op: generate(series[i].kind, generations[i].keys)}
	}
	if !k.connection.exchange(ctx, calls) {
		return false
	}
	good := true
	for i, c := range calls {
		recordOutcome(c, k.workload.tally)
		k.history = append(k.history, c.op)
		// Each write of unknown outcome makes the linearizability check costlier, so a key is retired after a few.
		if c.op.Outcome == katakv.OutcomeUnknown {
			series[i].addUnknown(generations[i])
		}
		good = good && c.err == nil
	}
	return good
}

// recordOutcome converts a finished call's reply or error into the outcome that the history checkers need, and counts
// it in the tally. A failed read counts as not applied, since it changed nothing. An operation of unknown outcome gets
// no return time, since it may still take effect at any later moment.
func recordOutcome(c *call, t *tally) {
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
