package failures_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// sourceKeys is how many keys a source begins with.
const sourceKeys = 50

// migration is an import into a database of its own, so that many can share a cluster.
type migration struct {
	*testing.T
	target *client.Conn
	flags  []string
}

// TestImportWhenTheSourceChanges restarts, replaces and fails over the source of an import.
func TestImportWhenTheSourceChanges(t *testing.T) {
	node := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1}).Nodes[0]
	var databases atomic.Int64
	scenario := func(name string, run func(m *migration)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			database := strconv.FormatInt(databases.Add(1), 10)
			m := &migration{T: t, target: harness.Dial(t, node.Plain), flags: []string{
				"--addr", node.Plain, "--database", database, "--state", filepath.Join(t.TempDir(), "state"),
			}}
			harness.Do(t, m.target, "SELECT", database)
			run(m)
		})
	}
	scenario("empty restart", func(m *migration) { m.restarts(startSource(m.T, "--appendonly", "yes")) })
	scenario("empty restart with events", func(m *migration) {
		m.restarts(startSource(m.T, "--appendonly", "yes", "--notify-keyspace-events", "KA"), "--events")
	})
	scenario("empty restart while the import is down", (*migration).restartsUnobserved)
	scenario("empty restart in a cluster", (*migration).restartsInCluster)
	scenario("FAILOVER", (*migration).failsOver)
	scenario("two masters", (*migration).splitBrain)
	scenario("sentinel", func(m *migration) { m.sentinelFailover(true, "secret") })
	scenario("sentinel, not named", func(m *migration) { m.sentinelFailover(false, "") })
	scenario("sentinel, not named, with a password", func(m *migration) { m.sentinelFailover(false, "secret") })
}

// restarts restarts a source with its data, which needs no action, and then without.
func (m *migration) restarts(source *redisServer, flags ...string) {
	fill(m.T, source.addr, "key")
	run := m.start(source.url(), flags...)
	awaitKeyCount(m.T, m.target, sourceKeys)
	source.stop(m.T)
	source.start(m.T)
	run.waitToFollow(m.T)
	m.wantCopied(source.addr, "after the restart")
	source.restartEmpty(m.T)
	harness.Do(m.T, harness.Dial(m.T, source.addr), "SET", "key0", "new")
	m.wantStopped(run, sourceKeys+1)
	fill(m.T, source.addr, "key") // now it looks like the old one
	m.wantStopped(m.start(source.url(), flags...), sourceKeys+1)

	m.start(source.url(), append(flags, "--restart", "--overwrite", "--switch")...).wantSuccess(m.T)
	m.wantKeys(sourceKeys)
}

// restartsUnobserved lets clients write most keys again before the import continues from its state file.
func (m *migration) restartsUnobserved() {
	source := startSource(m.T)
	fill(m.T, source.addr, "key")
	run := m.start(source.url())
	awaitKeyCount(m.T, m.target, sourceKeys)
	m.wantCopied(source.addr, "only copy")
	run.interrupt(m.T)
	source.restartEmpty(m.T)
	fill(m.T, source.addr, "key")
	m.wantStopped(m.start(source.url(), "--switch"), sourceKeys+1)
}

func (m *migration) restartsInCluster() {
	servers, places := startRedisCluster(m.T)
	for _, at := range places {
		fill(m.T, at.addr, at.prefix)
	}
	run := m.start(servers[0].url())
	awaitKeyCount(m.T, m.target, len(places)*sourceKeys)
	servers[1].restartEmpty(m.T)
	m.wantStopped(run, len(places)*sourceKeys)
}

// failsOver sends FAILOVER while only the import could take over, and again while the real replica lags behind it.
func (m *migration) failsOver() {
	master := startSource(m.T)
	fill(m.T, master.addr, "key")
	run := m.start(master.url())
	run.waitToFollow(m.T)
	conn := harness.Dial(m.T, master.addr)
	harness.Do(m.T, conn, "FAILOVER")
	awaitInfo(m.T, master, "master_failover_state:no-failover", "role:master")
	harness.Do(m.T, conn, "SET", "counted", 1)
	if n := harness.Do(m.T, conn, "WAIT", 1, harness.Patience.Milliseconds()).Int; n != 1 {
		m.Errorf("WAIT counts %d replicas, want the import", n)
	}

	replica := startReplica(m.T, master)
	if err := localcluster.PauseProcess(replica.process.Process); err != nil {
		m.Fatal(err)
	}
	m.wantCopied(master.addr, "before")
	harness.Do(m.T, conn, "FAILOVER")
	harness.Eventually(m.T, func() error { // the import has acknowledged everything
		info := readInfo(m.T, master)
		_, acked, _ := strings.Cut(info["slave0"], "offset=")
		acked, _, _ = strings.Cut(acked, ",")
		has, _ := strconv.Atoi(acked)
		if all, _ := strconv.Atoi(info["master_repl_offset"]); has < all-1 {
			return fmt.Errorf("it has acknowledged %d of %d bytes", has, all)
		}
		return nil
	})
	replica.signal(m.T, syscall.SIGCONT)
	awaitInfo(m.T, replica, "role:master")
	m.wantCopied(replica.addr, "after FAILOVER")

	awaitInfo(m.T, master, "master_link_status:up")
	run.interrupt(m.T)
	run = m.start(master.url()) // the address is a replica now, and the state file knows its master
	run.waitToFollow(m.T)
	m.wantCopied(replica.addr, "before the crash")
	replica.signal(m.T, syscall.SIGKILL)
	harness.Do(m.T, conn, "REPLICAOF", "NO", "ONE")
	m.wantCopied(master.addr, "after the crash")
}

// splitBrain promotes a replica by hand while its master lives on.
func (m *migration) splitBrain() {
	master := startSource(m.T)
	replica := startReplica(m.T, master)
	fill(m.T, master.addr, "key")
	run := m.start(master.url())
	run.waitToFollow(m.T)
	run.interrupt(m.T)
	conn := harness.Dial(m.T, replica.addr)
	harness.Do(m.T, conn, "REPLICAOF", "NO", "ONE")
	harness.Do(m.T, conn, "SET", "missed", 1)
	m.start(master.url(), "--switch").wantFailure(m.T, "its former replica "+replica.addr)
	harness.Do(m.T, harness.Dial(m.T, master.addr), "SET", "open", 1)
}

// sentinelFailover cuts over while the old master does not know yet that it was replaced.
func (m *migration) sentinelFailover(named bool, password string) {
	old := startSource(m.T)
	promoted, spare := startReplica(m.T, old), startReplica(m.T, old, "--replica-priority", "0")
	fill(m.T, old.addr, "key")
	awaitKeyCount(m.T, harness.Dial(m.T, promoted.addr), sourceKeys) // Redis replicates asynchronously
	sentinel := startSentinel(m.T, old)
	conn := harness.Dial(m.T, sentinel)
	if password != "" {
		harness.Do(m.T, conn, "ACL", "SETUSER", "default", ">"+password)
	}
	url := old.url()
	var run *importing
	if named {
		url = "redis+sentinel://" + require.FreeAddr(m.T) + "," + sentinel + "/main/0" // the first one is down
		m.start(url).wantFailure(m.T, "$KATAKV_SENTINEL_PASSWORD")
		url += "?sentinel_password=" + password
		run = m.start(url)
		run.waitToFollow(m.T)
	}
	harness.Eventually(m.T, func() error { // refused until it knows the replica
		_, err := conn.Do(m.Context(), "SENTINEL", "FAILOVER", "main")
		return err
	})
	awaitInfo(m.T, promoted, "role:master")
	if named {
		m.wantCopied(promoted.addr, "followed")
		run.interrupt(m.T)
	}
	harness.Do(m.T, harness.Dial(m.T, promoted.addr), "SET", "late", 1)
	m.start(url, "--switch").wantSuccess(m.T)
	if harness.Do(m.T, m.target, "EXISTS", "late").Int != 1 {
		m.Error("the write to the new master is missing")
	}
	for _, server := range []*redisServer{spare, promoted, old} {
		conn := harness.Dial(m.T, server.addr)
		harness.Do(m.T, conn, "REPLICAOF", "NO", "ONE")
		if _, err := conn.Do(m.Context(), "SET", "lost", 1); err == nil {
			m.Errorf("%s takes a write after the cutover", server.addr)
		}
	}
}

func (m *migration) start(url string, flags ...string) *importing {
	return startImport(m.T, slices.Concat([]string{"import", url}, m.flags, flags)...)
}

// wantCopied writes a key at a source, and waits until the cluster has it.
func (m *migration) wantCopied(source, key string) {
	m.Helper()
	harness.Do(m.T, harness.Dial(m.T, source), "SET", key, 1)
	awaitKey(m.T, m.target, key)
}

func (m *migration) wantStopped(run *importing, keys int) {
	m.Helper()
	run.wantFailure(m.T, "identity has changed")
	m.wantKeys(keys)
}

func (m *migration) wantKeys(want int) {
	m.Helper()
	wantKeyCount(m.T, m.target, want)
}

func wantKeyCount(t *testing.T, conn *client.Conn, want int) {
	t.Helper()
	if got := len(harness.Do(t, conn, "KEYS", "*").Elems); got != want {
		t.Errorf("%s has %d keys, want %d", conn.Addr(), got, want)
	}
}

func awaitKeyCount(t *testing.T, conn *client.Conn, want int) {
	t.Helper()
	harness.Eventually(t, func() error {
		if got := len(harness.Do(t, conn, "KEYS", "*").Elems); got != want {
			return fmt.Errorf("%d of %d keys have arrived", got, want)
		}
		return nil
	})
}

func awaitKey(t *testing.T, conn *client.Conn, key string) {
	t.Helper()
	harness.Eventually(t, func() error {
		if harness.Do(t, conn, "EXISTS", key).Int == 0 {
			return fmt.Errorf("key %q has not arrived", key)
		}
		return nil
	})
}

func fill(t *testing.T, addr, prefix string) {
	t.Helper()
	args := []any{"MSET"}
	for i := range sourceKeys {
		args = append(args, prefix+strconv.Itoa(i), i)
	}
	harness.Do(t, harness.Dial(t, addr), args...)
}

func (p *importing) interrupt(t *testing.T) {
	t.Helper()
	if err := p.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	_ = p.Wait()
}

func (p *importing) wantSuccess(t *testing.T) {
	t.Helper()
	harness.Eventually(t, func() error { return p.said("Cutover complete") })
	if err := p.Wait(); err != nil {
		t.Fatal(err)
	}
}

func (p *importing) wantFailure(t *testing.T, words string) {
	t.Helper()
	harness.Eventually(t, func() error { return p.said(words) })
	if p.Wait() == nil {
		t.Fatal("the exit code is 0")
	}
}

// startSource starts a Redis that synchronizes replicas without a delay, and without leaving a snapshot.
func startSource(t *testing.T, args ...string) *redisServer {
	t.Helper()
	return startRedis(t, append(args, "--repl-diskless-sync", "yes", "--repl-diskless-sync-delay", "0")...)
}

func startReplica(t *testing.T, master *redisServer, args ...string) *redisServer {
	t.Helper()
	host, port, _ := net.SplitHostPort(master.addr)
	replica := startSource(t, append(args, "--replicaof", host, port)...)
	awaitInfo(t, replica, "master_link_status:up")
	return replica
}

// startSentinel starts a sentinel that knows a master as "main", and returns its address.
func startSentinel(t *testing.T, master *redisServer) string {
	t.Helper()
	config := filepath.Join(t.TempDir(), "sentinel.conf")
	text := fmt.Sprintf("sentinel monitor main %s 1\n", strings.Replace(master.addr, ":", " ", 1))
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return startRedis(t, config, "--sentinel").addr
}

func (s *redisServer) url() string { return "redis://" + s.addr + "/0" }

func (s *redisServer) signal(t *testing.T, signal syscall.Signal) {
	t.Helper()
	if err := s.process.Process.Signal(signal); err != nil {
		t.Fatal(err)
	}
}

// restartEmpty kills the server, and starts it without its data. A node of a cluster keeps its slots.
func (s *redisServer) restartEmpty(t *testing.T) {
	t.Helper()
	s.signal(t, syscall.SIGKILL)
	s.process.Stop(0)
	for _, name := range []string{"dump.rdb", "appendonlydir"} {
		if err := os.RemoveAll(filepath.Join(s.dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	s.start(t)
}

func readInfo(t *testing.T, s *redisServer) map[string]string {
	t.Helper()
	conn := harness.Dial(t, s.addr)
	defer conn.Close()
	info := map[string]string{}
	reply, _ := conn.Do(t.Context(), "INFO", "replication") // a sentinel ends the connections of clients
	for line := range strings.FieldsSeq(reply.Text()) {
		name, value, _ := strings.Cut(line, ":")
		info[name] = value
	}
	return info
}

func awaitInfo(t *testing.T, s *redisServer, fields ...string) {
	t.Helper()
	harness.Eventually(t, func() error {
		info := readInfo(t, s)
		for _, field := range fields {
			if name, value, _ := strings.Cut(field, ":"); info[name] != value {
				return fmt.Errorf("%s has %s:%s, want %s", s.addr, name, info[name], value)
			}
		}
		return nil
	})
}
