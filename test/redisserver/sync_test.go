package redisserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/test/harness"
)

func TestSyncEverySecond(t *testing.T) {
	s := newServer(t, "KATAKV_SYNC=everysec")
	s.start("appendfsync always")
	s.want(`CONFIG GET appendfsync => "everysec"
		SET synced 1 => OK
		WAITAOF 1 0 0 => 1,0
		SET unsynced 2 => OK`)
	const want = ":1\r\n*2\r\n$1\r\nq\r\n$3\r\njob\r\n:1\r\n*2\r\n:1\r\n:0\r\n:2\r\n+OK\r\n"
	got := s.exchange("RPUSH q job; BLPOP q 0; INCR n; WAITAOF 1 0 0; INCR n")
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	s.env = append(s.env, "KATAKV_SYNC=always")
	s.start("appendfsync everysec") // after kill -9
	s.want(`CONFIG GET appendfsync => "always"
		GET unsynced => "2"
		GET n => "2"`)
}

// betweenWrites has commands that end a batch, and a part of their raw replies.
var betweenWrites = map[string]string{
	"DBSIZE": ":", "KEYS n": "*1\r\n", "SCAN 0": "*2\r\n", "RANDOMKEY": "$", "TIME": "*2\r\n",
	"INFO clients": "connected_clients", "CLIENT INFO": "addr=", "CONFIG GET maxmemory": "maxmemory",
	"HELLO 2": "version", "RESET": "+RESET", "SCRIPT LOAD return": "$40\r\n",

	"TIME; WAITAOF 1 0 0":                                 "*2\r\n:1\r\n:0\r\n",
	"WATCH n; MULTI; SET a 1; EXEC":                       "*1\r\n+OK\r\n",
	"MULTI; SET a 1; TIME; EXEC":                          "*2\r\n+OK\r\n*2\r\n",
	"MULTI; GET n; HGETALL h; EXEC":                       "*0\r\n",
	"RPUSH q job; BLPOP q 0":                              "job",
	"RPUSH q job; BLPOP empty q 0":                        "job",
	"RPUSH q job; BRPOPLPUSH q taken 0":                   "job",
	"XADD s * f v; XREAD COUNT 1 BLOCK 0 STREAMS s t 0 0": "$1\r\nf\r\n",
	"COPY n n DB 2 REPLACE":                               ":1\r\n",
	"SELECT 3; SET a 1; FLUSHDB; SELECT 0":                "+OK\r\n+OK\r\n+OK\r\n+OK\r\n",
	"CLIENT REPLY SKIP; GET; ECHO answered":               "answered",
	"SUBSCRIBE c; UNSUBSCRIBE":                            "unsubscribe",
	"SET m 1; MOVE m 4; SELECT 4; GETDEL m; SELECT 0":     "$1\r\n1\r\n",
	"PUBLISH c m; TIME":                                   ":0\r\n",
	"KATA JOURNEY GET n":                                  "steps",

	"FT.SEARCH ix *": "*1\r\n:0\r\n",
	"WATCH a; MULTI; SET a 1; RENAME a b; EVAL return(7) 1 c; EXEC": "+OK\r\n:7\r\n",
	"FT.INFO ix; FT._LIST":                                    "num_docs",
	"TIME; FCALL increment 1 f":                               ":",
	"TIME; EVAL_RO return(redis.call('type',KEYS[1])) 1 n":    "+string",
	"SELECT 5; SETEX t 999 1; INFO keyspace; DEL t; SELECT 0": "db5:keys=1,expires=1,",

	// Database 6 has too many keys and elements for a core to read.
	"SELECT 6; SET new 1; KEYS new*; DEL new; SELECT 0":                                  "*1\r\n$3\r\nnew\r\n",
	"SELECT 6; SADD large new; TIME; SINTERCARD 1 large; TIME; SREM large new; SELECT 0": ":1501\r\n",
}

func TestPipelinesShareASync(t *testing.T) {
	s := newServer(t)
	s.start("")
	s.want("FT.CREATE ix PREFIX 1 doc SCHEMA n NUMERIC => OK")
	conn := harness.Dial(t, s.address())
	harness.Do(t, conn, "FUNCTION", "LOAD",
		"#!lua name=l\nredis.register_function('increment', function(keys) return redis.call('incr', keys[1]) end)")
	harness.Do(t, conn, "SELECT", 6)
	harness.Do(t, conn, "EVAL", "for i = 1, 1500 do redis.call('set', i, i) redis.call('sadd', 'large', i) end", 0)
	const rounds = 20
	const most = 2 // the pipeline's sync, and that of logSyncs
	for between, want := range betweenWrites {
		// The node also syncs for other reasons, so the best attempt counts.
		harness.Eventually(t, func() error {
			before := s.logSyncs()
			got := s.exchange("DEL n;" + strings.Repeat("INCR n;"+between+";", rounds) + "INCR n")
			if strings.Contains(got, "\n-") || strings.Count(got, want) < rounds ||
				!strings.HasSuffix(got, fmt.Sprintf(":%d\r\n+OK\r\n", rounds+1)) {
				t.Fatalf("%s: got %q", between, got)
			}
			if syncs := s.logSyncs() - before; syncs > most {
				return fmt.Errorf("%s: got %d syncs, want at most %d", between, syncs, most)
			}
			return nil
		})
	}
}

// TestATransactionTakesOneSync has keys in several slots, as the pipelines of redis-py have by default.
func TestATransactionTakesOneSync(t *testing.T) {
	s := newServer(t)
	s.start("")
	const rounds = 20
	for _, before := range []string{"", "WATCH a c;"} {
		harness.Eventually(t, func() error {
			began := s.logSyncs()
			for range rounds {
				if got := s.exchange(before + "MULTI; SET a 1; SET b 1; EXEC"); !strings.Contains(got, "*2\r\n+OK\r\n+OK") {
					t.Fatalf("got %q", got)
				}
				s.exchange("GET a") // waits for a separate commit
			}
			if syncs := s.logSyncs() - began; syncs > rounds+1 {
				return fmt.Errorf("after %q: got %d syncs for %d transactions", before, syncs, rounds)
			}
			return nil
		})
	}
}

func TestSearchesAndINFOSeeTheWritesOfTheirPipeline(t *testing.T) {
	s := newServer(t)
	s.start("")
	for read, want := range map[string]string{
		"FT.SEARCH ix @n:[2,2] NOCONTENT": "*2\r\n:1\r\n", "MULTI; FT.SEARCH ix @n:[2,2] NOCONTENT; EXEC": "*2\r\n:1\r\n",
		"INFO keyspace": "db0:keys=2,", "MULTI; INFO keyspace; EXEC": "db0:keys=2,",
		"FT.INFO ix": "num_docs\r\n:2\r\n", "INFO": "db0:keys=2,",
		"FT.INFO ix; SET a 1; TIME; MULTI; INCR a; DEL doc1; EXEC; FT.SEARCH ix * NOCONTENT": "*2\r\n:1\r\n$4\r\ndoc2",
	} {
		s.want("FLUSHALL => OK\nFT.CREATE ix PREFIX 1 doc SCHEMA n NUMERIC => OK")
		if got := s.exchange("HSET doc1 n 1; TIME; HSET doc2 n 2;" + read + "; DEL doc2"); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", read, got, want)
		}
	}
}

// Within a shared sync, PUBLISH replies before its message is delivered, and so must count the subscribers itself.
func TestPublishCountsNoEndedSubscription(t *testing.T) {
	s := newServer(t)
	s.start("")
	for _, end := range []string{"UNSUBSCRIBE", "RESET"} {
		got := s.exchange("SUBSCRIBE c;" + end + "; SET a 1; PUBLISH c m; TIME; SET b 1")
		if !strings.Contains(got, "+OK\r\n:0\r\n") {
			t.Errorf("after %s: got %q, want no subscriber", end, got)
		}
	}
}

// TestRepliesPrecedeAWait checks that a shared sync ends when a blocking command has to wait.
func TestRepliesPrecedeAWait(t *testing.T) {
	s := newServer(t)
	s.start("")
	conn := harness.Dial(t, s.address())
	must(t, errors.Join(conn.Send("SET", "a", 1), conn.Send("BLPOP", "q", 0), conn.Flush(t.Context())))
	_, err := conn.Receive(t.Context())
	must(t, err)
	s.want("RPUSH q job => 1")
	if got, err := conn.Receive(t.Context()); err != nil || got.String() != "array of 2" {
		t.Errorf("got %v, %v, want the job", got, err)
	}
}

// exchange sends commands that semicolons separate, and QUIT, in one write. It returns all raw replies.
func (s *server) exchange(commands string) string {
	conn, err := net.Dial("tcp", s.address())
	must(s.t, err)
	defer conn.Close()
	var request []byte
	for line := range strings.SplitSeq(commands+";QUIT", ";") {
		request = resp.AppendCommandStrings(request, strings.Fields(line)...)
	}
	_, err = conn.Write(request)
	must(s.t, err)
	replies, err := io.ReadAll(conn)
	must(s.t, err)
	return string(replies)
}

// logSyncs returns how often the log was synced. It writes first, which brings that figure up to date.
func (s *server) logSyncs() (syncs int) {
	_, text, _ := strings.Cut(s.exchange("INCR counted; INFO everything"), "log0_syncs:")
	_, err := fmt.Sscan(text, &syncs)
	must(s.t, err)
	return syncs
}

// TestKillEndsAPipelinedScript has scripts that share their transaction with other commands of the pipeline.
func TestKillEndsAPipelinedScript(t *testing.T) {
	s := newServer(t)
	s.start("busy-reply-threshold 10")
	for before, want := range map[string]string{"PING": "1", "INCR n": "2", "INCR n; TIME; INCR n": "3"} {
		s.want("SET n 0 => OK")
		conn, killer := harness.Dial(t, s.address()), harness.Dial(t, s.address())
		for line := range strings.SplitSeq(before+"; MULTI; INCR n; EVAL while(1)do(type)(1)end 1 x; EXEC; INCR n", ";") {
			must(t, conn.SendBytes(bytes.Fields([]byte(line))...))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		t.Cleanup(cancel)
		must(t, conn.Flush(ctx))
		harness.Eventually(t, func() error {
			_, err := killer.Do(ctx, "SCRIPT", "KILL")
			return err
		})
		for left := conn.Pending(); left > 0; left-- {
			if _, err := conn.Receive(ctx); strings.Contains(fmt.Sprint(err), "killed") != (left == 2) {
				t.Fatalf("after %s: got %v with %d replies left, want only EXEC to be killed", before, err, left)
			}
		}
		s.want(fmt.Sprintf("GET n => %q", want))
	}
}
