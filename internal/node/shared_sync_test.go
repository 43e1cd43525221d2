package node_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/httpapi"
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

// served is a lone node with sync=always, and a Redis port.
type served struct {
	*lone
	port    *server.Server
	address string
}

func newServed(t *testing.T, seed uint64) *served {
	s := &served{lone: newLone(t, seed)}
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
		Logger: slog.New(slog.DiscardHandler), SyncGate: s.SyncGate,
	})
	s.port.Start()
}

func (s *served) dial() *client.Conn {
	conn, err := client.Dial(s.t.Context(), s.address, client.Options{})
	s.must(err)
	s.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// pipeline sends commands that semicolons separate, and returns the last reply.
func (s *served) pipeline(conn *client.Conn, commands string) (last client.Value) {
	for line := range strings.SplitSeq(commands, ";") {
		s.must(conn.SendBytes(bytes.Fields([]byte(line))...))
	}
	err := conn.Flush(s.t.Context())
	for err == nil && conn.Pending() > 0 {
		last, err = conn.Receive(s.t.Context())
	}
	s.must(err)
	return last
}

// unsyncedWrite sets the key "seen" as a pipeline would that is still running.
func (s *served) unsyncedWrite() {
	s.SyncGate.Begin()
	s.must(replyError(s.do("set seen 1")))
}

// TestSharedSyncBarriers loses everything unsynced as soon as a client has learned of the key "seen".
func TestSharedSyncBarriers(t *testing.T) {
	sending := func(commands string) func(*served) {
		return func(s *served) {
			conn := s.dial()
			s.pipeline(conn, "GET seen") // a connection's first command never takes the fast path
			s.unsyncedWrite()
			s.pipeline(conn, commands)
		}
	}
	for name, observe := range map[string]func(*served){
		"own replies":     func(s *served) { s.pipeline(s.dial(), "SET other 1; DBSIZE; SET seen 1") },
		"fast read":       sending("GET seen"),
		"submitted write": sending("SET seen 1"),
		"handler":         sending("KEYS seen"),
		"message": func(s *served) {
			conn, err := net.Dial("tcp", s.address)
			s.must(err)
			defer conn.Close()
			_, err = io.WriteString(conn, "SUBSCRIBE news\r\n")
			s.must(err)
			for lines := bufio.NewScanner(conn); lines.Scan() && lines.Text() != "seen"; {
				if lines.Text() == ":1" {
					s.unsyncedWrite()
					s.PubSub.Publish(channels.ChannelKind(false), []byte("news"), []byte("seen"))
				}
			}
		},
		"HTTP": func(s *served) {
			s.unsyncedWrite()
			ctx := auth.WithUser(s.t.Context(), access.Default())
			httpapi.New(httpapi.Config{Backend: s.Node, SyncGate: s.SyncGate}).ServeHTTP(httptest.NewRecorder(),
				httptest.NewRequestWithContext(ctx, http.MethodGet, "/v1/kv/seen", nil))
		},
		"MIGRATE": func(s *served) {
			target, err := net.Listen("tcp", "127.0.0.1:0")
			s.must(err)
			defer target.Close()
			conn := s.dial()
			s.unsyncedWrite()
			host, port, _ := net.SplitHostPort(target.Addr().String())
			s.must(errors.Join(conn.Send("MIGRATE", host, port, "seen", 0, 60_000, "COPY"), conn.Flush(s.t.Context())))
			source, err := target.Accept()
			s.must(err)
			s.cut(crashfs.KeepSynced, nil)
			s.must(source.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newServed(t, 1)
			observe(s)
			s.cut(crashfs.KeepSynced, nil)
			if s.restart(); s.readNumber("get seen") != 1 {
				t.Error("a client has learned of a write that was lost")
			}
		})
	}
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
		acknowledged.Store(s.pipeline(writer, "INCR n; DBSIZE; MSET a 1 b 2 c 3; TIME; INCR n; SCAN 0; INCR n").Int)
	}
	reading.Wait()
	s.must(errors.Join(writer.Close(), reader.Close()))
	return seen
}
