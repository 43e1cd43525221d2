package compat

import (
	"crypto/rand"
	"strings"
)

// backlogCase is a series of operations of one library on a large queue.
type backlogCase struct {
	name   string
	driver backlogDriver
	// jobs is the size of the backlog under make figures.
	jobs       int
	samples    backlogSamples
	operations []backlogOperation
}

// backlogSamples has the servers on which a case runs outside make figures, and the sizes of their backlogs.
type backlogSamples map[string]int

// backlogOperation begins with a full backlog. Its keys have QUEUE in place of the name of the queue.
type backlogOperation struct {
	name string
	// from is a sorted set to which all jobs are moved first, such as that of the failed jobs. Their scores are times
	// long past, unless future is set. rewrite, unless nil, changes each element on the way.
	from    string
	future  bool
	rewrite func(element string) string

	// returns is the library's result; nil: it has none.
	returns jobCount
	// waiting and kept are how many jobs must be left in the waiting list and in from; nil: none.
	waiting, kept jobCount
	// leavesKeys is set if the library does not delete the keys of the jobs that it removes.
	leavesKeys bool
	// mayExceed is set if the operation changes more than 64 MiB at full size. The node must then report the refusal.
	mayExceed bool
}

// jobCount derives an expected number from the size of the backlog.
type jobCount func(jobs int) int

func allJobs(jobs int) int   { return jobs }
func allButOne(jobs int) int { return jobs - 1 }

func upTo(most int) jobCount { return func(jobs int) int { return min(jobs, most) } }

func (c jobCount) of(jobs int) int {
	if c == nil {
		return 0
	}
	return c(jobs)
}

const maintenanceJobs = 300_000

var backlogCases = []backlogCase{
	{"removeOnComplete", programOf("BullMQ"), 450_000, backlogSamples{"single": 45_000, "sharded": 3000}, []backlogOperation{
		{name: "getWaiting", returns: allJobs, waiting: allJobs},
		{name: "drain"},
		{name: "removeOnComplete", from: "bull:QUEUE:completed", returns: upTo(1), kept: upTo(1000)},
	}},
	{"largeDelayedJobs", programOf("Laravel"), 5500, backlogSamples{"replicated": 4000}, []backlogOperation{
		{name: "pop", from: "queues:QUEUE:delayed", rewrite: padTo10KB, returns: upTo(1), waiting: allButOne},
	}},
	// The first case has getWaiting and drain.
	{"BullMQ", programOf("BullMQ"), maintenanceJobs, backlogSamples{"sharded": 2000}, []backlogOperation{
		{name: "retryJobs", from: "bull:QUEUE:failed", waiting: allJobs},
		{name: "promoteJobs", from: "bull:QUEUE:delayed", waiting: allJobs},
		{name: "clean", from: "bull:QUEUE:completed", returns: allJobs},
		{name: "obliterate"},
	}},
	{"Bull", programOf("Bull"), maintenanceJobs, backlogSamples{"sharded": 2000}, []backlogOperation{
		{name: "getWaiting", returns: allJobs, waiting: allJobs},
		{name: "retryJobs", from: "bull:QUEUE:failed", waiting: allJobs},
		{name: "empty"},
		{name: "clean", from: "bull:QUEUE:completed", returns: allJobs},
		{name: "obliterate"},
	}},
	{"Bee-Queue", programOf("Bee-Queue"), maintenanceJobs, backlogSamples{"sharded": 2000}, []backlogOperation{
		{name: "getJobs", returns: allJobs, waiting: allJobs},
		{name: "activateDelayedJobs", from: "bq:QUEUE:delayed", returns: allJobs, waiting: allJobs},
		{name: "destroy"},
	}},
	{"Laravel", programOf("Laravel"), maintenanceJobs, backlogSamples{"sharded": 2000}, []backlogOperation{
		{name: "pop", from: "queues:QUEUE:delayed", returns: upTo(1), waiting: allButOne, mayExceed: true},
		{name: "clear", returns: allJobs},
	}},
	{"Sidekiq", programOf("Sidekiq"), maintenanceJobs, backlogSamples{"sharded": 200}, []backlogOperation{
		{name: "each", returns: allJobs, waiting: allJobs},
		{name: "retry_all", from: "retry", waiting: allJobs},
		{name: "clear"},
		{name: "clear retries", from: "retry"},
		{name: "kill", from: "dead", kept: upTo(1)},
	}},
	{"Celery", programOf("Celery"), maintenanceJobs, backlogSamples{"sharded": 2000}, []backlogOperation{
		{name: "purge", returns: allJobs},
		{name: "delete"},
	}},
	{"RQ", programOf("RQ"), maintenanceJobs, backlogSamples{"sharded": 200}, []backlogOperation{
		{name: "fetch_many", returns: allJobs, waiting: allJobs},
		{name: "requeue", from: "rq:failed:QUEUE", future: true, waiting: allJobs},
		{name: "empty", returns: allJobs},
		{name: "cleanup", from: "rq:finished:QUEUE", leavesKeys: true},
		{name: "delete"},
	}},
	{"asynq", asynqDriver{}, maintenanceJobs, backlogSamples{"sharded": 2000}, []backlogOperation{
		{name: "ListPendingTasks", returns: allJobs, waiting: allJobs},
		{name: "RunAllRetryTasks", from: "asynq:{QUEUE}:retry", returns: allJobs, waiting: allJobs, mayExceed: true},
		{name: "DeleteAllPendingTasks", returns: allJobs},
		{name: "ArchiveAllPendingTasks", returns: allJobs, leavesKeys: true, mayExceed: true},
		{name: "DeleteAllCompletedTasks", from: "asynq:{QUEUE}:completed", returns: allJobs},
		{name: "DeleteQueue"},
	}},
	{"Watermill", watermillDriver{}, maintenanceJobs, backlogSamples{"sharded": 2000}, []backlogOperation{
		{name: "trim", waiting: upTo(1)},
	}},
}

// padTo10KB adds random data to a job, which does not compress.
func padTo10KB(job string) string {
	missing := 10_000 - len(job)
	var padding strings.Builder
	for padding.Len() < missing {
		padding.WriteString(rand.Text())
	}
	return strings.Replace(job, "alice", "alice"+padding.String()[:missing], 1)
}
