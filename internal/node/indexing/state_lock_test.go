package indexing

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestStateLockKeepsTheOrderOfItsQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const impatient = 2
		var lock stateLock
		var queued, served []int
		var callers sync.WaitGroup
		lock.Acquire(func() {}, nil)
		for id := range 20 {
			callers.Go(func() {
				if lock.Acquire(func() { queued = append(queued, id) }, func() bool { return id != impatient }) {
					served = append(served, id)
					lock.Release()
				}
			})
		}
		time.Sleep(time.Second) // the others poll many times meanwhile
		lock.Release()
		callers.Wait()
		want := slices.DeleteFunc(queued, func(id int) bool { return id == impatient })
		if !slices.Equal(served, want) || lock.held {
			t.Errorf("got the order %v, want %v and a free lock", served, want)
		}
	})
}
