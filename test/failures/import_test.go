package failures_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/redisproc"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestImportLosesNothing moves from a Redis to a cluster while clients write, and while both sides and the import are
// interrupted again and again. After the switch not one key may differ.
func TestImportLosesNothing(t *testing.T) {
	c := harness.StartFaulty(t, localcluster.Options{})
	source := startRedis(t, "--appendonly", "yes")
	writers := startRedisWriters(t, redisPlace{addr: source.addr})
	args := []string{
		"import", "redis://" + source.addr, "--state", filepath.Join(t.TempDir(), "state"),
		"--addr", strings.Join([]string{c.Nodes[0].Cluster, c.Nodes[1].Cluster, c.Nodes[2].Cluster}, ","),
	}
	random := rand.New(rand.NewPCG(require.Seed(t), 0))
	for range 5 { // wherever it is
		killed := startImport(t, args...)
		writers.waitFor(t, random.Int64N(800))
		if err := killed.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		_ = killed.Wait()
	}
	first := startImport(t, args...)
	first.waitToFollow(t)

	for range 10 {
		source.breakConnections(t)
		writers.waitFor(t, 300)
	}
	if err := first.Process.Kill(); err != nil { // nothing can be saved any more
		t.Fatal(err)
	}
	_ = first.Wait()
	writers.waitFor(t, 1000)

	second := startImport(t, args...)
	second.waitToFollow(t)
	if err := c.Nodes[2].Kill(); err != nil {
		t.Fatal(err)
	}
	writers.waitFor(t, 1000)
	source.stop(t)
	source.start(t)
	if err := c.Nodes[2].Start(); err != nil {
		t.Fatal(err)
	}
	writers.waitFor(t, 1000)
	if err := second.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	_ = second.Wait()

	last := startImport(t, append(args, "--switch")...)
	harness.Eventually(t, func() error { return last.said("keys read") }) // it gives up if its first connection fails
	for range 10 {
		until := writers.written.Load() + 100
		harness.Eventually(t, func() error {
			if now := writers.written.Load(); now < until && last.said("closed for writes") != nil {
				return fmt.Errorf("%d of %d writes", now, until)
			}
			return nil
		})
		source.breakConnections(t)
	}
	last.wantSwitched(t)
	writers.wantRefused(t)
	wantSameData(t, c.Nodes[0].Plain, source.addr)
	wantWayBack(t, c, source)
}

// wantWayBack lets a Redis that was closed by a switch follow the cluster, while clients write there, and goes back to it.
func wantWayBack(t *testing.T, c *localcluster.Cluster, redis *redisServer) {
	t.Helper()
	harness.Do(t, harness.Dial(t, redis.addr), "CONFIG", "SET", "min-slaves-to-write", 0)
	harness.Change(t, c, "set", "feed=true")
	writers := startRedisWriters(t, redisPlace{addr: c.Nodes[0].Plain, prefix: "{back}", old: true})
	state := filepath.Join(t.TempDir(), "state")
	args := []string{
		"export", "redis://" + redis.addr, "--overwrite", "--follow", "--state", state,
		"--addr", strings.Join([]string{c.Nodes[0].Plain, c.Nodes[1].Plain, c.Nodes[2].Plain}, ","),
	}
	first := startImport(t, args...)
	first.waitToFollow(t)
	if err := c.Nodes[1].Kill(); err != nil {
		t.Fatal(err)
	}
	writers.waitFor(t, 500)
	if err := c.Nodes[1].Start(); err != nil {
		t.Fatal(err)
	}
	redis.breakConnections(t)
	writers.waitFor(t, 500)
	harness.Eventually(t, func() error { // it is saved now and then, and says "until" once all keys were copied
		if data, err := os.ReadFile(state); err != nil || !bytes.Contains(data, []byte(`"until"`)) {
			return fmt.Errorf("the saved progress is %.200q, %w", data, err)
		}
		return nil
	})
	if err := first.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = first.Wait()
	writers.waitFor(t, 500)
	last := startImport(t, append(args, "--switch")...)
	last.wantSwitched(t)
	writers.wantRefused(t)
	if strings.HasPrefix(strings.TrimSpace(last.output()), "copying") {
		t.Error("all keys were copied again")
	}
	wantSameData(t, c.Nodes[0].Plain, redis.addr)
}

// TestImportWays covers the sources and ways of copying that TestImportLosesNothing does not, and the way back.
func TestImportWays(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 1})
	node := c.Nodes[0]
	into := func(t *testing.T, from string, more ...string) *importing {
		harness.Do(t, harness.Dial(t, node.Plain), "FLUSHALL")
		state := filepath.Join(t.TempDir(), "state")
		return startImport(t, append([]string{"import", from, "--addr", node.Cluster, "--state", state}, more...)...)
	}
	t.Run("events", func(t *testing.T) {
		source := startRedis(t, "--notify-keyspace-events", "KA")
		writers := startRedisWriters(t, redisPlace{addr: source.addr, small: true})
		writers.waitFor(t, 1000)
		run := into(t, "redis://"+source.addr, "--events", "--switch")
		run.wantSwitched(t)
		writers.wantRefused(t)
		wantSameData(t, node.Plain, source.addr)
	})
	t.Run("cluster", func(t *testing.T) {
		_, places := startRedisCluster(t)
		writers := startRedisWriters(t, places...)
		writers.waitFor(t, 1000)
		run := into(t, "redis://"+places[0].addr, "--switch")
		run.wantSwitched(t)
		writers.wantRefused(t)
		wantSameData(t, node.Plain, places[0].addr, places[1].addr, places[2].addr)
	})
	for _, program := range otherServers(t) {
		t.Run(filepath.Base(filepath.Dir(filepath.Dir(program))), func(t *testing.T) {
			source := startServer(t, program, "--enable-debug-command", "local")
			// Expired fields stay in what DUMP returns until the server removes them: within 100 ms, or now never.
			harness.Do(t, harness.Dial(t, source.addr), "DEBUG", "SET-ACTIVE-EXPIRE", 0)
			writers := startRedisWriters(t, redisPlace{addr: source.addr})
			run := into(t, "redis://"+source.addr, "--switch")
			run.wantSwitched(t)
			writers.wantRefused(t)
			wantSameData(t, node.Plain, source.addr)
		})
	}
	t.Run("permissions", func(t *testing.T) {
		source := startRedis(t)
		startRedisWriters(t, redisPlace{addr: source.addr}).waitFor(t, 1000)
		conn := harness.Dial(t, source.addr)
		harness.Do(t, conn, "ACL", "SETUSER", "mover", "on", ">secret", "~*", "+@read", "+info")
		from := "redis://mover:secret@" + source.addr
		lacking := into(t, from)
		_ = lacking.Wait()
		_, rules, _ := strings.Cut(lacking.output(), "ACL SETUSER NAME ")
		rules, _, _ = strings.Cut(rules, " gives")
		setUser := []any{"ACL", "SETUSER", "mover", "resetkeys", "-@all"}
		for _, rule := range strings.Fields(rules) {
			setUser = append(setUser, rule)
		}
		harness.Do(t, conn, setUser...)
		into(t, from, "--switch").wantSwitched(t)
		wantSameData(t, node.Plain, source.addr)
	})
	t.Run("file and back", func(t *testing.T) {
		source := startRedis(t)
		startRedisWriters(t, redisPlace{addr: source.addr}).waitFor(t, 3000)
		conn := harness.Dial(t, source.addr)
		harness.Do(t, conn, "CONFIG", "SET", "min-replicas-to-write", 1) // the writers end
		harness.Do(t, conn, "SAVE")
		if err := into(t, filepath.Join(source.dir, "dump.rdb")).Wait(); err != nil {
			t.Fatal(err)
		}
		wantSameData(t, node.Plain, source.addr)

		other := startRedis(t)
		harness.Do(t, harness.Dial(t, other.addr), "SET", "only here", 1)
		export := []string{"export", "redis://" + other.addr, "--addr", node.Plain}
		harness.WantFailure(t, 1, "--overwrite allows that", export...)
		if r := harness.RunKatakv(t, append(export, "--overwrite")...); r.Code != 0 {
			t.Fatalf("%+v", r)
		}
		wantSameData(t, node.Plain, other.addr)

		harness.Do(t, harness.Dial(t, node.Plain), "SET", "changed", 1)
		r := harness.RunKatakv(t, append(export, "--overwrite")...)
		if r.Code != 0 || !strings.Contains(r.Stdout, " 0 refused, 1 differed") {
			t.Errorf("once more: %+v", r)
		}
		dir := t.TempDir()
		harness.RunKatakv(t, "export", filepath.Join(dir, "dump.rdb"), "--addr", node.Plain)
		wantSameData(t, node.Plain, startRedis(t, "--dir", dir).addr)
	})
}

// redisServer is a Redis that can be started again with its data.
type redisServer struct {
	program, addr, dir string
	args               []string
	process            *redisproc.Server
}

// otherServers returns the programs of other versions of Redis, and of Valkey, that were installed for tests.
func otherServers(t *testing.T) []string {
	t.Helper()
	programs, err := filepath.Glob("../../.bin/servers/*/bin/redis-server") // Valkey has this name as well
	if err != nil {
		t.Fatal(err)
	}
	return programs
}

func startRedis(t *testing.T, args ...string) *redisServer {
	t.Helper()
	return startServer(t, require.Tool(t, "redis-server"), args...)
}

func startServer(t *testing.T, program string, args ...string) *redisServer {
	t.Helper()
	s := &redisServer{program: program, addr: require.FreeAddr(t), dir: t.TempDir(), args: args}
	s.start(t)
	t.Cleanup(func() { s.process.Stop(0) })
	return s
}

func (s *redisServer) start(t *testing.T) {
	t.Helper()
	_, port, _ := net.SplitHostPort(s.addr)
	process, err := redisproc.Start(t.Context(), s.program, s.dir, port, s.args...)
	if err != nil {
		t.Fatal(err)
	}
	s.process = process
	harness.Eventually(t, func() error {
		conn, err := client.Dial(t.Context(), s.addr, client.Options{})
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = conn.Do(t.Context(), "PING") // refused while it loads
		return err
	})
}

// stop lets the server write what it has to disk, and end.
func (s *redisServer) stop(t *testing.T) {
	t.Helper()
	s.process.Stop(harness.Patience)
}

// breakConnections ends the connections of clients and of replicas.
func (s *redisServer) breakConnections(t *testing.T) {
	t.Helper()
	conn := harness.Dial(t, s.addr)
	harness.Do(t, conn, "CLIENT", "KILL", "TYPE", "replica")
	harness.Do(t, conn, "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
}

// redisPlace is a server to write to, with keys that begin with a prefix.
type redisPlace struct {
	addr, prefix string
	small        bool // begin without large collections
	// old leaves out the commands that Debian's Redis lacks, since what they write must fit there, too.
	old bool
}

// startRedisCluster starts a Redis Cluster of three masters without replicas, and returns a place on each.
func startRedisCluster(t *testing.T) (servers []*redisServer, places []redisPlace) {
	t.Helper()
	create := []string{"--cluster", "create", "--cluster-yes"}
	for range 3 {
		bus := require.FreePort(t)
		s := startSource(t, "--cluster-enabled", "yes", "--cluster-port", bus)
		servers, places = append(servers, s), append(places, redisPlace{addr: s.addr})
		create = append(create, s.addr)
	}
	if out, err := exec.Command(require.Tool(t, "redis-cli"), create...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for i := range places {
		conn := harness.Dial(t, places[i].addr)
		harness.Eventually(t, func() error {
			for tag := 0; ; tag++ { // one whose slot this master has
				places[i].prefix = fmt.Sprintf("{%d}", tag)
				_, err := conn.Do(t.Context(), "EXISTS", places[i].prefix)
				var reply *client.ReplyError
				if !errors.As(err, &reply) || reply.Prefix != "MOVED" {
					return err
				}
			}
		})
	}
	return servers, places
}

// importing is a `katakv import` under way.
type importing struct {
	*exec.Cmd
	mu  sync.Mutex
	out bytes.Buffer
}

func startImport(t *testing.T, args ...string) *importing {
	t.Helper()
	p := &importing{Cmd: exec.Command(harness.Executable, args...)}
	p.Stdout, p.Stderr = p, p
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if p.ProcessState == nil {
			end := os.Kill
			if t.Failed() {
				end = syscall.SIGQUIT // it says what it waits for
			}
			_ = p.Process.Signal(end)
			_ = p.Wait()
		}
		if t.Failed() {
			t.Log(p.output())
		}
	})
	return p
}

func (p *importing) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.out.Write(b)
}

func (p *importing) output() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.out.String()
}

func (p *importing) said(words string) error {
	if out := p.output(); !strings.Contains(out, words) {
		return fmt.Errorf("the import has not said %q:\n%s", words, out)
	}
	return nil
}

// waitToFollow waits until everything is copied and compared, as long as the import says something.
func (p *importing) waitToFollow(t *testing.T) {
	t.Helper()
	for p.said("following") != nil {
		before := p.output()
		harness.Eventually(t, func() error {
			if p.output() == before {
				return p.said("following")
			}
			return nil
		})
	}
}

// wantSwitched waits until the import has ended by a switch.
func (p *importing) wantSwitched(t *testing.T) {
	t.Helper()
	if err := p.Wait(); err != nil {
		t.Fatalf("the switch: %v\n%s", err, p.output())
	}
	t.Log(p.output())
	if err := p.said(" 0 refused, 0 differed"); err != nil {
		t.Error(err)
	}
}

// redisWriters write to a Redis until it refuses them.
type redisWriters struct {
	stop    func()
	written atomic.Int64
	group   sync.WaitGroup
	refused atomic.Int64
}

const redisWriterCount = 4

func startRedisWriters(t *testing.T, places ...redisPlace) *redisWriters {
	t.Helper()
	for _, at := range places {
		if !at.small {
			fillLarge(t, at)
		}
	}
	w := &redisWriters{}
	ctx, cancel := context.WithCancel(context.Background())
	w.stop = func() {
		cancel()
		w.group.Wait()
	}
	t.Cleanup(w.stop)
	seed := require.Seed(t)
	for i := range redisWriterCount {
		random := rand.New(rand.NewPCG(seed, uint64(i)))
		w.group.Go(func() { w.write(ctx, places[i%len(places)], random) })
	}
	return w
}

// largeElements make collections that the import does not read again for each change.
const largeElements = 3000

func fillLarge(t *testing.T, at redisPlace) {
	t.Helper()
	conn := harness.Dial(t, at.addr)
	add := map[string][]any{}
	for i := range largeElements {
		name := largeName(i)
		add["HSET"] = append(add["HSET"], name, i)
		add["ZADD"] = append(add["ZADD"], i, name)
		add["SADD"] = append(add["SADD"], name)
		add["RPUSH"] = append(add["RPUSH"], name)
	}
	for i := range largeElements {
		harness.Do(t, conn, "XADD", at.prefix+"largeXADD", 1+i, largeName(i), i)
	}
	for command, args := range add {
		harness.Do(t, conn, append([]any{command, at.prefix + "large" + command}, args...)...)
	}
}

func largeName(i int) string { return fmt.Sprintf("element %d %0100d", i, 0) }

// write sends commands of all kinds, and connects again when its connection breaks.
func (w *redisWriters) write(ctx context.Context, at redisPlace, random *rand.Rand) {
	for ctx.Err() == nil {
		conn, err := client.Dial(ctx, at.addr, client.Options{})
		if err != nil {
			time.Sleep(10 * time.Millisecond) // real time: retry backoff
			continue
		}
		for ctx.Err() == nil && conn.Err() == nil {
			for _, args := range drawWrites(random, at) {
				_, err := conn.Do(ctx, args...)
				var reply *client.ReplyError
				if errors.As(err, &reply) && (reply.Prefix == "NOREPLICAS" || reply.Prefix == "READONLY") {
					w.refused.Add(1)
					_ = conn.Close()
					return
				}
			}
			w.written.Add(1)
			time.Sleep(3 * time.Millisecond) // real time: paces the load
		}
		_ = conn.Close()
	}
}

// waitFor waits for n more writes, as long as there are any.
func (w *redisWriters) waitFor(t *testing.T, n int64) {
	t.Helper()
	until := w.written.Load() + n
	for before := w.written.Load(); before < until; before = w.written.Load() {
		harness.Eventually(t, func() error {
			if w.written.Load() == before {
				return fmt.Errorf("%d writes, and no more", before)
			}
			return nil
		})
	}
}

func (w *redisWriters) wantRefused(t *testing.T) {
	t.Helper()
	w.group.Wait()
	if n := w.refused.Load(); n != redisWriterCount {
		t.Errorf("the source refused %d of %d writers", n, redisWriterCount)
	}
}

// drawWrites returns a write, or several that belong together. Few keys are used, so that types and expiries change.
func drawWrites(random *rand.Rand, at redisPlace) [][]any {
	prefix, commands := at.prefix, 52
	if at.old {
		commands = 46
	}
	key := func() string { return fmt.Sprintf("%sk%d", prefix, random.IntN(300)) }
	number := func() int { return random.IntN(100) }
	one := func(args ...any) [][]any { return [][]any{args} }
	switch random.IntN(commands) {
	case 46: // older versions refuse what they do not know
		return one("HPEXPIRE", key(), 10000000+number(), "FIELDS", 2, number(), number())
	case 47:
		return one("HPEXPIRE", prefix+"largeHSET", 10000000+number(), "FIELDS", 1, largeName(random.IntN(largeElements)))
	case 48:
		return [][]any{
			{"HSETEX", key(), "PX", 1 + random.IntN(20), "FIELDS", 1, number(), number()},
			{"HSETEX", prefix + "largeHSET", "PX", 1 + random.IntN(20), "FIELDS", 1, fmt.Sprint("brief", number()), 1},
		}
	case 49:
		return one("HGETDEL", key(), "FIELDS", 2, number(), number())
	case 50:
		return one("XACKDEL", prefix+"largeXADD", "group", "IDS", 1, 1+random.IntN(largeElements))
	case 51:
		return [][]any{
			{"MSETEX", 2, key(), number(), key(), number(), "PX", 10000000},
			{"INCREX", key(), "BYINT", number()},
			{"DELIFEQ", key(), number()},
			{"DELEX", key(), "IFEQ", number()},
			{"XADD", prefix + "stream", "IDMP", number(), number(), "*", "field", number()},
			{"XADD", prefix + "largeXADD", "IDMP", "producer", random.IntN(20), "*", "field", number()}, // often repeated
			{"XDELEX", prefix + "stream", "DELREF", "IDS", 1, "1-1"},
		}
	case 43:
		return one("XADD", prefix+"largeXADD", "*", "field", number())
	case 44:
		return one("XREADGROUP", "GROUP", "group", number(), "COUNT", number(), "STREAMS", prefix+"largeXADD", ">")
	case 45:
		return [][]any{
			{"XGROUP", "CREATE", prefix + "largeXADD", "group", 0},
			{"XDEL", prefix + "largeXADD", 1 + random.IntN(largeElements)},
		}
	case 38, 39:
		return one("XADD", prefix+"stream", "*", "field", number())
	case 40:
		return one("XGROUP", "CREATE", prefix+"stream", "group", 0, "MKSTREAM")
	case 41:
		return one("XREADGROUP", "GROUP", "group", number(), "COUNT", 3, "STREAMS", prefix+"stream", ">")
	case 42:
		return one("XTRIM", prefix+"stream", "MAXLEN", 500)
	case 30:
		return one("HSET", prefix+"largeHSET", number(), number(), largeName(1), number())
	case 31:
		return one("HINCRBY", prefix+"largeHSET", largeName(2), number())
	case 32:
		return one("ZINCRBY", prefix+"largeZADD", number(), largeName(3))
	case 33:
		return one("SREM", prefix+"largeSADD", largeName(random.IntN(largeElements)), largeName(4))
	case 34:
		return [][]any{{"RPUSH", prefix + "largeRPUSH", number(), number()}, {"LPOP", prefix + "largeRPUSH"}}
	case 35:
		return one("PEXPIRE", prefix+"largeZADD", 10000000+number())
	case 36:
		return one("LSET", prefix+"largeRPUSH", number(), number())
	case 37:
		if random.IntN(300) == 0 {
			return one("SUNIONSTORE", prefix+"largeSADD", prefix+"largeSADD", key())
		}
		return one("LTRIM", prefix+"largeRPUSH", 1, -1)
	case 0:
		return one("SET", key(), number(), "PX", 1+random.IntN(3000))
	case 1:
		return one("INCRBY", key(), number())
	case 2:
		return one("APPEND", key(), strings.Repeat("x", number()))
	case 3:
		return one("DEL", key(), key())
	case 4, 5:
		return one("HSET", key(), number(), number(), number(), number())
	case 6:
		return one("HINCRBYFLOAT", key(), number(), "1.25")
	case 7:
		return one("HDEL", key(), number())
	case 8, 9:
		return one("RPUSH", key(), number(), number())
	case 10:
		return one("LPOP", key())
	case 11:
		return one("LMOVE", key(), key(), "LEFT", "RIGHT")
	case 12, 13:
		return one("SADD", key(), number(), number(), "member")
	case 14:
		return one("SPOP", key())
	case 15:
		return one("SUNIONSTORE", key(), key(), key())
	case 16, 17:
		return one("ZADD", key(), number(), number(), "1.1", number())
	case 18:
		return one("ZINCRBY", key(), "0.1", number())
	case 19:
		return one("ZUNIONSTORE", key(), 2, key(), key())
	case 20:
		return one("PEXPIRE", key(), 1+random.IntN(5000))
	case 21:
		return one("RENAME", key(), key())
	case 22:
		return one("MSET", key(), number(), key(), number())
	case 23:
		return one("EVAL", "redis.call('SET', KEYS[1], ARGV[1]); return redis.call('RPUSH', KEYS[2], ARGV[1])",
			2, key(), key(), number())
	case 24:
		return [][]any{{"MULTI"}, {"SET", key(), number()}, {"SADD", key(), number()}, {"EXEC"}}
	case 25:
		return one("COPY", key(), key(), "DB", 2, "REPLACE")
	case 26:
		return one("SORT", key(), "BY", "nosort", "STORE", key())
	case 27:
		return [][]any{{"SELECT", 2}, {"SET", key(), number()}, {"SELECT", 0}}
	case 28:
		if random.IntN(300) == 0 {
			return [][]any{{"SELECT", 2}, {"FLUSHDB"}, {"SELECT", 0}}
		}
		return one("MOVE", key(), 3)
	default:
		if random.IntN(300) == 0 {
			return one("SWAPDB", 2, 3)
		}
		return one("PERSIST", key())
	}
}

// wantSameData reads all keys of both servers by other commands than the import does.
func wantSameData(t *testing.T, cluster string, redis ...string) {
	t.Helper()
	want, got := map[string]readValue{}, readAll(t, cluster)
	for _, addr := range redis {
		maps.Copy(want, readAll(t, addr))
	}
	if len(want) < 100 {
		t.Fatalf("only %d keys are left to compare", len(want))
	}
	now := time.Now().Add(time.Minute).UnixMilli()
	for key, value := range want {
		if !got[key].equal(value) && (value.expires <= 0 || value.expires > now) {
			t.Errorf("%s: got %+v, want %+v", key, got[key], value)
		}
		delete(got, key)
	}
	for key, value := range got {
		if value.expires <= 0 || value.expires > now {
			t.Errorf("%s: got %+v, want nothing", key, value)
		}
	}
	t.Logf("%d keys are the same", len(want))
}

// equal allows for the time that older versions take to say how long a key still lives.
func (v readValue) equal(other readValue) bool {
	apart := time.Duration(v.expires-other.expires) * time.Millisecond
	return v.text == other.text && (v.expires > 0) == (other.expires > 0) && apart.Abs() < time.Minute
}

// expiryOf returns what PEXPIRETIME answers, or about that.
func expiryOf(t *testing.T, conn *client.Conn, name string) int64 {
	t.Helper()
	at, err := conn.Do(t.Context(), "PEXPIRETIME", name)
	if err == nil {
		return at.Int
	}
	left := harness.Do(t, conn, "PTTL", name).Int // before Redis 7.0
	if left < 0 {
		return left
	}
	return time.Now().UnixMilli() + left
}

// lastingFields adds to each field of a hash when it expires, and leaves out those that do so within a minute.
func lastingFields(t *testing.T, conn *client.Conn, name string, pairs [][]string) [][]string {
	args := []any{"HPEXPIRETIME", name, "FIELDS", len(pairs)}
	for _, pair := range pairs {
		args = append(args, pair[0])
	}
	times, err := conn.Do(t.Context(), args...)
	if err != nil { // older versions do not know it
		return pairs
	}
	var lasting [][]string
	for i, at := range times.Elems {
		switch {
		case at.Int == -1:
			lasting = append(lasting, pairs[i])
		case at.Int > time.Now().Add(time.Minute).UnixMilli():
			lasting = append(lasting, []string{pairs[i][0], pairs[i][1], fmt.Sprint("expires ", at.Int)})
		}
	}
	return lasting
}

type readValue struct {
	text    string
	expires int64
}

func readAll(t *testing.T, addr string) map[string]readValue {
	t.Helper()
	conn := harness.Dial(t, addr)
	all := map[string]readValue{}
	for database := range 4 {
		if _, err := conn.Do(t.Context(), "SELECT", database); err != nil {
			break // a Redis Cluster has one
		}
		for _, key := range harness.Do(t, conn, "KEYS", "*").Elems {
			name := key.Text()
			kind := harness.Do(t, conn, "TYPE", name).Text()
			command := map[string][]any{
				"string": {"GET", name}, "hash": {"HGETALL", name}, "list": {"LRANGE", name, 0, -1},
				"set": {"SMEMBERS", name}, "zset": {"ZRANGE", name, 0, -1, "WITHSCORES"},
				"stream": {"XRANGE", name, "-", "+"},
			}[kind]
			if command == nil {
				continue // it has expired
			}
			value := harness.Do(t, conn, command...)
			texts := []string{value.Text()}
			for _, e := range value.Elems {
				text := e.Text()
				if kind == "stream" {
					text = fmt.Sprint(e.Elems[0].Text(), " ", e.Elems[1].Elems[1].Text())
				}
				if n, err := strconv.ParseFloat(text, 64); err == nil && kind == "zset" {
					text = fmt.Sprint(n) // versions of Redis write scores in different ways
				}
				texts = append(texts, text)
			}
			if kind == "hash" || kind == "set" {
				pairs := [][]string{}
				step := map[string]int{"hash": 2, "set": 1}[kind]
				for i := 1; i+step <= len(texts); i += step {
					pairs = append(pairs, texts[i:i+step])
				}
				slices.SortFunc(pairs, slices.Compare[[]string])
				if kind == "hash" {
					if pairs = lastingFields(t, conn, name, pairs); len(pairs) == 0 {
						continue // all have expired, or are about to
					}
				}
				texts = []string{fmt.Sprint(pairs)}
			}
			expires := expiryOf(t, conn, name)
			if expires == -2 {
				continue // it has expired
			}
			all[fmt.Sprintf("%d/%s", database, name)] = readValue{kind + " " + strings.Join(texts, ","), expires}
		}
	}
	return all
}
