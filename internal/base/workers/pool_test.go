package workers_test

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/internal/base/workers"
)

func TestTasksOverlapUpToTheLimit(t *testing.T) {
	const limit, tasks = 4, 100
	pool, release := workers.New(limit), make(chan struct{})
	var first sync.WaitGroup
	var begun atomic.Int32
	first.Add(limit)
	for range tasks {
		pool.Go(func() {
			if begun.Add(1) <= limit {
				first.Done()
			}
			<-release
		})
	}
	first.Wait()
	if got := begun.Load(); got != limit {
		t.Errorf("%d tasks run at once, want %d", got, limit)
	}
	close(release)
	pool.Close()
	pool.Go(func() { begun.Add(1) })
	if got := begun.Load(); got != tasks+1 {
		t.Errorf("%d tasks have run, want %d and one after Close", got, tasks)
	}
}

func TestIdleGoroutinesTakeLaterTasks(t *testing.T) {
	pool, results := workers.New(2), make(chan int)
	defer pool.Close()
	for want := range 1000 {
		pool.Go(func() { results <- want })
		if got := <-results; got != want {
			t.Fatalf("got %d, want %d", got, want)
		}
	}
}
