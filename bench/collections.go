package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/bench"
)

const (
	// filledAtOnce is how many elements a command adds before anything is measured.
	filledAtOnce = 1000

	// A collection of largeElements or more is read for largeWarmup before its reads are measured.
	largeElements, largeWarmup = 100_000, 3 * time.Second
)

// collectionLoad is a command on a collection of some size, which stays about as it is.
type collectionLoad struct {
	name   string
	key    string
	writes bool
	// command returns the n-th one of a connection; at is a random element.
	command func(key string, at, n int) []any
	// then are further commands of the same operation, each made from the answer to the one before.
	then []func(key string, answer client.Value) []any
}

// fills adds the elements of each collection.
var fills = map[string]func(at int) []any{
	"hash": func(at int) []any { return []any{element(at), "0123456789abcdef"} },
	"list": func(at int) []any { return []any{element(at)} },
	"set":  func(at int) []any { return []any{element(at)} },
	"zset": func(at int) []any { return []any{at, element(at)} },

	streamKind: func(at int) []any { return []any{"*", "name", element(at)} },
}

var fillCommands = map[string]string{"hash": "HSET", "list": "RPUSH", "set": "SADD", "zset": "ZADD", streamKind: "XADD"}

func element(at int) string { return "element:" + strconv.Itoa(at) }

// oneOf takes two commands in turn.
func oneOf(n int, first, second []any) []any {
	if n%2 == 0 {
		return first
	}
	return second
}

var collectionLoads = append([]collectionLoad{
	{name: "HSET", key: "hash", writes: true, command: func(key string, at, n int) []any {
		return []any{"HSET", key, element(at), "fedcba987654" + strconv.Itoa(1000+n%1000)}
	}},
	{name: "HGET", key: "hash", command: func(key string, at, _ int) []any { return []any{"HGET", key, element(at)} }},
	{name: "LPUSH, RPOP in turn", key: "list", writes: true, command: func(key string, at, n int) []any {
		return oneOf(n, []any{"LPUSH", key, element(at)}, []any{"RPOP", key})
	}},
	{name: "LINDEX", key: "list", command: func(key string, at, _ int) []any { return []any{"LINDEX", key, at} }},
	{name: "SADD, SREM in turn", key: "set", writes: true, command: func(key string, at, n int) []any {
		return oneOf(n, []any{"SADD", key, "another:" + strconv.Itoa(at)}, []any{"SREM", key, "another:" + strconv.Itoa(at)})
	}},
	{name: "ZADD", key: "zset", writes: true, command: func(key string, at, n int) []any { return []any{"ZADD", key, at + n%7, element(at)} }},
	{name: "ZRANK", key: "zset", command: func(key string, at, _ int) []any { return []any{"ZRANK", key, element(at)} }},
	{name: "ZRANGE of 10", key: "zset", command: func(key string, at, _ int) []any { return []any{"ZRANGE", key, at, at + 9} }},
	{name: "ZADD, ZPOPMIN in turn", key: "zset", writes: true, command: func(key string, at, n int) []any {
		return oneOf(n, []any{"ZADD", key, at, "job:" + strconv.FormatInt(time.Now().UnixNano(), 36)}, []any{"ZPOPMIN", key})
	}},
	{name: "a script of one HINCRBY", key: "hash", writes: true, command: func(key string, _, n int) []any {
		return []any{"EVAL", "return redis.call('HINCRBY', KEYS[1], ARGV[1], 1)", 1, key, "count:" + strconv.Itoa(n%4)}
	}},
}, streamLoads...)

// CollectionsOptions say what [MeasureCollections] measures.
type CollectionsOptions struct {
	PeersOptions
	// Sizes are those of the collections.
	Sizes []int
	// Connections work on one collection at a time. With one, the latency is that of the command; with many, speed is.
	Connections int
	// Commands are the beginnings of those to measure, such as "ZRANK", or "bytes" for what elements take; none: all.
	Commands []string
}

func (o *CollectionsOptions) wants(l *collectionLoad) bool {
	return len(o.Commands) == 0 || slices.ContainsFunc(o.Commands, func(name string) bool { return strings.HasPrefix(l.name, name) })
}

// MeasureCollections loads single collections of KataKV and of Redis as durable as it gets, and returns a table in Markdown: medians for KataKV, and
// how they compare with what Redis had in the same round. Another one tells how many bytes elements take.
func MeasureCollections(ctx context.Context, options CollectionsOptions) (table string, err error) {
	dir, remove, err := temporaryDir(options.Dir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, remove()) }()
	own, redis := filepath.Join(dir, "katakv"), filepath.Join(dir, "redis")
	if err := errors.Join(os.Mkdir(own, 0o700), os.Mkdir(redis, 0o700)); err != nil {
		return "", err
	}
	r, err := startRedis(ctx, "redis-server", "always", redis, redisMasters, redisReplicas)
	if err != nil {
		return "", err
	}
	defer r.stop()
	k, err := startKataKV(ctx, options.Binary, own)
	if err != nil {
		return "", err
	}
	defer k.stop()
	report := collectionsReport{}
	for _, size := range options.Sizes {
		if err := report.measure(ctx, options, size, r, k); err != nil {
			return "", err
		}
	}
	if options.wantsBytes() {
		if report.bytes, err = bytesReport(ctx, dir, r); err != nil {
			return "", err
		}
	}
	return report.table(), nil
}

// collection is one of a system, and who leads it.
type collection struct {
	*system
	key, addr string
}

// fillCollection makes a collection of a size, and finds out who leads it. Its key begins with a name.
func (s *system) fillCollection(ctx context.Context, name, kind string, size int) (c collection, err error) {
	c = collection{system: s, key: name + ":" + strconv.Itoa(size)}
	for _, addr := range s.addrs {
		conn, err := client.Dial(ctx, addr, client.Options{})
		if err != nil {
			return c, err
		}
		leads, err := c.fill(ctx, conn, kind, size)
		_ = conn.Close()
		if err != nil {
			return c, fmt.Errorf("fill %s: %w", c.key, err)
		}
		if leads {
			c.addr = addr
			return c, nil
		}
	}
	return c, fmt.Errorf("nobody leads %s", c.key)
}

// fill reports whether the node of a connection leads the collection, and fills it then.
func (c *collection) fill(ctx context.Context, conn *client.Conn, kind string, size int) (leads bool, err error) {
	if _, err := conn.Do(ctx, "EXISTS", c.key); err != nil {
		if _, moved := errors.AsType[*client.ReplyError](err); moved {
			return false, nil // another one leads it
		}
		return false, err
	}
	atOnce := filledAtOnce
	if kind == streamKind {
		atOnce = 1 // XADD adds no more
	}
	for from := 0; from < size && err == nil; from += atOnce {
		args := []any{fillCommands[kind], c.key}
		for at := from; at < min(from+atOnce, size); at++ {
			args = append(args, fills[kind](at)...)
		}
		err = conn.Send(args...)
		if conn.Pending() == fillDepth || from+atOnce >= size {
			err = errors.Join(err, conn.Flush(ctx))
			for err == nil && conn.Pending() > 0 {
				_, err = conn.Receive(ctx)
			}
		}
	}
	if err == nil && strings.HasPrefix(c.key, streamKind) { // not where its bytes are counted
		err = c.deliver(ctx, conn, size)
	}
	return err == nil, err
}

// prepare waits until the system has come to rest. Before reads of a large collection it fills the caches.
func (c *collection) prepare(ctx context.Context, l *collectionLoad, size, connections int) error {
	if err := c.settle(ctx); err != nil || l.writes || size < largeElements {
		return err
	}
	_, err := c.load(ctx, l, size, connections, timing{duration: largeWarmup})
	return err
}

// load runs a command in a closed loop. It returns operations a second, the servers' CPU time for each in microseconds, and the median and the 99th
// percentile of latency in milliseconds.
func (c *collection) load(ctx context.Context, l *collectionLoad, size, connections int, t timing) (m [4]float64, err error) {
	ctx, stop := context.WithTimeout(ctx, t.warmup+t.duration+time.Minute)
	defer stop()
	begin := time.Now().Add(t.warmup)
	end := begin.Add(t.duration)
	var wait sync.WaitGroup
	errs, latencies := make([]error, connections), make([]bench.Histogram, connections)
	for i := range connections {
		wait.Go(func() { errs[i] = c.work(ctx, l, size, uint64(i), begin, end, &latencies[i]) })
	}
	time.Sleep(time.Until(begin))
	before, failed := c.processorTime()
	time.Sleep(time.Until(end))
	after, failedAgain := c.processorTime()
	wait.Wait()
	if err := errors.Join(append(errs, failed, failedAgain)...); err != nil {
		return m, fmt.Errorf("%s of %s: %w", l.name, c.key, err)
	}
	for i := range latencies[1:] {
		latencies[0].Merge(&latencies[1+i])
	}
	n := float64(latencies[0].Count())
	milliseconds := func(q float64) float64 { return float64(latencies[0].Quantile(q).Microseconds()) / 1000 }
	return [4]float64{n / t.duration.Seconds(), float64((after - before).Microseconds()) / n, milliseconds(0.5), milliseconds(0.99)}, nil
}

// work is one connection. A write counts once as many replicas have it as the system wants.
func (c *collection) work(ctx context.Context, l *collectionLoad, size int, seed uint64, begin, end time.Time, latencies *bench.Histogram) error {
	conn, err := client.Dial(ctx, c.addr, client.Options{})
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	draw := rand.New(rand.NewPCG(seed, uint64(size)))
	for n := 0; ; n++ {
		sent := time.Now()
		if sent.After(end) {
			return nil
		}
		answer, err := c.call(ctx, conn, l.writes, l.command(c.key, draw.IntN(size), n))
		for _, next := range l.then {
			if err != nil {
				return err
			}
			answer, err = c.call(ctx, conn, l.writes, next(c.key, answer))
		}
		if now := time.Now(); err != nil {
			return err
		} else if sent.After(begin) && now.Before(end) {
			latencies.Record(now.Sub(sent), 1)
		}
	}
}

// call sends a command, and waits for its answer, and until as many replicas have the write as the system wants.
func (c *collection) call(ctx context.Context, conn *client.Conn, writes bool, args []any) (client.Value, error) {
	waits := writes && c.wait > 0
	err := conn.Send(args...)
	if waits {
		err = errors.Join(err, conn.Send("WAIT", c.wait, 0))
	}
	if err = errors.Join(err, conn.Flush(ctx)); err != nil {
		return client.Value{}, err
	}
	answer, err := conn.Receive(ctx)
	if err == nil && waits {
		_, err = conn.Receive(ctx)
	}
	return answer, err
}
