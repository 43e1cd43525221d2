package compat

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ThreeDotsLabs/watermill-redisstream/pkg/redisstream"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
)

// backlogDriver calls a queue library.
type backlogDriver interface {
	// check says what is not installed.
	check() error
	// fill stores b.jobs waiting jobs, and returns the name of the queue and the key that lists them.
	fill(t *testing.T, b *backlog) (queue, waiting string)
	// operate returns the result of an operation, or zero if it has none.
	operate(t *testing.T, b *backlog, operation string) (int, error)
}

// programDriver runs the library's program in the directory backlogs, which is named like that in queues.
type programDriver struct{ *library }

func programOf(name string) programDriver {
	return programDriver{&libraries[slices.IndexFunc(libraries, func(l library) bool { return l.name == name })]}
}

func (d programDriver) check() error { return d.lacks() }

func (d programDriver) fill(t *testing.T, b *backlog) (queue, waiting string) {
	q := newQueue(t, d.library, b.to.plain[0], 0, b.jobs)
	return q.id, q.key(q.waiting)
}

func (d programDriver) operate(t *testing.T, b *backlog, operation string) (int, error) {
	home := split(t, b.to.plain[0])
	setup, err := json.Marshal(map[string]any{"host": home.Host, "port": home.Port, "queue": b.queue, "jobs": b.jobs, "operation": operation})
	if err != nil {
		return 0, err
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), d.command[0], append(slices.Clone(d.command[1:]), string(setup))...)
	cmd.Dir, cmd.Stderr = "backlogs", &stderr
	out, err := cmd.Output()
	if err != nil {
		return 0, fmt.Errorf("%w: %.1000s%.1000s", err, out, stderr.String())
	}
	return strconv.Atoi("0" + strings.TrimSpace(string(out)))
}

type asynqDriver struct{}

func (asynqDriver) check() error { return nil }

func (asynqDriver) fill(t *testing.T, b *backlog) (queue, waiting string) {
	const prefix = "asynq:{default}:"
	ctx, id := t.Context(), func(n int) string { return fmt.Sprintf("%036d", n) } // as long as a UUID
	_, err := asynq.NewClientFromRedisClient(b.client).Enqueue(asynq.NewTask("send", []byte("alice@example.com")), asynq.TaskID(id(0)))
	mustSucceed(t, err)
	fields, err := b.client.HGetAll(ctx, prefix+"t:"+id(0)).Result()
	mustSucceed(t, err)
	first := fields["msg"]
	b.pipeline(t, b.jobs-1, func(p redis.Pipeliner, n int) {
		fields["msg"] = strings.Replace(first, id(0), id(n+1), 1)
		p.HSet(ctx, prefix+"t:"+id(n+1), fields)
		p.LPush(ctx, prefix+"pending", id(n+1))
	})
	return "default", prefix + "pending"
}

func (asynqDriver) operate(_ *testing.T, b *backlog, operation string) (int, error) {
	inspector := asynq.NewInspectorFromRedisClient(b.client)
	return map[string]func(queue string) (int, error){
		"ListPendingTasks": func(queue string) (int, error) {
			tasks, err := inspector.ListPendingTasks(queue, asynq.PageSize(b.jobs))
			return len(tasks), err
		},
		"RunAllRetryTasks":        inspector.RunAllRetryTasks,
		"DeleteAllPendingTasks":   inspector.DeleteAllPendingTasks,
		"ArchiveAllPendingTasks":  inspector.ArchiveAllPendingTasks,
		"DeleteAllCompletedTasks": inspector.DeleteAllCompletedTasks,
		"DeleteQueue":             func(queue string) (int, error) { return 0, inspector.DeleteQueue(queue, true) },
	}[operation](b.queue)
}

// watermillDriver has one operation, because Watermill's only maintenance is to trim a stream when it publishes.
type watermillDriver struct{}

func (watermillDriver) check() error { return nil }

func (watermillDriver) fill(t *testing.T, b *backlog) (queue, waiting string) {
	const topic = "orders"
	b.pipeline(t, b.jobs, func(p redis.Pipeliner, n int) {
		values, err := redisstream.DefaultMarshallerUnmarshaller{}.Marshal(topic, message.NewMessage(strconv.Itoa(n), []byte("order")))
		mustSucceed(t, err)
		p.XAdd(t.Context(), &redis.XAddArgs{Stream: topic, Values: values})
	})
	return topic, topic
}

// operate publishes until the backlog is gone. Trimming is approximate: each message removes a limited number of
// entries, and in Redis only whole nodes. These messages are so large that each has a node of its own.
func (watermillDriver) operate(t *testing.T, b *backlog, _ string) (int, error) {
	const nodeBytes, leastTrimmed = 4096, 1000
	publisher, err := redisstream.NewPublisher(redisstream.PublisherConfig{Client: b.client, DefaultMaxlen: 1}, nil)
	for n := 0; n <= b.jobs/leastTrimmed && err == nil && b.length(t, b.waiting) > 1; n++ {
		err = publisher.Publish(b.queue, message.NewMessage("new", make([]byte, nodeBytes)))
	}
	return 0, err
}
