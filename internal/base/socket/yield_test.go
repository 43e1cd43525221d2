package socket_test

import (
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/internal/base/socket"
)

func newYielder(t *testing.T) *socket.Yielder {
	t.Helper()
	y, err := socket.NewYielder()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(y.Close)
	return y
}

// TestYieldWakesReaders uses one processor, so that no other thread polls for the reader. The scheduler does not promise
// an order of runnable goroutines, so only most rounds must succeed. With runtime.Gosched alone almost none does.
func TestYieldWakesReaders(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const rounds = 1000
	y := newYielder(t)
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	received := make(chan struct{}, 1)
	var reader sync.WaitGroup
	reader.Go(func() {
		defer close(received)
		for buffer := make([]byte, 1); ; received <- struct{}{} {
			if _, err := from.Read(buffer); err != nil {
				return
			}
		}
	})
	woken := 0
	for range rounds {
		if _, err := to.WriteString("x"); err != nil {
			t.Fatal(err)
		}
		if y.Yield(); len(received) > 0 {
			woken++
		}
		// A busy machine may suspend the reader's thread for as long as hundreds of rounds take. That must cost only one.
		<-received
	}
	_ = to.Close()
	reader.Wait()
	_ = from.Close()
	if woken < rounds/2 {
		t.Errorf("the reader had its input after %d of %d yields", woken, rounds)
	}
}

func TestConcurrentYieldsReturnBeforeAndAfterClose(t *testing.T) {
	const goroutines, yields = 4, 1000
	y := newYielder(t)
	var returned atomic.Int64
	var all sync.WaitGroup
	for range goroutines {
		all.Go(func() {
			for range yields {
				if y.Yield(); returned.Add(1) == goroutines*yields/2 {
					y.Close()
				}
			}
		})
	}
	all.Wait()
	if got := returned.Load(); got != goroutines*yields {
		t.Errorf("%d of %d yields returned", got, goroutines*yields)
	}
}
