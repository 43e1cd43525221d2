package harness

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/failover"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

// bulkConns and bulkDepth keep a small machine busy with requests that share syncs and frames.
const bulkConns = 4

const bulkDepth = 256

// Bulk is a set of keys and values that can be written, and read back, by pipelines.
type Bulk struct {
	Count      int
	ValueBytes int
	Prefix     string
	Seed       uint64
	// rewritten is how often the value of each key was replaced; nil: never.
	rewritten []int
}

// Key returns the name of key i.
func (b *Bulk) Key(i int) string { return b.Prefix + strconv.Itoa(i) }

// Value returns the value of key i: bytes of all kinds that do not compress, the same for each run of a seed.
func (b *Bulk) Value(i int) []byte {
	if b.rewritten != nil {
		i += b.rewritten[i] * b.Count
	}
	value := make([]byte, 0, b.ValueBytes+8)
	for x := b.Seed + uint64(i)*0x9e3779b97f4a7c15; len(value) < b.ValueBytes; {
		// splitmix64: https://prng.di.unimi.it/splitmix64.c
		x += 0x9e3779b97f4a7c15
		z := (x ^ x>>30) * 0xbf58476d1ce4e5b9
		z = (z ^ z>>27) * 0x94d049bb133111eb
		z ^= z >> 31
		for range 8 {
			value = append(value, byte(z))
			z >>= 8
		}
	}
	return value[:b.ValueBytes]
}

// Write stores all keys through the nodes in turn. What fails is tried again: a leader may be lost meanwhile.
func (b *Bulk) Write(t *testing.T, nodes ...*localcluster.Node) {
	t.Helper()
	b.eachBatch(t, nodes, func(conn *client.Conn, batch []int) ([]int, error) {
		for _, i := range batch {
			if err := conn.Send("SET", b.Key(i), b.Value(i)); err != nil {
				return batch, err
			}
		}
		return Receive(conn, batch, nil)
	})
}

// Read compares every key, through the nodes in turn, with what was written.
func (b *Bulk) Read(t *testing.T, nodes ...*localcluster.Node) {
	t.Helper()
	b.eachBatch(t, nodes, func(conn *client.Conn, batch []int) ([]int, error) {
		for _, i := range batch {
			if err := conn.Send("GET", b.Key(i)); err != nil {
				return batch, err
			}
		}
		return Receive(conn, batch, func(i int, value client.Value) {
			if value.IsNull() || string(value.Bytes) != string(b.Value(i)) {
				t.Errorf("%s read from %s differs from what was written: %v", b.Key(i), conn.Addr(), value)
			}
		})
	})
}

// Receive flushes and takes one reply for each element of batch; it returns those that failed with the last error.
func Receive(conn *client.Conn, batch []int, each func(int, client.Value)) (failed []int, last error) {
	ctx := context.Background() // the connection's own limits end each wait
	if err := conn.Flush(ctx); err != nil {
		return batch, err
	}
	for at, i := range batch {
		value, err := conn.Receive(ctx)
		switch {
		case err != nil && conn.Err() != nil:
			return append(failed, batch[at:]...), err
		case err != nil:
			failed, last = append(failed, i), err
		case each != nil:
			each(i, value)
		}
	}
	return failed, last
}

// eachBatch hands the numbers of all keys to exchange, in pipelines over several connections, and hands those that
// failed to it again.
func (b *Bulk) eachBatch(t *testing.T, nodes []*localcluster.Node, exchange func(*client.Conn, []int) ([]int, error)) {
	t.Helper()
	var group sync.WaitGroup
	defer group.Wait()
	for number := range bulkConns {
		group.Go(func() {
			var numbers []int
			for i := number; i < b.Count; i += bulkConns {
				numbers = append(numbers, i)
			}
			if err := ExchangeAll(nodes[number%len(nodes)].Plain, numbers, exchange); err != nil {
				t.Error(err)
			}
		})
	}
}

// ExchangeAll hands the numbers to exchange, a pipeline at a time, and those that failed again until they no longer do.
func ExchangeAll(addr string, numbers []int, exchange func(*client.Conn, []int) ([]int, error)) error {
	conn, err := client.Dial(context.Background(), addr, client.Options{PerShardOrder: true})
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	for batch := range slices.Chunk(numbers, bulkDepth) {
		deadline := time.Now().Add(Patience)
		for len(batch) > 0 {
			failed, err := exchange(conn, batch)
			if err != nil && (conn.Err() != nil || time.Now().After(deadline)) {
				return fmt.Errorf("%d requests failed in the end: %w", len(failed), err)
			}
			if batch = failed; err != nil {
				clock.SleepUnless(nil, failover.RetryPause)
			}
		}
	}
	return nil
}
