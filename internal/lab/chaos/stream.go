package chaos

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/workload"
)

const (
	// streamsPerKind is the number of counters, and that of logs of appends.
	streamsPerKind = 4

	// streamPause is the mean time between two writes of a stream. It keeps the key small, which lives as long as the
	// run.
	streamPause = 60 * time.Millisecond
)

// stream is a test client that increments one counter, or appends to one string, for the whole scenario. The final
// value shows whether each write was applied exactly once. It is unrelated to Redis streams.
type stream struct {
	workload.Writer // used by the stream's goroutine while it runs
	connection      connection
	rng             *rand.Rand
}

// newStreams returns the test clients that each write one key for the whole run, to detect lost or duplicated writes.
// Half of them increment a counter, and half append to a string. On KataKV, half of each kind retry under request ids.
func newStreams(c *clientsConfig, plain []string) []*stream {
	var streams []*stream
	for i := range 2 * streamsPerKind {
		kind, name := check.IncrBy, "counter"
		if i%2 == 1 {
			kind, name = check.Append, "log"
		}
		shard := c.shards[i%len(c.shards)]
		s := &stream{
			Writer: workload.Writer{Key: shard.slots.Key(fmt.Sprintf("%s:%d", name, i)), Kind: kind},
			connection: &plainConnection{
				addrs: plain, addrIndex: i, options: client.Options{Timeout: clientTimeouts[1]},
				tally: c.tally,
			},
			// The offset keeps these random sequences apart from the workers', which use their client numbers.
			rng: rand.New(rand.NewPCG(c.seed, 1<<32+uint64(i))),
		}
		if i/2%2 == 1 && !c.otherStore { // half of each kind
			s.connection = &retryConnection{
				connection: s.connection, name: fmt.Sprintf("stream-%d", i), rng: s.rng,
				tally: c.tally,
			}
		}
		streams = append(streams, s)
	}
	return streams
}

// run increments the stream's counter, or appends to its string, at random intervals until the clients are halted. It
// records each write that was sent, so that the key's final value can be checked for lost or duplicated writes.
func (s *stream) run(w *clients) {
	ctx := context.Background() // as in worker.run
	defer s.connection.close()
	for w.wait(time.Duration(s.rng.Int64N(int64(2 * streamPause)))) {
		c := &call{op: s.Next()}
		c.op.Client = streamClient
		if !s.connection.exchange(ctx, []*call{c}) {
			if !w.wait(retryPause) {
				return
			}
			continue
		}
		recordOutcome(c, w.tally)
		s.History = append(s.History, c.op)
	}
}

// Client numbers in histories, besides those of the workers.
const (
	streamClient = 1_000
	finalClient  = 2_000
)

// readThrough reads keys through one node's plain port, until all have been read or ctx ends. It returns the reads in
// the order of the keys.
func readThrough(ctx context.Context, addr string, keys []string, clientNumber int) (check.History, error) {
	return readAll(ctx, &plainConnection{addrs: []string{addr}, tally: newTally()}, keys, clientNumber)
}

// readConverged is readThrough at the weakest level: replicas answer from their own state.
func readConverged(ctx context.Context, addr string, keys []string, clientNumber int) (check.History, error) {
	return readAll(ctx, &levelConnection{
		plainConnection: plainConnection{addrs: []string{addr}, tally: newTally()},
		level:           katakv.Consistency{Level: katakv.LevelEventual},
		rng:             rand.New(rand.NewPCG(0, uint64(clientNumber))),
	}, keys, clientNumber)
}

// readAll performs the final reads of a chaos run: it GETs all keys over d in pipelines, and returns the reads as a
// history in the order of the keys. After an error it resumes at the first unread key, until ctx ends. It closes d.
func readAll(ctx context.Context, d connection, keys []string, clientNumber int) (check.History, error) {
	const depth = 64
	defer d.close()
	// A separate tally keeps these reads out of the clients' counts.
	t := newTally()
	var read check.History
	for len(keys) > 0 {
		batch := keys[:min(depth, len(keys))]
		calls := make([]*call, len(batch))
		for i, key := range batch {
			calls[i] = &call{op: operation(check.Get, []string{key})}
			calls[i].op.Client = clientNumber
		}
		sent := d.exchange(ctx, calls)
		var failed error
		for _, c := range calls {
			if failed = c.err; !sent || failed != nil {
				break
			}
			recordOutcome(c, t)
			read = append(read, c.op)
			keys = keys[1:]
		}
		if sent && failed == nil {
			continue
		}
		if err := clock.Sleep(ctx, retryPause); err != nil {
			return read, fmt.Errorf("read %s: %w", keys[0], cmp.Or(failed, err))
		}
	}
	return read, nil
}
