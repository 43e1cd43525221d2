package e2e

import (
	"bytes"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// filterCommand returns a command for the items from (inclusive) to to (exclusive).
func filterCommand(name, key string, from, to int64) []any {
	args := []any{name, key}
	for i := from; i < to; i++ {
		args = append(args, i)
	}
	return args
}

// wantItems checks that a filter reports the first count items.
func wantItems(t *testing.T, conn *client.Conn, key string, count int64) {
	t.Helper()
	found := harness.DoIdempotent(t, conn, filterCommand("BF.MEXISTS", key, 0, count)...).Elems
	if absent := slices.IndexFunc(found, func(v client.Value) bool { return v.Int != 1 }); absent >= 0 {
		t.Errorf("%s: item %d of %d is absent", key, absent, count)
	}
}

// wantFilterReplies executes lines of the form "command => part of its reply". A ~ stands for a space in an argument.
func wantFilterReplies(t *testing.T, conn *client.Conn, script string) {
	t.Helper()
	for line := range strings.Lines(script) {
		words, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		var args []any
		for word := range strings.FieldsSeq(words) {
			args = append(args, strings.ReplaceAll(word, "~", " "))
		}
		reply, err := conn.Do(t.Context(), args...)
		got := fmt.Sprint(asRecorded(reply))
		if err != nil {
			got = "error " + err.Error()
		}
		if !strings.Contains(got, want) || err != nil && !strings.HasPrefix(want, "error") {
			t.Errorf("%s: got %.300s, want %s", words, got, want)
		}
	}
}

// TestFiltersAsKeys uses the keys a and b, which lie in different shards. The second node has no replica of some.
func TestFiltersAsKeys(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 2, Shards: 3, Replicas: 1})
	conn := harness.Dial(t, c.Nodes[0].Plain)
	harness.Do(t, conn, "BF.RESERVE", "a", 0.01, 100_000_000)
	harness.Do(t, conn, filterCommand("BF.MADD", "a", 0, 4000)...) // too large to be copied in one entry
	harness.Do(t, conn, filterCommand("BF.MADD", "b", 0, 4000)...)
	const addToBoth = "local~n=0~for~i=1,50~do~n=n+redis.call('bf.add','a',ARGV[1]..i)~redis.call('bf.add','b',ARGV[1]..i)~end~return~n"
	wantFilterReplies(t, harness.Dial(t, c.Nodes[1].Plain), "EVAL "+addToBoth+" 0 x => 50")
	wantFilterReplies(t, conn, `TYPE a => MBbloom--
		OBJECT ENCODING a => raw
		SCAN 0 TYPE MBbloom-- COUNT 1000 MATCH a => [0 [a]]
		GET a => error WRONGTYPE
		MODULE LIST => [name bf ver 80800
		ACL CAT bloom => bf.loadchunk
		COMMAND INFO bf.add => [write denyoom module] 1 1 1 [@write @bloom @slow]
		EVAL `+addToBoth+` 0 y => 50
		EVAL redis.call('bf.add','a','undone')~redis.call('bf.add','b','undone')~error('x') 0 => error
		EVAL return~redis.call('bf.info','b','filters') 1 b => [6]
		BF.MEXISTS a x1 y50 undone => [1 1 0]
		MULTI
		BF.MADD a m n m
		BF.EXISTS b x7
		BF.INSERT full CAPACITY 1 NONSCALING ITEMS m n
		EXEC => [[1 1 0] 1 [1 map[error:non scaling filter is full]]]
		EXPIREAT a 4102444800 => 1
		BF.ADD a later => 1
		COPY a copied => 1
		BF.ADD copied own => 1
		BF.EXISTS a own => 0
		RENAME copied b2 => OK
		EXPIRETIME b2 => 4.1024448e+09
		COPY b moved => 1
		MOVE moved 3 => 1
		CONFIG SET bf-error-rate 0.001 bf-initial-size 7 bf-expansion-factor 0 => OK
		CONFIG SET bf-error-rate 1 => error
		CONFIG GET bf-expansion-factor => [bf-expansion-factor 0]`)
	wantItems(t, conn, "b2", 4000)
	harness.Eventually(t, func() error { // the shards learn the settings a little later
		harness.Do(t, conn, "DEL", "{a}new", "{b}new")
		harness.Do(t, conn, "EVAL", "redis.call('bf.add', '{a}new', 1) redis.call('bf.add', '{b}new', 1)", 0)
		if got := fmt.Sprint(asRecorded(harness.Do(t, conn, "BF.INFO", "{b}new"))); !strings.HasPrefix(got, "[Capacity 7 Size 112") {
			return fmt.Errorf("got %s, want the new defaults", got)
		}
		return nil
	})

	harness.WantTold(t, "get", harness.Change(t, c, "get", "full"), "Capacity\t1\n", "Number of items inserted\t1\n")
	answer, err := harness.HTTPDo("GET", c.Nodes[0].HTTP, harness.KeyPath("full")+"?items=10", nil)
	check(t, err)
	harness.WantTold(t, "HTTP", string(answer.Body), `"type":"MBbloom--","elements":1}`)

	host, port, _ := net.SplitHostPort(require.LatestRedis(t))
	wantFilterReplies(t, conn, "MIGRATE "+host+" "+port+" b 0 60000 => error ERR Target instance replied with error: ERR the target cannot store Bloom")
	other := adopt(t, t.TempDir())
	host, port, _ = net.SplitHostPort(other.addr)
	wantFilterReplies(t, conn, "MIGRATE "+host+" "+port+" b 0 60000 => OK \n BF.CARD b => 0")
	wantItems(t, harness.Dial(t, other.addr), "b", 4000)
	harness.Do(t, conn, "SELECT", 3)
	wantItems(t, conn, "moved", 4000)
}

func TestFilterEventsAndEviction(t *testing.T) {
	a := adopt(t, t.TempDir(), "--notify-keyspace-events", "Kd", "--bf-initial-size", "5000000",
		"--maxmemory", "2mb", "--maxmemory-policy", "allkeys-lru")
	conn, next := harness.Dial(t, a.addr), listen(t, a.addr, 0)
	wantFilterReplies(t, conn, "BF.RESERVE k 0.1 10 \n BF.ADD k x => 1 \n BF.ADD k x => 0 \n BF.LOADCHUNK k 2 x")
	for _, want := range []string{"bf.reserve", "bf.add", "bf.loadchunk"} {
		harness.WantTold(t, "event", next(), want)
	}
	subscriber := harness.Dial(t, a.addr)
	id := harness.Do(t, subscriber, "CLIENT", "ID").Int
	harness.Do(t, subscriber, "SUBSCRIBE", "__redis__:invalidate")
	wantFilterReplies(t, conn, fmt.Sprintf("CLIENT TRACKING ON REDIRECT %d \n BF.EXISTS t x => 0 \n BF.ADD t x => 1", id))
	wantPushed(t, subscriber, "[message __redis__:invalidate [t]]")
	wantFilterReplies(t, conn, "CLIENT TRACKING OFF \n BF.INFO t CAPACITY => [5e+06]")

	const filters = 20
	for i := range filters {
		harness.DoIdempotent(t, conn, filterCommand("BF.MADD", fmt.Sprint("evicted", i), 0, 500)...)
	}
	harness.Eventually(t, func() error {
		if keys := harness.Do(t, conn, "DBSIZE").Int; keys >= filters {
			return fmt.Errorf("%d filters of 300 KB are left", keys)
		}
		return nil
	})
}

// An AOF may create filters with the defaults, overfill them, and load them in chunks of any size. A key of an
// unsupported type changes nothing about that.
func TestFiltersOfAnAOF(t *testing.T) {
	source := harness.Dial(t, adopt(t, t.TempDir()).addr)
	harness.Do(t, source, "BF.RESERVE", "large", 0.01, 500_000)
	harness.Do(t, source, filterCommand("BF.MADD", "large", 0, 2000)...)
	log := []byte(aofOf("BF.MADD small a b", "BF.ADD small c", "CF.ADD other a", "BF.ADD small c", "DEL other",
		"BF.RESERVE lenient 0.001 1000 4"))
	for _, cursor := range []int{0, 1} {
		chunk := harness.Do(t, source, "BF.SCANDUMP", "large", cursor).Elems
		log = resp.AppendCommand(log, []byte("BF.LOADCHUNK"), []byte("large"), fmt.Append(nil, chunk[0].Int), chunk[1].Bytes)
	}
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{"appendonly.aof": string(log)})
	a := adopt(t, dir, "--appendonly", "yes", "--bf-initial-size", "2", "--bf-expansion-factor", "0")
	conn := harness.Dial(t, a.addr)
	wantFilterReplies(t, conn, "BF.MEXISTS small a b c => [1 1 0] \n BF.INFO small CAPACITY => [2]")
	wantFilterReplies(t, conn, "BF.INFO lenient CAPACITY => [1000]")
	if !bytes.Equal(harness.Do(t, conn, "DUMP", "large").Bytes, harness.Do(t, source, "DUMP", "large").Bytes) {
		t.Error("the large filter differs")
	}
}

// filterWriter adds the items 0, 1, 2 and so on to a filter. It repeats a command until that is acknowledged.
type filterWriter struct {
	key   string
	added atomic.Int64
}

func (w *filterWriter) run(t *testing.T, addr string, stop *atomic.Bool) {
	const batch = 20
	for !stop.Load() && t.Context().Err() == nil {
		conn, err := client.Dial(t.Context(), addr, client.Options{})
		if err != nil {
			t.Error(err)
			return
		}
		for err == nil && !stop.Load() {
			from := w.added.Load()
			_, err = conn.Do(t.Context(), filterCommand("BF.MADD", w.key, from, from+batch)...)
			if err == nil {
				w.added.Add(batch)
			}
			time.Sleep(20 * time.Millisecond) // real time: paced load
		}
		conn.Close()
	}
}

// TestNoAddedItemIsAbsent takes a growing filter and a large one through faults, and then through every kind of copy.
func TestNoAddedItemIsAbsent(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 2})
	archive := t.TempDir()
	harness.Change(t, c, "set", "leader-placement=even", "feed=true", "archive="+archive)
	first := c.Nodes[0]
	harness.Do(t, harness.Dial(t, first.Plain), "BF.RESERVE", "a", 0.01, 55_000_000) // too large for DUMP
	writers := []*filterWriter{{key: "a"}, {key: "b"}}
	var stop atomic.Bool
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, w := range writers {
		running.Go(func() { w.run(t, first.Plain, &stop) })
	}
	progress := func() { harness.WaitForMore(t, 200, "added items", &writers[0].added, &writers[1].added) }
	for i, n := range c.Nodes[1:] {
		progress()
		harness.Change(t, c, "split", fmt.Sprint("s", i+1))
		check(t, n.Kill())
		progress()
		check(t, n.Start())
		harness.WaitReady(t, c)
	}
	stop.Store(true)
	running.Wait()
	harness.KillAll(t, c)
	harness.StartAll(t, c)
	harness.WaitReady(t, c)
	wantAll := func(t *testing.T, addr string) {
		t.Helper()
		for _, w := range writers {
			wantItems(t, harness.Dial(t, addr), w.key, w.added.Load())
		}
	}
	wantAll(t, first.Plain)
	harness.SameChecksums(t, c)

	backup, dir := filepath.Join(t.TempDir(), "backup"), t.TempDir()
	harness.Change(t, c, "backup", backup)
	harness.Change(t, c, "export", filepath.Join(dir, "dump.rdb"))
	point := harness.ArchiveNow(t, c, archive)
	target := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1})
	conn := harness.Dial(t, target.Nodes[0].Plain)
	for _, args := range [][]string{
		{"restore", backup},
		{"restore", archive, "--scratch", t.TempDir(), "--at", point.Format(time.RFC3339Nano)},
		{"import", filepath.Join(dir, "dump.rdb")},
	} {
		harness.Change(t, target, args...)
		wantAll(t, target.Nodes[0].Plain)
		harness.Do(t, conn, "FLUSHALL")
	}
	adopted := adopt(t, dir).addr
	wantAll(t, adopted)
	harness.Do(t, harness.Dial(t, adopted), "FLUSHALL")
	harness.Change(t, c, "export", "redis://"+adopted)
	wantAll(t, adopted)

	harness.Change(t, c, "set", "bf-initial-size=7")
	harness.Change(t, target, "set", "follow=katakv://"+first.Plain)
	harness.DoIdempotent(t, harness.Dial(t, first.Plain), "BF.ADD", "a", "last")
	harness.Eventually(t, func() error {
		found, err := conn.Do(t.Context(), "BF.EXISTS", "a", "last")
		size := harness.Do(t, conn, "CONFIG", "GET", "bf-initial-size").Elems[1].Text()
		if err != nil || found.Int != 1 || size != "7" {
			return fmt.Errorf("the standby lacks the last item or the setting: %v, %s, %w", found, size, err)
		}
		return nil
	})
	wantAll(t, target.Nodes[0].Plain)
}
