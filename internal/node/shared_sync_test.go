package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/api/server/clusterinfo"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/testbed/crashfs"
	"github.com/katakv/katakv/internal/testbed/require"
)

type redisBackend struct {
	*node.Node
	*mapchange.Changer
	*channels.Broker
	*tracking.Reporter
}

func (redisBackend) Info() []monitoring.InfoSection { return nil }
func (redisBackend) Peers() []clusterinfo.Peer      { return nil }

// served is a lone node with sync=always, one shard, and a Redis port.
type served struct {
	*lone
	port    *server.Server
	address string
}

func newServed(t *testing.T, seed uint64) *served {
	s := &served{lone: newLone(t, seed, 1)}
	s.cut(crashfs.KeepAll, nil)
	s.restart()
	t.Cleanup(func() { s.port.Stop() })
	return s
}

// restart recovers from the last cut.
func (s *served) restart() {
	if s.port != nil {
		s.port.Stop()
	}
	s.recover(node.SyncAlways)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	s.must(err)
	s.address, s.port = listener.Addr().String(), server.New(server.Config{
		Listener: listener, Mode: router.Forward, Backend: redisBackend{s.Node, s.Changes, s.PubSub, s.Invalidations},
		Logger: slog.New(slog.DiscardHandler), Confirm: s.Confirm,
	})
	s.port.Start()
}

func (s *served) dial() *client.Conn {
	conn, err := client.Dial(s.t.Context(), s.address, client.Options{})
	s.must(err)
	s.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// send sends commands that semicolons separate.
func (s *served) send(conn *client.Conn, commands string) {
	for line := range strings.SplitSeq(commands, ";") {
		s.must(conn.SendBytes(bytes.Fields([]byte(line))...))
	}
	s.must(conn.Flush(s.t.Context()))
}

// pipeline is send, and returns the last reply.
func (s *served) pipeline(conn *client.Conn, commands string) (last client.Value) {
	for s.send(conn, commands); conn.Pending() > 0; {
		var err error
		last, err = conn.Receive(s.t.Context())
		s.must(err)
	}
	return last
}

// TestSharedSyncBarriers loses everything unsynced as soon as a pipeline has its replies.
func TestSharedSyncBarriers(t *testing.T) {
	for _, pipeline := range []string{
		"SET other 1; DBSIZE; SET seen 1",
		"WATCH a; MULTI; SET a 1; SET seen 1; EXEC; SCRIPT HELP",
		"SET other 1; TIME; MULTI; SET a 1; SET seen 1; EXEC",
		"SELECT 1; SET seen 1; MOVE seen 0",
	} {
		t.Run(pipeline, func(t *testing.T) {
			t.Parallel()
			s := newServed(t, 1)
			s.pipeline(s.dial(), pipeline)
			s.cut(crashfs.KeepSynced, nil)
			if s.restart(); s.readNumber("get seen") != 1 {
				t.Error("a client has learned of a write that was lost")
			}
		})
	}
}

func TestPublishCountsTheSubscriptionsOfItsPipeline(t *testing.T) {
	t.Parallel()
	s := newServed(t, 1)
	for _, publish := range []string{"PUBLISH c m", `EVAL "return redis.call('publish', 'c', 'm')" 0`} {
		conn, err := net.Dial("tcp", s.address)
		s.must(err)
		const rounds = 20
		round := "SET a 1\nSUBSCRIBE c\nECHO count\n" + publish + "\nUNSUBSCRIBE\n"
		_, err = io.WriteString(conn, "HELLO 3\n"+strings.Repeat(round, rounds)+"QUIT\n")
		s.must(err)
		replies, err := io.ReadAll(conn)
		s.must(errors.Join(err, conn.Close()))
		if got := bytes.Count(replies, []byte("count\r\n:1\r\n")); got != rounds {
			t.Errorf("%s: counted the subscriber %d times, want %d", publish, got, rounds)
		}
	}
}

// sharedSyncSteps are parts of pipelines. Each # stands for one of a few numbers.
var sharedSyncSteps = []string{
	"SET k# #", "INCR k#", "DEL k# k#", "MSET k# 1 k# 2", "GET k#", "MGET k# k#", "RENAME k# k#", "UNKNOWN",
	"DBSIZE", "KEYS k*", "SCAN 0 MATCH k* COUNT 10000", "SELECT #", "MOVE k# #", "COPY k# k# DB # REPLACE", "RESET",
	"WATCH k#; INCR k#; MULTI; INCR k#; INCR k#; EXEC", "MULTI; GET k#; LLEN l#; EXEC", "MULTI; DBSIZE; EXEC",
	"MULTI; SELECT #; INCR k#; EXEC", "RPUSH l0 #; BLPOP l# l0 0", "RPUSH l0 #; BRPOPLPUSH l0 l# 0", "PUBLISH c m",
	"EVAL return(redis.call('incr',KEYS[1])) 1 k#", "EVAL_RO return(redis.call('get',KEYS[1])) 1 k#",
	"SCRIPT LOAD return", "SCRIPT FLUSH", "EVALSHA 63143b6f8007b98c53ca2149822777b3566f9241 0",
	"SADD large x#; SINTERCARD 1 large", "SETRANGE long 70000 #; GET long", "SELECT 2; FLUSHDB",
	"WATCH k#; MULTI; RENAME k# k#; EVAL return(redis.call('incr','k#')+redis.call('dbsize')) 0; EXEC", "SWAPDB 1 2",
	"MULTI; INCR k#; INCR other; EVAL return(" + strings.Repeat("redis.call('get',1+", 15) + "#" + strings.Repeat(")", 16) + " 0; EXEC",
	"SETRANGE huge 3000000 #; READWRITE; GET huge; READWRITE; INCR k#; READWRITE; MULTI; GET k#; GET huge; EXEC",
	"MULTI; INCR k#; SINTERSTORE copy large; DEL copy; EXEC",
	"INFO keyspace", "SREM large x# #", "READWRITE; SINTERCARD 1 large; READWRITE", "KEYS *999",
	"WATCH large k#; SET k# 1; DEL k#; MULTI; SINTERCARD 1 large; EXEC",
	"WATCH {large}#; SET {large}# 1; DEL {large}#; MULTI; SINTERCARD 1 large; EXEC",
	"READWRITE; EVAL_RO return(table.getn(redis.call('smembers','large'))+redis.call('dbsize')) 0; READWRITE",
	"READWRITE; EVALSHA_RO 63143b6f8007b98c53ca2149822777b3566f9241 0",
}

// TestSharedSyncChangesNoReply compares random pipelines with the same commands sent singly. Database 0 has too many
// keys and elements for a core to read.
func TestSharedSyncChangesNoReply(t *testing.T) {
	t.Parallel()
	for _, seed := range require.Seeds(t, 1) {
		s := newServed(t, seed)
		pipelined, single := s.dial(), newServed(t, seed).dial()
		for _, conn := range []*client.Conn{pipelined, single} {
			_, err := conn.Do(t.Context(), "EVAL",
				"for i = 1, 5000 do redis.call('set', i, i) redis.call('sadd', 'large', i) end return 1", 0)
			s.must(err)
		}
		for range 50 {
			lines := s.randomPipeline()
			s.send(pipelined, lines)
			for line := range strings.SplitSeq(lines, ";") {
				s.send(single, line)
				got, gotErr := pipelined.Receive(t.Context())
				want, wantErr := single.Receive(t.Context())
				if !reflect.DeepEqual(got, want) || fmt.Sprint(gotErr) != fmt.Sprint(wantErr) {
					t.Fatalf("seed %d: %s of %q: got %v, %v, want %v, %v", seed, line, lines, got, gotErr, want, wantErr)
				}
			}
		}
	}
}

func (s *served) randomPipeline() string {
	steps := make([]string, 20)
	for i := range steps {
		steps[i] = sharedSyncSteps[s.rng.IntN(len(sharedSyncSteps))]
	}
	return strings.Map(func(r rune) rune {
		if r == '#' {
			return '0' + s.rng.Int32N(3)
		}
		return r
	}, strings.Join(steps, ";"))
}

// TestSharedSyncPowerCuts cuts the power at a random disk operation, while pipelines raise a counter that another client
// reads.
func TestSharedSyncPowerCuts(t *testing.T) {
	seeds, cuts := 1, 5
	if require.Full() {
		seeds, cuts = 20, 25
	}
	for _, seed := range require.Seeds(t, seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			s := newServed(t, seed)
			for range cuts {
				seen := s.countUntilCut()
				if s.restart(); s.readNumber("get n") < seen {
					t.Fatalf("the counter is %d, but a client has seen %d", s.readNumber("get n"), seen)
				}
				if a, b := s.readNumber("get a"), s.readNumber("get b"); a != b {
					t.Fatalf("half of a transaction: got %d and %d", a, b)
				}
			}
		})
	}
}

// countUntilCut returns the highest count that a client had seen when the power failed.
func (s *served) countUntilCut() (seen int64) {
	var acknowledged, read atomic.Int64
	var failed atomic.Bool
	writer, reader := s.dial(), s.dial()
	left, rng := s.rng.IntN(100), rand.New(rand.NewPCG(s.rng.Uint64(), 0))
	s.onDisk(func(errorfs.Op) {
		if left--; left == -1 {
			seen = max(acknowledged.Load(), read.Load())
			s.cutLocked(crashfs.KeepSome, rng)
			failed.Store(true)
		}
	})
	var reading sync.WaitGroup
	reading.Go(func() {
		for !failed.Load() && reader.Err() == nil {
			value, _ := reader.Do(s.t.Context(), "GET", "n")
			n, _ := strconv.ParseInt(value.Text(), 10, 64)
			read.Store(n)
		}
	})
	for !failed.Load() {
		acknowledged.Store(s.pipeline(writer, "INCR n; DBSIZE; WATCH a; MULTI; INCR a; INCR b; EXEC; "+
			"COPY n n DB 2 REPLACE; INCR n; SCAN 0; INCR n").Int)
	}
	reading.Wait()
	s.must(errors.Join(writer.Close(), reader.Close()))
	return seen
}
