package keycopy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/paging"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/testbed/require"
)

// testServer is a Redis or Valkey with a connection to it.
type testServer struct {
	t    *testing.T
	addr string
	conn *remote.Conn
}

// serverPrograms returns the system's redis-server, and the other versions that were installed for tests, by name.
func serverPrograms(t *testing.T) map[string]string {
	t.Helper()
	programs := map[string]string{"system": require.Tool(t, "redis-server")}
	others, _ := filepath.Glob("../../../../.bin/servers/*/bin/redis-server")
	for _, program := range others {
		programs[filepath.Base(filepath.Dir(filepath.Dir(program)))] = program
	}
	return programs
}

// startTestServer starts a server. It skips the test if program is "", as for a version that is not installed.
func startTestServer(t *testing.T, program string, args ...string) *testServer {
	t.Helper()
	if program == "" {
		t.Skip("this server is not installed in .bin/servers")
	}
	process := require.RedisProcess(t, program, t.TempDir(), require.FreePort(t),
		append([]string{"--repl-diskless-sync-delay", "0"}, args...)...)
	s := &testServer{t: t, addr: process.Addr}
	require.Eventually(t, time.Minute, func() (err error) {
		s.conn, err = (&remote.Server{Addr: s.addr}).Dial(t.Context())
		return err
	})
	t.Cleanup(func() { _ = s.conn.Close() })
	return s
}

func wordsOf(text string) []any { return dump.AppendWords(nil, bytes.Fields([]byte(text))) }

// do executes a command whose words are separated by spaces.
func (s *testServer) do(format string, args ...any) client.Value {
	s.t.Helper()
	text := fmt.Sprintf(format, args...)
	reply, err := s.conn.Do(s.t.Context(), wordsOf(text)...)
	if err != nil {
		s.t.Fatalf("%.100s: %v", text, err)
	}
	return reply
}

// fill executes a command n times, with each # replaced by the number of the call.
func (s *testServer) fill(n int, template string) {
	s.t.Helper()
	var commands [][]any
	for i := 1; i <= n; i++ {
		commands = append(commands, wordsOf(strings.ReplaceAll(template, "#", strconv.Itoa(i))))
	}
	results, err := s.conn.Pipeline(s.t.Context(), false, commands...)
	if err := errors.Join(err, remote.FirstError(results)); err != nil {
		s.t.Fatal(err)
	}
}

func (s *testServer) info(section string) remote.Info {
	return remote.ParseInfo(s.do("INFO %s", section).Text())
}

func (s *testServer) value(key string) dump.Value {
	return (dump.Reader{Exact: true}).Decode(s.do("DUMP %s", key), s.do("PEXPIRETIME %s", key))
}

// draw picks a command, and replaces each # in it by a random number from 1 to n.
func draw(random *rand.Rand, n int, templates []string) string {
	text := templates[random.IntN(len(templates))]
	for strings.Contains(text, "#") {
		text = strings.Replace(text, "#", strconv.Itoa(1+random.IntN(n)), 1)
	}
	return text
}

// TestCollectorsApplyChanges reads small collections in tiny pages, with random commands between all pages. A read may
// give up, but what it returns must be the value at its last page.
func TestCollectorsApplyChanges(t *testing.T) {
	const size, rounds = 40, 24
	sorted := func() paging.Collector { return paging.New("zset", "k", paging.Options{Tracked: true}) }
	list := func() paging.Collector { return paging.New("list", "k", paging.Options{}) }
	fields := func(expiring bool) func() paging.Collector {
		return func() paging.Collector {
			return paging.New("hash", "k", paging.Options{FieldExpiry: expiring})
		}
	}
	for _, test := range []struct {
		name, server, fill string
		collector          func() paging.Collector
		changes            []string
		mayGiveUp          bool
	}{
		{"queue", "system", "RPUSH k #", list, []string{
			"RPUSH k a# b#", "LPUSH k c# d#", "LPUSHX k e", "LPOP k", "LPOP k 3", "RPOP k", "RPOP k 2", "LTRIM k 1 -2",
			"LTRIM k -38 100", "LSET k -2 f#", "LSET k 3 g#",
		}, false},
		{"list", "system", "RPUSH k #", list, []string{
			"RPUSH k #", "LPUSH k #", "LPOP k", "LPOP k", "RPOP k", "LREM k 1 2", "LREM k -1 #", "LINSERT k AFTER 3 #",
		}, true},
		{"set", "system", "SADD k m#", func() paging.Collector {
			return paging.New("set", "k", paging.Options{})
		}, []string{"SADD k m# n#", "SREM k m# n#"}, false},
		{"hash", "system", "HSET k f# #", fields(false), []string{
			"HSET k f# # g# #", "HDEL k f# g#", "HINCRBY k f# #", "HINCRBY k g# -#", "HSETNX k f# 7",
		}, false},
		{"expiring fields", "redis", "HSETEX k PXAT 3000000000050 FIELDS 1 f# #", fields(true), []string{
			"HSET k f# #", "HDEL k f#", "HINCRBY k f# #", "HPERSIST k FIELDS 2 f# f#", "HSETEX k KEEPTTL FIELDS 1 f# 1",
			"HSETEX k FXX PXAT 30000000000#0 FIELDS 1 f# 2", "HPEXPIREAT k 30000000000#0 FIELDS 2 f# f#",
			"HPEXPIREAT k 30000000000#0 GT FIELDS 2 f# f#", "HPEXPIREAT k 30000000000#0 NX FIELDS 2 f# f#",
		}, false},
		{"scores", "system", "ZADD k # m#", sorted, []string{
			"ZADD k # m# # n#", "ZREM k m#", "ZINCRBY k #.1 m#", "ZADD k GT CH # m# # m#", "ZADD k NX # m# # n#",
			"ZADD k XX LT # m# # n#", "ZADD k INCR -# m#", "ZADD k GT # m#", "ZADD k inf n#",
		}, false},
		{"priority queue", "system", "ZADD k # m#", sorted, []string{
			"ZADD k # n# # o#", "ZADD k NX # m#", "ZPOPMIN k", "ZPOPMAX k", "ZREMRANGEBYRANK k 0 0", "ZINCRBY k # m#",
			"ZREMRANGEBYSCORE k -inf 2",
		}, true},
		{"stream", "system", "XADD k # f #", func() paging.Collector { return paging.New("stream", "k", paging.Options{}) }, []string{
			"XADD k * f #", "XADD k MAXLEN 35 * g #", "XDEL k #", "XGROUP CREATE k g 0", "XACK k g #",
			"XREADGROUP GROUP g c# COUNT 3 STREAMS k >",
		}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := startTestServer(t, serverPrograms(t)[test.server],
				"--hash-max-listpack-entries", "0", "--zset-max-listpack-entries", "0")
			random, completed := rand.New(rand.NewPCG(require.Seed(t), 0)), 0
			for range rounds {
				s.do("DEL k")
				s.fill(size, test.fill)
				c := test.collector()
				if !s.collectWhileChanging(c, func() string { return draw(random, size, test.changes) }) {
					continue
				}
				completed++
				if text := (dump.Reader{}).Difference(s.value("k"), dump.Value{Payload: dump.Encode(c.Value())}); text != "" {
					t.Fatalf("the key %s", text)
				}
			}
			if completed == 0 || !test.mayGiveUp && completed < rounds*3/4 {
				t.Errorf("only %d of %d reads were completed", completed, rounds)
			}
		})
	}
}

// collectWhileChanging reads the key k, and executes two commands after each page. It reports whether it got to the end.
func (s *testServer) collectWhileChanging(c paging.Collector, change func() string) bool {
	for s.do("EXISTS k").Int == 1 {
		results, err := s.conn.Pipeline(s.t.Context(), false, c.Next(6)...)
		if err := errors.Join(err, remote.FirstError(results)); err != nil {
			s.t.Fatal(err)
		}
		var replies []client.Value
		for _, r := range results {
			replies = append(replies, r.Value)
		}
		if complete, err := c.Take(replies); complete || err != nil {
			return err == nil
		}
		for range 2 {
			text, before := change(), s.info("persistence")["rdb_changes_since_last_save"]
			_, _ = s.conn.Do(s.t.Context(), wordsOf(text)...)
			replicated := s.info("persistence")["rdb_changes_since_last_save"] != before
			if args := bytes.Fields([]byte(text)); replicated && !c.Apply(strings.ToLower(string(args[0])), args[2:]) {
				return false
			}
		}
	}
	return false
}

// testImport is an import from one server into another. A note, such as that a large key needs a DUMP, fails the test.
type testImport struct {
	progress atomic.Pointer[Progress]
	ended    atomic.Pointer[error]
}

func startTestImport(t *testing.T, source remote.Server, to *testServer, method Method) *testImport {
	t.Helper()
	target, err := RedisTarget(t.Context(), remote.Server{Addr: to.addr})
	if err != nil {
		t.Fatal(err)
	}
	i := &testImport{}
	i.progress.Store(&Progress{})
	source.Database = remote.AllDatabases
	var group sync.WaitGroup
	t.Cleanup(group.Wait)
	group.Go(func() {
		_, err := Run(t.Context(), Config{
			Source: source, Target: target, Database: remote.AllDatabases, Method: method, Save: func(State) error { return nil },
			OnProgress: func(p Progress) { i.progress.Store(&p) }, OnNote: func(text string) { t.Errorf("got the note: %s", text) },
		})
		i.ended.Store(&err)
	})
	return i
}

// await waits until all keys are copied and compared, and the target has all that the source has now.
func (i *testImport) await(t *testing.T) {
	t.Helper()
	i.progress.Store(&Progress{})
	began := clock.Wall()
	require.Eventually(t, 2*time.Minute, func() error {
		if err := i.ended.Load(); err != nil {
			t.Fatalf("the import has ended: %v", *err)
		}
		p := i.progress.Load()
		if p.Phase != PhaseFollowing || p.Lag+2*lagInterval > clock.Wall().Sub(began) {
			return fmt.Errorf("the import is at %+v", p)
		}
		if p.Differed+p.Refused > 0 {
			t.Fatalf("keys have differed or were refused: %+v", p)
		}
		return nil
	})
}

// wantSame waits until keys are the same at two servers.
func wantSame(t *testing.T, from, to *testServer, keys ...string) {
	t.Helper()
	for _, key := range keys {
		require.Eventually(t, 30*time.Second, func() error {
			if text := (dump.Reader{Exact: true}).Difference(from.value(key), to.value(key)); text != "" {
				return errors.New(key + " " + text)
			}
			return nil
		})
	}
}

// restrictedUser returns the source with a user who has the documented permissions, changed by some rules.
func (s *testServer) restrictedUser(rules string) remote.Server {
	s.do("ACL SETUSER import on >secret ~* &* +@read +@connection +@transaction +@pubsub +info +command "+
		"+cluster|slots +psync +replconf +config|get %s", rules)
	return remote.Server{Addr: s.addr, User: "import", Password: "secret"}
}

// fillLargeKeys creates a collection of each type that exceeds pagedBytes. It returns commands that change each.
func (s *testServer) fillLargeKeys(n int) map[string][]string {
	padding := strings.Repeat("x", pagedBytes*5/4/n)
	for _, template := range []string{
		"RPUSH list #" + padding, "SADD set #" + padding, "HSET hash f# #" + padding, "ZADD zset # #" + padding,
		"XADD stream # f #" + padding,
	} {
		s.fill(n, template)
	}
	s.do("XGROUP CREATE stream g 0")
	s.do("XREADGROUP GROUP g c COUNT 50 STREAMS stream >")
	s.do("EXPIRE list 100000")
	return map[string][]string{
		"list": {"RPUSH list #" + padding, "RPUSH list #" + padding, "LPOP list", "LMOVE list done LEFT RIGHT"},
		"set":  {"SADD set a#" + padding, "SPOP set", "SMOVE set moved #" + padding},
		"hash": {"HSET hash f# a#" + padding, "HINCRBY hash n# 1", "HINCRBYFLOAT hash r# 0.5", "HDEL hash n#"},
		"zset": {"ZADD zset # a#" + padding, "ZADD zset # b#" + padding, "ZPOPMIN zset"},
		"stream": {
			"XADD stream MAXLEN " + strconv.Itoa(n) + " * f #" + padding, "XREADGROUP GROUP g c COUNT 1 STREAMS stream >",
			"XACK stream g #",
		},
	}
}

// TestLargeKeysAreReadInPages imports large keys of all types while a client changes them all the time.
func TestLargeKeysAreReadInPages(t *testing.T) {
	const elements = 3000
	for name, program := range serverPrograms(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from, to := startTestServer(t, program), startTestServer(t, program)
			byKey := from.fillLargeKeys(elements)
			keys := slices.Sorted(maps.Keys(byKey))
			var changes []string
			for _, key := range keys {
				changes = append(changes, byKey[key]...)
			}
			if name != "system" {
				changes = append(changes, "HEXPIRE hash 10000# FIELDS 2 f# f#", "HPERSIST hash FIELDS 1 f#",
					"HSETEX hash EX 10000 FIELDS 1 g# 1", "HGETEX hash EX 20000 FIELDS 1 f#")
			}
			source := from.restrictedUser("")
			i := startTestImport(t, source, to, MethodReplica)
			writing, stop := context.WithCancel(t.Context())
			var writer sync.WaitGroup
			defer writer.Wait()
			defer stop()
			random := rand.New(rand.NewPCG(require.Seed(t), 0))
			writer.Go(func() {
				for clock.Sleep(writing, time.Millisecond/4) == nil {
					if _, err := from.conn.Do(t.Context(), wordsOf(draw(random, elements, changes))...); err != nil {
						t.Error(err)
					}
				}
			})
			i.await(t)
			stop()
			writer.Wait()
			i.await(t)
			if stats := from.info("commandstats"); stats["cmdstat_lrange"] == "" || stats["cmdstat_zscan"] == "" {
				t.Errorf("no pages were read: %v", stats)
			}
			wantSame(t, from, to, append(keys, "done", "moved")...)
		})
	}
}

// TestRestrictedSources imports large keys without a DUMP from a source that refuses MULTI, since it is at its
// maxmemory, and from one that allows neither PSYNC nor MEMORY USAGE.
func TestRestrictedSources(t *testing.T) {
	program := serverPrograms(t)["system"]
	for name, test := range map[string]struct {
		method         Method
		elements       int
		setting, rules string
	}{
		"maxmemory": {MethodReplica, 100, "maxmemory 1", "-dump"},
		"cloud":     {MethodEvents, pagedBytes/assumedElementBytes + 10, "notify-keyspace-events KA", "-dump -psync -memory"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from, to := startTestServer(t, program), startTestServer(t, program)
			keys := slices.Sorted(maps.Keys(from.fillLargeKeys(test.elements)))
			from.do("CONFIG SET %s", test.setting)
			i := startTestImport(t, from.restrictedUser(test.rules), to, test.method)
			i.await(t)
			from.do("LPOP list")
			i.await(t)
			wantSame(t, from, to, keys...)
		})
	}
}

// TestListThatChangesUnseen changes a list between its pages where the changes cannot be applied. The pages must not be
// taken for its value, although its length stays the same.
func TestListThatChangesUnseen(t *testing.T) {
	w, from, _ := newCopying(t)
	w.run.config.Method = MethodEvents
	if err := from.Do(t.Context(), 0, wordsOf("RPUSH k a b c d e f g h")); err != nil {
		t.Fatal(err)
	}
	c, err := w.locate(t.Context(), Key{0, "k"})
	if err != nil {
		t.Fatal(err)
	}
	changed, err := c.watch(t.Context())
	if err := errors.Join(err, from.Do(t.Context(), 0, wordsOf("RPOPLPUSH k k"))); err != nil {
		t.Fatal(err)
	}
	p := &pagedRead{keyConn: c, kind: "list", collector: paging.New("list", "k", paging.Options{})}
	if _, _, err := p.collect(t.Context(), changed); !errors.Is(err, paging.ErrChanged) {
		t.Errorf("got %v, want %v", err, paging.ErrChanged)
	}
}

func TestHugeStringIsRefusedUnread(t *testing.T) {
	w, from, to := newCopying(t)
	w.run.mu.refused = map[Key]string{}
	err := errors.Join(from.Do(t.Context(), 0, []any{"SETRANGE", "k", katakv.MaxValueBytes, "x"}),
		to.Do(t.Context(), 0, wordsOf("SET k earlier")))
	w.run.huge = make(hugeSemaphore, 1)
	if err := errors.Join(err, w.process(t.Context(), []entry{{key: Key{0, "k"}, task: taskCheck}})); err != nil {
		t.Fatal(err)
	}
	p := w.run.progress()
	if n, err := to.Count(t.Context(), 0); n != 0 || err != nil || p.Refused != 1 || p.Bytes != 0 {
		t.Errorf("got %d keys at the target (%v), and %+v", n, err, p)
	}
}

func TestReadingLeavesTheIdleTime(t *testing.T) {
	from := startTestServer(t, serverPrograms(t)["redis"])
	from.do("SET k v")
	if _, err := from.conn.Do(t.Context(), "RESTORE", "k", 0, from.value("k").Payload, "REPLACE", "IDLETIME", 5000); err != nil {
		t.Fatal(err)
	}
	to := startTestServer(t, serverPrograms(t)["redis"])
	startTestImport(t, from.restrictedUser(""), to, MethodReplica).await(t)
	if idle := from.do("OBJECT IDLETIME k").Int; idle < 4000 || to.do("GET k").Text() != "v" {
		t.Errorf("after the import the key has been idle for %d s", idle)
	}
}

// TestMigratingSlot surveys and imports a cluster with two masters. Keys of database 3 have migrated from one to the
// other, which does not own their slot yet.
func TestMigratingSlot(t *testing.T) {
	program := serverPrograms(t)["valkey"]
	bus := require.FreePort(t)
	options := []string{"--cluster-enabled", "yes", "--cluster-databases", "16", "--cluster-port"}
	a := startTestServer(t, program, append(slices.Clone(options), require.FreePort(t))...)
	b := startTestServer(t, program, append(slices.Clone(options), bus)...)
	a.do("CLUSTER ADDSLOTSRANGE 0 8191")     // with {b}
	b.do("CLUSTER ADDSLOTSRANGE 8192 16383") // with {a}
	address := strings.Replace(b.addr, ":", " ", 1)
	a.do("CLUSTER MEET %s %s", address, bus)
	for _, s := range []*testServer{a, b} {
		require.Eventually(t, time.Minute, func() error {
			if text := s.do("CLUSTER INFO").Text(); !strings.Contains(text, "cluster_state:ok") {
				return errors.New(text)
			}
			return nil
		})
		s.do("SELECT 3")
	}
	a.do("SET {b}small 1")
	a.fill(100, "RPUSH {b}large #"+strings.Repeat("x", pagedBytes/80))
	b.do("SET {a}other 2")
	large := a.value("{b}large")

	databases, sampled, err := SurveyOf(t.Context(), a.addr)
	if err != nil || !slices.Equal(databases, []remote.Database{{Number: 3, Keys: 3}}) || sampled != 3 {
		t.Errorf("got %+v, %d sampled, %v, want 3 keys in database 3", databases, sampled, err)
	}

	migrating := a.do("CLUSTER KEYSLOT {b}").Int
	b.do("CLUSTER SETSLOT %d IMPORTING %s", migrating, a.do("CLUSTER MYID").Text())
	a.do("CLUSTER SETSLOT %d MIGRATING %s", migrating, b.do("CLUSTER MYID").Text())
	a.do("MIGRATE %s {b}small 3 60000", address)
	a.do("MIGRATE %s {b}large 3 60000", address)
	if _, _, err := SurveyOf(t.Context(), a.addr); err != nil {
		t.Errorf("survey during the migration: %v", err)
	}
	to := startTestServer(t, program)
	startTestImport(t, remote.Server{Addr: a.addr}, to, MethodReplica).await(t)
	to.do("SELECT 3")
	if small, other := to.do("GET {b}small").Text(), to.do("GET {a}other").Text(); small != "1" || other != "2" {
		t.Errorf("got %q and %q, want 1 and 2", small, other)
	}
	if text := (dump.Reader{Exact: true}).Difference(large, to.value("{b}large")); text != "" {
		t.Errorf("the large key %s", text)
	}
}
