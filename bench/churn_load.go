package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/bench"
)

const (
	churnConnections  = 16  // for each workload
	churnValueBytes   = 512 // of a job or cache entry
	churnCacheSeconds = 20  // the longest TTL
	churnFillPipeline = 256
)

// churnWorkload keeps its amount of live data constant.
type churnWorkload struct {
	name string
	// add creates the item with a number; the fill calls it for each item.
	add func(c *churnClient, item int)
	// step is repeated in a closed loop. It gets the number of an item that has never existed.
	step func(c *churnClient, item int)
}

var churnWorkloads = []churnWorkload{
	{"list queue", addJob, func(c *churnClient, item int) {
		addJob(c, item)
		job := c.write("RPOP", "jobs").Bytes
		c.expect(len(c.do("HGET", job, "data").Bytes) == churnValueBytes, "a queued job has no data")
		c.write("DEL", job)
	}},
	{"delayed queue", addDelayed, func(c *churnClient, item int) {
		addDelayed(c, item)
		c.expect(len(c.write("ZPOPMIN", "delayed").Elems) > 0, "the delayed queue is empty")
	}},
	{"leaderboard", addScore, func(c *churnClient, _ int) {
		player := c.random.IntN(c.items)
		addScore(c, player)
		c.expect(!c.do("ZREVRANK", "scores", element(player)).IsNull(), "a player has no rank")
		c.do("ZREVRANGE", "scores", 0, 9)
	}},
	{"cache", addCached, func(c *churnClient, _ int) {
		if item := c.random.IntN(c.items); c.do("GET", fmt.Sprint("cache:", item)).IsNull() {
			addCached(c, item)
		}
	}},
}

func addJob(c *churnClient, item int) {
	job := fmt.Sprint("job:", item)
	c.write("HSET", job, "data", c.value())
	c.write("LPUSH", "jobs", job)
}

func addDelayed(c *churnClient, item int) { c.write("ZADD", "delayed", item, element(item)) }

func addScore(c *churnClient, item int) {
	c.write("ZINCRBY", "scores", c.random.IntN(1000), element(item))
}

func addCached(c *churnClient, item int) {
	c.write("SET", fmt.Sprint("cache:", item), c.value(), "EX", 1+c.random.IntN(churnCacheSeconds))
}

// churnCounts are the commands of one workload in one interval.
type churnCounts struct {
	latencies    bench.Histogram
	writtenBytes int // of the arguments of writes
}

// churnMeter is shared by the connections of a workload.
type churnMeter struct {
	sync.Mutex
	churnCounts
}

// take returns the counts and starts the next interval.
func (m *churnMeter) take() (counts churnCounts) {
	m.Lock()
	defer m.Unlock()
	counts, m.churnCounts = m.churnCounts, churnCounts{}
	return counts
}

// churnClient is one connection. Its first error cancels the benchmark.
type churnClient struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	conn   *client.Conn
	random *rand.Rand
	items  int
	meter  *churnMeter // nil during the fill, which pipelines its writes
}

func (c *churnClient) check(err error) {
	if err != nil {
		c.cancel(err)
	}
}

func (c *churnClient) expect(ok bool, problem string) {
	if !ok {
		c.cancel(errors.New(problem))
	}
}

// value returns incompressible bytes, so that compression does not hide write amplification.
func (c *churnClient) value() []byte {
	value := make([]byte, 0, churnValueBytes)
	for len(value) < churnValueBytes {
		value = binary.LittleEndian.AppendUint64(value, c.random.Uint64())
	}
	return value
}

func (c *churnClient) fill(w churnWorkload) {
	for item := 0; item < c.items && c.ctx.Err() == nil; item++ {
		if w.add(c, item); c.conn.Pending() >= churnFillPipeline || item == c.items-1 {
			c.check(c.conn.Flush(c.ctx))
			for range c.conn.Pending() {
				_, err := c.conn.Receive(c.ctx)
				c.check(err)
			}
		}
	}
}

func (c *churnClient) write(args ...any) client.Value {
	if c.meter == nil {
		c.check(c.conn.Send(args...))
		return client.Value{}
	}
	size := 0
	for _, arg := range args[1:] {
		if data, ok := arg.([]byte); ok {
			size += len(data)
		} else {
			size += len(fmt.Sprint(arg))
		}
	}
	return c.timed(size, args)
}

func (c *churnClient) do(args ...any) client.Value { return c.timed(0, args) }

func (c *churnClient) timed(writtenBytes int, args []any) client.Value {
	sent := time.Now()
	reply, err := c.conn.Do(c.ctx, args...)
	took := time.Since(sent)
	if err != nil {
		c.cancel(fmt.Errorf("%s: %w", args[0], err))
	}
	c.meter.Lock()
	defer c.meter.Unlock()
	c.meter.latencies.Record(took, 1)
	c.meter.writtenBytes += writtenBytes
	return reply
}
