package operation

import (
	"crypto/sha1"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// sample is what one cluster of three nodes of a release has written, while one of its shards was split: its directory
// after kill -9, so that entries wait in the logs, a backup, and its archive.
type sample struct {
	commit string
	level  katakv.FeatureLevel
	// host and peerPort are for startSample.
	host, peerPort string
}

var samples = []sample{
	{"dd0bee4", 7, "127.0.7.9", "29100"},
	{"e2608343", 10, "127.0.7.2", "14886"},
	{"ec684568", 11, "127.0.7.3", "16200"},
	{"9d47cae9", 12, "127.0.7.4", "21001"},
	{"c77f5db1", 13, "127.0.7.5", "31334"},
	{"1069c957", 14, "127.0.7.6", "12147"},
	{"5c099de9", 15, "127.0.7.7", "25603"},
	{"7677ccf9", 16, "127.0.7.8", "17860"},
}

func TestSampleData(t *testing.T) {
	t.Parallel()
	for _, s := range samples {
		t.Run(s.commit, func(t *testing.T) {
			t.Parallel()
			c := startSample(t, "data-"+s.commit, s.host, s.peerPort)
			checkSample(t, c.Nodes[2].Plain, s.level)
			harness.CheckKeyCounts(t, c.Nodes[2].Plain)
			conn := harness.Dial(t, c.Nodes[1].Plain)
			wantReply(t, conn, []string{"notify-keyspace-events", "xE"}, "CONFIG", "GET", "notify-keyspace-events")
			if s.level >= 10 {
				harness.Do(t, conn, "SELECT", 9)
				wantReply(t, conn, []string{"maxmemory", "1073741824"}, "CONFIG", "GET", "maxmemory")
			}
			harness.SameChecksums(t, c)
		})
	}
}

func TestSampleBackupAndArchive(t *testing.T) {
	t.Parallel()
	for _, s := range samples {
		for _, kind := range []string{"backup", "archive"} {
			if kind == "archive" && s.level < 10 { // that release had none
				continue
			}
			t.Run(s.commit+"/"+kind, func(t *testing.T) {
				t.Parallel()
				dir := unpackSample(t, kind+"-"+s.commit)
				var scratch []string
				if kind == "archive" {
					scratch = []string{"--scratch", t.TempDir()}
				}
				wantSuccess(t, append([]string{kind, "verify", dir}, scratch...)...)
				n := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2}).Nodes[0]
				wantSuccess(t, append([]string{"restore", dir, "--addr", n.HTTP}, scratch...)...)
				if s.level < 10 { // that release's backups have only keys
					checkSampleKeys(t, n.Plain)
				} else {
					checkSample(t, n.Plain, s.level)
				}
				harness.CheckKeyCounts(t, n.Plain)
			})
		}
	}
}

// checkSample compares a cluster with what a release of some feature level stored.
func checkSample(t *testing.T, addr string, level katakv.FeatureLevel) {
	t.Helper()
	if level >= 16 {
		checkSampleLevel16(t, harness.Dial(t, addr))
	}
	if level >= 15 {
		checkSampleLevel15(t, harness.Dial(t, addr))
	}
	if level >= 13 {
		checkSampleLevel13(t, harness.Dial(t, addr))
	}
	if level >= 11 {
		checkSampleLevel11(t, harness.Dial(t, addr))
	}
	if level >= 12 {
		checkSampleLevel12(t, harness.Dial(t, addr))
	}
	if level >= 10 {
		checkSampleLevel10(t, harness.Dial(t, addr))
	}
	checkSampleBasics(t, addr)
}

// checkSampleLevel10 checks streams, cross-shard transactions and a function.
func checkSampleLevel10(t *testing.T, conn *client.Conn) {
	t.Helper()
	for _, database := range []int{0, 1} {
		harness.Do(t, conn, "SELECT", database)
		checkSampleStreams(t, conn)
		checkSampleTransactions(t, conn)
	}
	wantReply(t, conn, []string{"42"}, "FCALL", "answer", 0)
}

// TestSamplePreparedParticipant opens a cluster of level 11 that was killed after it had answered a cross-shard
// transaction with SPOP, but before the set's shard had applied it. Later levels draw other members. The list {b}popped
// has the reply.
func TestSamplePreparedParticipant(t *testing.T) {
	t.Parallel()
	c := startSample(t, "prepared-ec684568", "127.0.7.10", "25101")
	conn := harness.Dial(t, c.Nodes[0].Plain)
	query := []any{"SMISMEMBER", "{a}few"}
	for _, member := range flatten(harness.Do(t, conn, "LRANGE", "{b}popped", 0, -1)) {
		query = append(query, member)
	}
	wantReply(t, conn, []string{"3580"}, "SCARD", "{a}few")
	wantReply(t, conn, slices.Repeat([]string{"0"}, 20), query...)
}

// checkSampleKeys checks the keys that every sample has.
func checkSampleKeys(t *testing.T, addr string) {
	t.Helper()
	conn := harness.Dial(t, addr)
	for _, database := range []int{0, 1, 9} {
		harness.Do(t, conn, "SELECT", database)
		checkSampleStrings(t, conn)
		checkSampleCollections(t, conn)
	}
}

// checkSampleBasics also checks the script and the user.
func checkSampleBasics(t *testing.T, addr string) {
	t.Helper()
	checkSampleKeys(t, addr)
	conn := harness.Dial(t, addr)
	wantReply(t, conn, []string{"17"}, "EVALSHA", fmt.Sprintf("%x", sha1.Sum([]byte("return 17"))), 0)
	wantReply(t, harness.DialWith(t, addr, client.Options{User: "reader", Password: "secret"}), []string{"42"}, "GET", "n")
}

// sampleExpiry is the expiry time of keys and fields: the year 2100.
const sampleExpiry = "4102444800000"

func sampleHash(i int) string {
	sum := sha256.Sum256([]byte(strconv.Itoa(i)))
	return string(sum[:])
}

func checkSampleStrings(t *testing.T, conn *client.Conn) {
	t.Helper()
	command := []any{"MGET", "bin\x00\r\n\xff", "empty", "long", "n", "once"}
	want := []string{"\x00\r\n", "", strings.Repeat("0123456789", 60_000) + "tail", "42", "5"}
	for i := range 2000 {
		command, want = append(command, fmt.Sprint("s", i)), append(want, strings.Repeat(sampleHash(i), i%7+1))
	}
	wantReply(t, conn, want, command...)
	wantReply(t, conn, []string{"1"}, "EXISTS", "empty", "gone")
	wantReply(t, conn, []string{sampleExpiry}, "PEXPIRETIME", "ttl")
	wantReply(t, conn, []string{"100001"}, "BITPOS", "bits", 1)
	if count := harness.Do(t, conn, "PFCOUNT", "hll").Int; count < 980 || count > 1020 {
		t.Errorf("PFCOUNT: got %d, want about 1000", count)
	}
}

func checkSampleCollections(t *testing.T, conn *client.Conn) {
	t.Helper()
	small, items := []string{"a", "1", "\x00", "", "c", sampleHash(1)}, []string{"a", "", sampleHash(3), "7"}
	var large, many, ranked []string
	for i := range 3000 {
		large = append(large, fmt.Sprint("f", i), sampleHash(i))
	}
	for i := range 5000 {
		many = append(many, fmt.Sprint("item ", i))
	}
	for i := range 4000 {
		if i != 3 {
			ranked = append(ranked, fmt.Sprintf("m%04d", i), fmt.Sprint(float64(i)/8))
		}
	}
	wantUnordered(t, conn, 2, small, "HGETALL", "h")
	wantUnordered(t, conn, 2, small, "HGETALL", "old")
	wantUnordered(t, conn, 2, large, "HGETALL", "H")
	wantReply(t, conn, []string{sampleExpiry}, "HPEXPIRETIME", "h", "FIELDS", 1, "a")
	wantUnordered(t, conn, 1, items, "SMEMBERS", "set")
	wantUnordered(t, conn, 1, many, "SMEMBERS", "Set")
	wantReply(t, conn, items, "LRANGE", "l", 0, -1)
	list := slices.Concat(many[1:7], []string{"new"}, many[7:])
	wantReply(t, conn, list, "LRANGE", "L", 0, -1)
	wantReply(t, conn, list[4000:4001], "LINDEX", "L", 4000)
	wantReply(t, conn, []string{"a", "-1.5", "b", "2", "c", "inf"}, "ZRANGE", "z", 0, -1, "WITHSCORES")
	wantReply(t, conn, ranked, "ZRANGE", "Z", 0, -1, "WITHSCORES")
	wantReply(t, conn, []string{"3998"}, "ZRANK", "Z", "m3999")
}

func checkSampleStreams(t *testing.T, conn *client.Conn) {
	t.Helper()
	var entries []string
	for i := 1; i <= 1500; i++ {
		if i != 700 {
			entries = append(entries, fmt.Sprint(i, "-1"), "n", strconv.Itoa(i), "\x00", strings.Repeat("x", i%50))
		}
	}
	wantReply(t, conn, entries, "XRANGE", "events", "-", "+")
	wantReply(t, conn, []string{"200", "101-1", "300-1", "w1", "200"}, "XPENDING", "events", "workers")
	if groups := flatten(harness.Do(t, conn, "XINFO", "GROUPS", "no-events")); !slices.Contains(groups, "idle") {
		t.Errorf("the groups of the empty stream: got %q, want idle", groups)
	}
}

// checkSampleTransactions checks what a cross-shard MSET and RENAME have written.
func checkSampleTransactions(t *testing.T, conn *client.Conn) {
	t.Helper()
	var numbers []string
	for i := range 2000 {
		numbers = append(numbers, strconv.Itoa(i))
	}
	accounts := []any{"MGET"}
	for _, i := range numbers[:40] {
		accounts = append(accounts, "account:"+i)
	}
	wantReply(t, conn, numbers[:40], accounts...)
	wantReply(t, conn, numbers, "LRANGE", "after", 0, -1)
	wantReply(t, conn, []string{"0"}, "EXISTS", "before")
}

// wantReply compares the strings and numbers in the reply to a command, in their order.
func wantReply(t *testing.T, conn *client.Conn, want []string, command ...any) {
	t.Helper()
	if got := flatten(harness.Do(t, conn, command...)); !slices.Equal(got, want) {
		t.Errorf("%v: got %d values, %.20q, want %d, %.20q", command[:2], len(got), got[:min(len(got), 6)], len(want), want[:min(len(want), 6)])
	}
}

// wantUnordered is wantReply for a reply whose groups of size values may come in any order.
func wantUnordered(t *testing.T, conn *client.Conn, size int, want []string, command ...any) {
	t.Helper()
	sorted := func(values []string) [][]string { return slices.SortedFunc(slices.Chunk(values, size), slices.Compare) }
	if got := flatten(harness.Do(t, conn, command...)); !slices.EqualFunc(sorted(got), sorted(want), slices.Equal) {
		t.Errorf("%v: got %d values that differ from the %d stored ones", command, len(got), len(want))
	}
}

// TestSampleVolume starts on the directory of a killed redis-server whose dump.rdb is from before its adoption, and then
// on the first snapshot of that data.
func TestSampleVolume(t *testing.T) {
	t.Parallel()
	for commit, level := range map[string]katakv.FeatureLevel{"c77f5db1": 13, "1069c957": 14, "5c099de9": 15, "7677ccf9": 16} {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			checkSampleVolume(t, unpackSample(t, "volume-"+commit), level)
		})
	}
}

func checkSampleVolume(t *testing.T, dir string, level katakv.FeatureLevel) {
	for range 2 {
		port := require.FreePort(t)
		server := exec.CommandContext(t.Context(), harness.Executable, "redis-server", "--dir", dir, "--bind", "127.0.0.1",
			"--port", port, "--maxmemory", "256mb", "--user", "reader", "on", ">secret", "~*", "+@all")
		if err := server.Start(); err != nil {
			t.Fatal(err)
		}
		addr := "127.0.0.1:" + port
		harness.Eventually(t, func() error {
			conn, err := client.Dial(t.Context(), addr, client.Options{})
			if err == nil {
				defer conn.Close()
				_, err = conn.Do(t.Context(), "SCRIPT", "LOAD", "return 17") // a snapshot has no scripts
			}
			return err
		})
		wantReply(t, harness.Dial(t, addr), []string{"redis", "katakv", ""}, "MGET", "adopted", "changed", "deleted")
		checkSampleBasics(t, addr)
		checkSampleLevel13(t, harness.Dial(t, addr))
		if level >= 15 {
			checkSampleLevel15(t, harness.Dial(t, addr))
		}
		if level >= 16 {
			checkSampleLevel16(t, harness.Dial(t, addr))
		}
		if err := errors.Join(server.Process.Signal(syscall.SIGTERM), server.Wait(), os.RemoveAll(dir+"/katakv")); err != nil {
			t.Fatal(err)
		}
	}
}
