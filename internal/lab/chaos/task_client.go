package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/katakv/katakv/client"
)

// taskClient is a client that repeats one task for the whole run, and checks the replies at once. It uses one database,
// through the plain port of one node at a time. After an error it continues with the next node.
type taskClient struct {
	addrs    []string
	turn     int
	database int
	rng      *rand.Rand
	tally    *tally
	conn     *client.Conn
	task     task
	steps    int // number of successful steps
}

// task is what a taskClient does. After an error of step the connection is closed.
type task interface {
	step(ctx context.Context, e *taskClient) error
}

const (
	// taskPause is the mean time between two steps of a task client.
	taskPause = 15 * time.Millisecond
	// transferTasksPerBank is the number of clients that use the same accounts, unless a scenario wants more for those
	// in all shards.
	transferTasksPerBank = 3
	// workersPerQueue is the number of workers for each queue. Together they are faster than the producer.
	workersPerQueue = 3
)

// taskDatabases are the databases of task clients: database 0, which is spread over all shards, and one that lies in a
// single slot.
var taskDatabases = []int{0, 1}

// sharedData is data that several task clients use. It is checked by its final contents.
type sharedData interface {
	// checkFinal reads the data through one node, until that answers or ctx ends, and checks it.
	checkFinal(ctx context.Context, addr string) error
}

// newTaskClients returns the task clients and the data that some of them share.
func newTaskClients(c *workloadConfig, plain []string) (errands []*taskClient, all []sharedData) {
	add := func(database int, t task) {
		n := len(errands)
		errands = append(errands, &taskClient{
			addrs: plain, turn: n, database: database, tally: c.tally, task: t,
			rng: rand.New(rand.NewPCG(c.seed, 2<<32+uint64(n))),
		})
	}
	for _, database := range taskDatabases {
		b := newBank(database)
		s := newJobQueue(database)
		all = append(all, b, s)
		for i := range transferTasksPerBank {
			add(database, &transferTask{bank: b, log: b.logs[0], name: fmt.Sprintf("%d.%d", database, i)})
		}
		add(database, &producerTask{queue: s})
		for i := range workersPerQueue {
			add(database, newWorkerTask(s, i))
		}
		add(database, &expiringKeysTask{name: fmt.Sprintf("mortal:%d", database)})
	}
	b := newSpreadBank(c.shards, max(c.tellers, transferTasksPerBank))
	all = append(all, b)
	for i, log := range b.logs {
		add(b.database, &transferTask{bank: b, log: log, name: fmt.Sprintf("spread.%d", i)})
	}
	return errands, all
}

// run repeats the task until the workload stops.
func (e *taskClient) run(w *workload) {
	ctx := context.Background() // as in worker.run
	defer e.disconnect()
	for w.wait(time.Duration(e.rng.Int64N(int64(2 * taskPause)))) {
		err := e.connect(ctx)
		if err == nil {
			err = e.task.step(ctx, e)
		}
		if err == nil {
			e.steps++
			continue
		}
		e.tally.countError(err)
		e.disconnect()
		if !w.wait(retryPause) {
			return
		}
	}
}

// connect connects to a node, if there is no connection, and selects the database.
func (e *taskClient) connect(ctx context.Context) error {
	if e.conn != nil {
		return nil
	}
	conn, err := client.Dial(ctx, e.addrs[e.turn%len(e.addrs)], client.Options{Timeout: clientTimeouts[1]})
	if err != nil {
		e.turn++
		return err
	}
	e.conn = conn
	_, err = e.conn.Do(ctx, "SELECT", e.database)
	return err
}

func (e *taskClient) disconnect() {
	if e.conn != nil {
		_ = e.conn.Close()
		e.conn = nil
		e.turn++
	}
}
