package harness

import (
	"fmt"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/workload"
)

const (
	queueKey  = "{jobs}waiting"
	queueJobs = 50_000
	// firstJob makes the names so long that the queue spans several frames of a backup.
	firstJob int64 = 1e15
)

// newQueue returns the queue of a [Workload], whose newest job has the given number.
func newQueue(newest int64) *workload.Queue {
	return &workload.Queue{
		Key: queueKey, Reliable: true, Clients: 1, LastJob: new(int(newest)), MaxBatch: 1, MaxBlock: time.Second,
	}
}

// jobNumber returns the number in the name of a job; 0 for anything else.
func jobNumber(job client.Value) (n int64) {
	_, _ = fmt.Sscanf(job.Text(), "job %d", &n)
	return n
}

func loadJobs(t *testing.T, conn *client.Conn) {
	t.Helper()
	const batch = 1000
	for first := firstJob; first < firstJob+queueJobs; first += batch {
		push := []any{"LPUSH", queueKey}
		for i := range int64(batch) {
			push = append(push, fmt.Sprint("job ", first+i))
		}
		Do(t, conn, push...)
	}
}

// moveJobs takes a job if the queue is full, and otherwise adds the next one. The numbers come from the queue itself,
// so a copy can be checked and continued without the history of the clients.
func (w *Workload) moveJobs(c *workloadClient) error {
	// The write orders the reads after an earlier request whose outcome is unknown.
	ends, err := c.exec([][]any{{"LINDEX", queueKey, 0}, {"LINDEX", queueKey, -1}, {"INCR", "{jobs}rounds"}})
	if err != nil {
		return err
	}
	newest, oldest := jobNumber(ends.Elems[0]), jobNumber(ends.Elems[1])
	w.taken.Store(oldest - firstJob)
	queue, d := newQueue(newest), &roundDriver{client: c}
	round := queue.Produce
	if newest-oldest+1 >= queueJobs {
		round = queue.Worker(0)
	}
	round(&workload.Client{Driver: d, Rand: c.random}, func() {})
	return d.err
}

// checkQueue checks that the waiting jobs are complete and in order, and that the worker has none of them.
func checkQueue(t *testing.T, conn *client.Conn) (taken int64) {
	t.Helper()
	waiting := Do(t, conn, "LRANGE", queueKey, 0, -1).Elems
	if len(waiting) != queueJobs && len(waiting) != queueJobs-1 {
		t.Errorf("queue: %d jobs wait, want %d or one less", len(waiting), queueJobs)
		return 0
	}
	newest, oldest := jobNumber(waiting[0]), jobNumber(waiting[len(waiting)-1])
	for i, job := range waiting {
		if want := newest - int64(i); jobNumber(job) != want {
			t.Errorf("queue: position %d has %q, want job %d", i, job.Text(), want)
			break
		}
	}
	for _, job := range Do(t, conn, "LRANGE", newQueue(newest).OwnList(0), 0, -1).Elems {
		if n := jobNumber(job); n < firstJob || n >= oldest {
			t.Errorf("queue: the worker has %q, and the oldest waiting job is %d", job.Text(), oldest)
		}
	}
	return oldest - firstJob
}
