package sim

import (
	"errors"
	"fmt"
	"time"

	"github.com/katakv/katakv/internal/lab/workload"
)

// jobs are the producers and workers of job queues.
type jobs struct {
	load
	queues []jobQueue
}

// jobQueue is a queue in its database.
type jobQueue struct {
	*workload.Queue
	db uint8
}

const (
	// firstJobClient is the first client number of these clients. Others use other ranges.
	firstJobClient = 1 << 23
	jobsShare      = 0.5
	// jobQueues is the largest number of queues. Each has its own producers and workers.
	jobQueues, jobProducers, jobWorkers = 2, 2, 4
	// longestWait is the longest timeout of a worker that waits for a job.
	longestWait = 6 * time.Second
)

// newJobs starts the clients in a share of the plans.
func newJobs(c *Cluster, faults []Fault) *jobs {
	j := &jobs{load: load{cluster: c}}
	exact := !hasInexactClocks(faults)
	rng := newRand(c.opts.Seed, "jobs")
	if !c.runsLoad("jobs", rng, jobsShare) {
		return j
	}
	lastJob := 0
	for i := range 1 + rng.IntN(jobQueues) {
		db := pick(rng, uint8(0), 0, 3)
		q := &workload.Queue{
			Key: fmt.Sprintf("{jobs:%d}", i), Ranked: chance(rng, 0.3), Clients: jobProducers + jobWorkers,
			LastJob: &lastJob, MaxBatch: 3, MaxBlock: longestWait, Abandons: true, ExactClocks: exact,
		}
		q.Reliable = !q.Ranked && chance(rng, 0.7)
		j.queues = append(j.queues, jobQueue{q, db})
		for k := range q.Clients {
			cl, action := newLoadClient(&j.load, firstJobClient+i*100+k, db), q.Produce
			if k >= jobProducers {
				action = q.Worker(k)
			}
			cl.repeat(func() { action(cl.workloadClient(), cl.next) })
		}
	}
	return j
}

// check reads what is left in the queues and the workers' lists, and checks the histories.
func (j *jobs) check() error {
	rng := newRand(j.cluster.opts.Seed, "last jobs")
	var reads []finalRead
	for _, q := range j.queues {
		reader := &loadClient{load: &j.load, number: firstJobClient, db: q.db, rng: rng}
		reads = append(reads, reader.finalReads(q)...)
	}
	if err := j.cluster.awaitReads("the job queues", firstJobClient, reads...); err != nil {
		return err
	}
	var errs []error
	for _, q := range j.queues {
		errs = append(errs, q.Check())
	}
	return errors.Join(errs...)
}
