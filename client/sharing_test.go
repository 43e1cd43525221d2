package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/require"
)

// crowd is how many callers wait while a node is held up.
const crowd = 50

// held is a scripted node that answers nothing of a kind before it may.
type held struct {
	*scripted
	release chan struct{}
	came    chan struct{} // gets a token when the first command is there
}

// hold starts a node that holds up commands which begin so.
func hold(t *testing.T, prefix string, answer func(command string) string) *held {
	h := &held{scripted: startInMemory(t, 1, false), release: make(chan struct{}), came: make(chan struct{}, 1)}
	h.on(func(_ int, command string) string {
		if !strings.HasPrefix(command, prefix) {
			return ""
		}
		select {
		case h.came <- struct{}{}:
		default:
		}
		<-h.release
		return answer(command)
	})
	return h
}

// valueOf answers a GET with something that only its key has.
func valueOf(command string) string {
	return bulk("value of " + command[strings.LastIndexByte(command, ' ')+1:])
}

func oneConnection(config *client.Config) { config.MaxConns = 1 }

func TestCallsThatWaitGoTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold(t, "GET", valueOf)
		c := h.open(oneConnection)
		before := h.nodes[0].reads.Load()
		var group sync.WaitGroup
		for i := range crowd {
			group.Go(func() {
				key := fmt.Sprint("key:", i)
				if got, err := c.Get(t.Context(), key); err != nil || string(got) != "value of "+key {
					t.Errorf("%s: got %q, %v", key, got, err)
				}
			})
		}
		<-h.came
		time.Sleep(50 * time.Millisecond) // until all wait
		close(h.release)
		group.Wait()
		if reads := h.nodes[0].reads.Load() - before; reads > crowd/2 {
			t.Errorf("the node read %d times for %d commands", reads, crowd)
		}
	})
}

// TestWhoLeavesHoldsNobodyUp has callers give up while they share a connection. The memory of their values is theirs again at once.
func TestWhoLeavesHoldsNobodyUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold(t, "KATA ONCE", func(command string) string {
			if strings.Contains(command, "changed") {
				return "-ERR this value was never set\r\n"
			}
			return "+OK\r\n"
		})
		c := h.open(oneConnection)
		ctx, cancel := context.WithCancel(t.Context())
		var leave, stay sync.WaitGroup
		for i := range crowd {
			leave.Go(func() {
				value := []byte("as it was")
				err := c.Set(ctx, fmt.Sprint("left:", i), value)
				copy(value, "changed!!")
				if !errors.Is(err, context.Canceled) {
					t.Errorf("got %v", err)
				}
			})
			stay.Go(func() {
				if err := c.Set(t.Context(), fmt.Sprint("stays:", i), []byte("as it was")); err != nil {
					t.Error(err)
				}
			})
		}
		<-h.came
		time.Sleep(50 * time.Millisecond)
		cancel()
		leave.Wait() // although the node answers nobody yet
		close(h.release)
		stay.Wait()
	})
}

// TestSharedConnectionEnds ends connections again and again while calls share them: each is sent again, and gets its own answer.
func TestSharedConnectionEnds(t *testing.T) {
	f := startScripted(t, 1, false)
	var mu sync.Mutex
	commands := 0
	f.on(func(_ int, command string) string {
		if !strings.HasPrefix(command, "GET") {
			return ""
		}
		mu.Lock()
		defer mu.Unlock()
		if commands++; commands%70 == 0 {
			return hangUp
		}
		return valueOf(command)
	})
	c := f.open(nil)
	var group sync.WaitGroup
	for i := range crowd {
		group.Go(func() {
			for n := range 20 {
				key := fmt.Sprint(i, ":", n)
				if got, err := c.Get(t.Context(), key); err != nil || string(got) != "value of "+key {
					t.Errorf("%s: got %q, %v", key, got, err)
				}
			}
		})
	}
	group.Wait()
}

// TestManyCallers has many goroutines write and read values of all sizes at a time.
func TestManyCallers(t *testing.T) {
	require.Integration(t)
	startCluster()
	c, err := client.Open(t.Context(), client.Config{Addresses: addresses})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var group sync.WaitGroup
	for i := range crowd {
		group.Go(func() {
			random := rand.New(rand.NewPCG(1, uint64(i)))
			key := fmt.Sprint("caller:", i)
			for range 40 {
				value := make([]byte, []int{0, 1, 100, 10_000, 100_000}[random.IntN(5)])
				for at := range value {
					value[at] = byte(random.Uint32())
				}
				if err := c.Set(t.Context(), key, value); err != nil {
					t.Error(err)
					return
				}
				if got, err := c.Get(t.Context(), key); err != nil || !bytes.Equal(got, value) {
					t.Errorf("%s: got %d bytes, %v; want the %d written", key, len(got), err, len(value))
				}
			}
		})
	}
	group.Wait()
}
