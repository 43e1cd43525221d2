package compat

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hibiken/asynq"
)

// runAsynq adds tasks that run at once, later, or again after they have failed, to two queues.
func runAsynq(t *testing.T, c *course, home place) {
	connection := asynq.RedisClientOpt{Addr: fmt.Sprintf("%s:%d", home.Host, home.Port), DB: home.Database}
	server := asynq.NewServer(connection, asynq.Config{
		Concurrency: 4, Queues: map[string]int{"urgent": 2, "default": 1}, LogLevel: asynq.FatalLevel,
		TaskCheckInterval: 50 * time.Millisecond, DelayedTaskCheckInterval: 100 * time.Millisecond,
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return 0 },
	})
	var done sync.Map
	err := server.Start(asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
		id, _ := asynq.GetTaskID(ctx)
		if retried, _ := asynq.GetRetryCount(ctx); task.Type() == "fails" && retried == 0 {
			return errors.New("on purpose")
		}
		c.tell("done", id)
		done.Store(id, true)
		return nil
	}))
	if err != nil {
		t.Error(err)
		return
	}
	defer server.Shutdown()
	client := asynq.NewClient(connection)
	defer func() { _ = client.Close() }()
	queues := map[string]string{} // of each task
	for i := 0; ; i++ {
		select {
		case <-c.stop:
			awaitAsynq(c, connection, queues, &done)
			return
		case <-time.After(20 * time.Millisecond): // real time: paces the load
		}
		id, kind, queue := fmt.Sprint("task-", i), "works", "default"
		options := []asynq.Option{asynq.TaskID(id), asynq.Retention(time.Hour)} // the id makes a repetition harmless
		switch i % 4 {
		case 1:
			options = append(options, asynq.ProcessIn(200*time.Millisecond))
		case 2:
			kind = "fails"
		case 3:
			queue = "urgent"
		}
		for {
			_, err := client.Enqueue(asynq.NewTask(kind, nil), append(options, asynq.Queue(queue))...)
			if err == nil || errors.Is(err, asynq.ErrTaskIDConflict) {
				break
			}
			c.tell("error", err.Error())
			time.Sleep(50 * time.Millisecond) // real time: retry backoff
		}
		queues[id] = queue
		c.tell("added", id)
	}
}

// awaitAsynq waits for all tasks. Those whose delivery was lost with a connection are active, and run a minute later.
func awaitAsynq(c *course, connection asynq.RedisClientOpt, queues map[string]string, done *sync.Map) {
	inspector := asynq.NewInspector(connection)
	defer func() { _ = inspector.Close() }()
	for id, queue := range queues {
		isDone := func() bool {
			_, ok := done.Load(id)
			return ok
		}
		for !holdsWithin(5*time.Second, isDone) {
			info, err := inspector.GetTaskInfo(queue, id)
			if err == nil && info.State == asynq.TaskStateActive {
				c.tell("kept", id)
				break
			}
			if c.stalled() {
				c.tell("wrong", fmt.Sprintf("task %s is %+v, %v", id, info, err))
				break
			}
		}
	}
}
