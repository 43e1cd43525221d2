package compat

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

// runRedsync lets eight compete for a lock.
func runRedsync(t *testing.T, c *course, home place) {
	client := redis.NewClient(&redis.Options{Addr: fmt.Sprintf("%s:%d", home.Host, home.Port), DB: home.Database})
	defer func() { _ = client.Close() }()
	locks := redsync.New(goredis.NewPool(client))
	var group sync.WaitGroup
	var rounds atomic.Int64
	var held atomic.Pointer[time.Time] // when the lock of the current holder expires
	for me := range int64(8) {
		group.Go(func() {
			for {
				select {
				case <-c.stop:
					return
				default:
				}
				mutex := locks.NewMutex("lock", redsync.WithExpiry(3*time.Second), redsync.WithRetryDelay(20*time.Millisecond))
				if err := mutex.LockContext(t.Context()); err != nil {
					continue // somebody else has it
				}
				until := mutex.Until() // a client that is delayed beyond this no longer holds the lock
				if other := held.Swap(&until); other != nil && min(time.Until(until), time.Until(*other)) > 0 {
					c.tell("wrong", fmt.Sprintf("%d has the lock, and so has another client until %v", me+1, *other))
				}
				round := fmt.Sprint(rounds.Add(1))
				c.tell("added", round)
				time.Sleep(2 * time.Millisecond) // real time: how long the lock is held
				c.tell("done", round)
				held.CompareAndSwap(&until, nil)
				if ok, err := mutex.UnlockContext(t.Context()); !ok || err != nil {
					c.tell("error", fmt.Sprintf("unlock: %v, %v", ok, err)) // it expires
				}
			}
		})
	}
	group.Wait()
}
