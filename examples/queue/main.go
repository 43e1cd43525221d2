// Queue is a job queue that loses no job when a node or a worker is killed. With arguments, it enqueues them as jobs.
// Without, it runs a worker.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"strings"
	"time"

	"github.com/katakv/katakv/client"
)

// The hash tag {jobs} keeps all keys of the queue in one shard.
const (
	waiting = "{jobs}:waiting"
	done    = "{jobs}:done" // a hash that counts the completions of each job
)

func main() {
	addrs := flag.String("addr", "127.0.0.1:7201,127.0.0.1:7202,127.0.0.1:7203", "cluster ports")
	name := flag.String("name", "worker-1", "unique worker name; reuse it after a crash")
	duration := flag.Duration("work", 100*time.Millisecond, "time that a job takes")
	flag.Parse()

	// There is no retry loop in this program. The client finds the new leader, and applies a retried write only once.
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: strings.Split(*addrs, ",")})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	if flag.NArg() == 0 {
		log.Fatal(work(ctx, c, "{jobs}:active:"+*name, *duration))
	}
	for _, job := range flag.Args() {
		if _, err := c.RPush(ctx, waiting, []byte(job)); err != nil {
			log.Fatal(err)
		}
	}
}

// work runs jobs until an error occurs. A job stays in the worker's active list until it is complete, so a restarted
// worker finds it there.
func work(ctx context.Context, c *client.Client, active string, duration time.Duration) error {
	for {
		job, err := c.LIndex(ctx, active, 0)
		if err == nil && job == nil {
			job, err = c.BLMove(ctx, waiting, active, client.Left, client.Right, 5*time.Second)
		}
		if err != nil {
			return err
		}
		if job == nil {
			continue // the queue is empty
		}

		time.Sleep(duration) // the real work goes here; it runs again if the worker crashes

		// Record the result and remove the job atomically.
		var finish client.Batch
		finish.HIncrBy(done, string(job), 1)
		finish.LRem(active, 1, job)
		if _, err := c.Transact(ctx, &finish); err != nil {
			return err
		}
		fmt.Printf("done %s\n", job)
	}
}
