package compat

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

// library is a job queue library, and how it stores a queue. In key names, QUEUE stands for the name of the queue.
type library struct {
	name    string
	command []string // runs in the directory queues
	lacks   func() error

	waiting string         // the list of waiting jobs
	taken   []string       // the keys that hold jobs which a worker has taken and not completed
	id      *regexp.Regexp // finds the job id in an element of those keys; nil if the element is the id

	// clone reads the job with the id first, to store copies of it. It is nil if the element in the waiting list is the whole job.
	clone func(ctx context.Context, c *redis.Client, queue, first string) (cloner, error)
}

var libraries = []library{
	{
		name: "BullMQ", command: []string{"node", "bullmq.mjs"}, lacks: installNode,
		waiting: "bull:QUEUE:wait", taken: []string{"bull:QUEUE:active"}, clone: cloneBullMQ,
	},
	{
		name: "Bull", command: []string{"node", "bull.mjs"}, lacks: installNode,
		waiting: "bull:QUEUE:wait", taken: []string{"bull:QUEUE:active"}, clone: cloneBull,
	},
	{
		name: "Bee-Queue", command: []string{"node", "beequeue.mjs"}, lacks: installNode,
		waiting: "bq:QUEUE:waiting", taken: []string{"bq:QUEUE:active"}, clone: cloneBeeQueue,
	},
	{
		name: "Laravel", command: []string{"php", "laravel_queue.php"},
		lacks:   works("php", "-r", "require 'Illuminate/Events/autoload.php'; require 'Illuminate/Queue/autoload.php';"),
		waiting: "queues:QUEUE", taken: []string{"queues:QUEUE:reserved"}, id: regexp.MustCompile(`"id":"(\w+)"`), clone: cloneLaravel,
	},
	{
		name: "Sidekiq", command: []string{"ruby", "sidekiq_queue.rb"}, lacks: works("ruby", "-e", "require 'sidekiq'"),
		waiting: "queue:QUEUE", taken: []string{"retry"}, id: regexp.MustCompile(`"jid":"(\w+)"`),
	},
	{
		name: "Celery", command: []string{"/usr/bin/python3", "-B", "celery_queue.py"}, lacks: works("/usr/bin/python3", "-c", "import celery, redis"),
		waiting: "QUEUE", taken: []string{"unacked"}, id: regexp.MustCompile(`"id": "([\w-]+)"`),
	},
	{
		name: "RQ", command: []string{"/usr/bin/python3", "-B", "rq_queue.py"}, lacks: works("/usr/bin/python3", "-c", "import rq"),
		waiting: "rq:queue:QUEUE", taken: []string{"rq:wip:QUEUE", "rq:failed:QUEUE"}, clone: cloneRQ,
	},
}

// jobID returns the id of the job in an element of the waiting list or of a key in taken.
func (l *library) jobID(element string) string {
	if l.id == nil {
		return element
	}
	if match := l.id.FindStringSubmatch(element); match != nil {
		return match[1]
	}
	return ""
}

var uuidPattern = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// elementCloner returns a function that makes element number n of the waiting list from the first one. Sequential ids continue. In other elements the job id
// and every UUID, such as Celery's delivery tag, end in n.
func (l *library) elementCloner(first string) func(n int) string {
	if first == "1" {
		return strconv.Itoa
	}
	const digits, mark = 8, "\x00"
	template := first
	for _, unique := range append(uuidPattern.FindAllString(first, -1), l.jobID(first)) {
		template = strings.ReplaceAll(template, unique, unique[:len(unique)-digits]+mark)
	}
	return func(n int) string { return strings.ReplaceAll(template, mark, fmt.Sprintf("%0*d", digits, n)) }
}

// cloner adds the commands to a pipeline that store a batch of jobs, except for their elements in the waiting list.
type cloner func(p redis.Pipeliner, ids []string)

// cloneHash clones jobs that are hashes whose names end in the job id.
func cloneHash(ctx context.Context, c *redis.Client, prefix, first string) (cloner, error) {
	fields, err := c.HGetAll(ctx, prefix+first).Result()
	return func(p redis.Pipeliner, ids []string) {
		for _, id := range ids {
			p.HSet(ctx, prefix+id, fields)
		}
	}, err
}

func cloneBull(ctx context.Context, c *redis.Client, queue, first string) (cloner, error) {
	clone, err := cloneHash(ctx, c, "bull:"+queue+":", first)
	return func(p redis.Pipeliner, ids []string) {
		clone(p, ids)
		p.IncrBy(ctx, "bull:"+queue+":id", int64(len(ids)))
	}, err
}

func cloneBullMQ(ctx context.Context, c *redis.Client, queue, first string) (cloner, error) {
	clone, err := cloneBull(ctx, c, queue, first)
	capacity := 10000 // BullMQ trims its event stream to this length
	return func(p redis.Pipeliner, ids []string) {
		clone(p, ids)
		for _, id := range ids[:min(capacity, len(ids))] {
			p.XAdd(ctx, &redis.XAddArgs{Stream: "bull:" + queue + ":events", Values: []string{"event", "waiting", "jobId", id}})
			capacity--
		}
	}, err
}

func cloneBeeQueue(ctx context.Context, c *redis.Client, queue, first string) (cloner, error) {
	data, err := c.HGet(ctx, "bq:"+queue+":jobs", first).Result()
	return func(p redis.Pipeliner, ids []string) {
		var fields []string
		for _, id := range ids {
			fields = append(fields, id, data)
		}
		p.HSet(ctx, "bq:"+queue+":jobs", fields)
		p.IncrBy(ctx, "bq:"+queue+":id", int64(len(ids)))
	}, err
}

func cloneLaravel(ctx context.Context, _ *redis.Client, queue, _ string) (cloner, error) {
	return func(p redis.Pipeliner, ids []string) {
		p.RPush(ctx, "queues:"+queue+":notify", slices.Repeat([]string{"1"}, len(ids)))
	}, nil
}

func cloneRQ(ctx context.Context, c *redis.Client, _, first string) (cloner, error) {
	return cloneHash(ctx, c, "rq:job:", first)
}
