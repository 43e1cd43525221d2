package compat

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/katakv/katakv/internal/testbed/require"
)

// startRedisSentinel starts a sentinel for a master, and returns its address.
func startRedisSentinel(t *testing.T, program, master string, downAfter time.Duration) string {
	dir := t.TempDir()
	config := fmt.Sprintf("sentinel monitor mymaster 127.0.0.1 %d 2\nsentinel down-after-milliseconds mymaster %d\n"+
		"sentinel failover-timeout mymaster 5000\n", split(t, master).Port, downAfter.Milliseconds())
	if err := os.WriteFile(filepath.Join(dir, "conf"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	sentinel := require.RedisProcess(t, tool(t, program), dir, require.FreePort(t), filepath.Join(dir, "conf"))
	return sentinel.Addr
}

// converse sends inline commands and returns the bytes of all replies; "" if the server cannot be reached.
func converse(address, commands string) string {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return ""
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	_, _ = io.WriteString(conn, strings.ReplaceAll(commands, "; ", "\r\n")+"\r\nPING end\r\n")
	var replies strings.Builder
	for lines := bufio.NewScanner(conn); lines.Scan() && lines.Text() != "end"; {
		replies.WriteString(lines.Text() + "\r\n")
	}
	return replies.String()
}

// variable matches what differs between two servers: ids, ports, times and versions.
var variable = regexp.MustCompile(`\$\d+\r\n([\d.]+|[0-9a-f]{40})\r\n|id\r\n:\d+|1:\d+,|[$=]\d{3}`)

// TestSentinelRepliesAsRedis compares the bytes of replies with those of redis-sentinel.
func TestSentinelRepliesAsRedis(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	master := require.Redis(t)
	theirs := startRedisSentinel(t, "redis-sentinel", master, time.Hour)
	startRedisSentinel(t, "redis-sentinel", master, time.Hour)
	to, _ := startKatakv(t, "--nodes", "2", "--shards", "1", "--replicas", "1")
	for _, commands := range []string{
		"SENTINEL SENTINELS mymaster", "SENTINEL MASTERS", "sentinel master mymaster", "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster",
		"SENTINEL REPLICAS mymaster; SENTINEL SLAVES mymaster; SENTINEL CKQUORUM mymaster; SENTINEL MYID; SENTINEL FLUSHCONFIG",
		"SENTINEL GET-MASTER-ADDR-BY-NAME x; SENTINEL MASTER x; SENTINEL REPLICAS x; SENTINEL SENTINELS x; SENTINEL FAILOVER x; SENTINEL RESET x",
		"SENTINEL; SENTINEL MASTER; SENTINEL nothing; GET key; SELECT 0; PING a b; HELLO 4; HELLO x; HELLO 2 x; CLIENT nothing",
		"ROLE; PING; PING hello; INFO sentinel; INFO nothing; AUTH x; AUTH default x; ACL WHOAMI",
		"CLIENT GETNAME; CLIENT SETNAME app; CLIENT GETNAME; CLIENT TRACKING ON OPTIN",
		"UNSUBSCRIBE; SUBSCRIBE a b a; PSUBSCRIBE x*; PING; ROLE; UNSUBSCRIBE a c; UNSUBSCRIBE; PUNSUBSCRIBE; PING",
	} {
		for _, hello := range []string{"HELLO 2; ", "HELLO 3; "} {
			ask := func(address string) string { return variable.ReplaceAllString(converse(address, hello+commands), "~") }
			require.Eventually(t, time.Minute, func() error { // until the sentinels have found each other
				if got, want := ask(to.nodes[0].Sentinel), ask(theirs); got != want || want == "" {
					return fmt.Errorf("%s:\n got %q\nwant %q", hello+commands, got, want)
				}
				return nil
			})
		}
	}
}

// TestSentinelACLAsRedis compares which subcommands a set of rules denies.
func TestSentinelACLAsRedis(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	theirs := startRedisSentinel(t, "redis-sentinel", require.Redis(t), time.Hour)
	to, _ := startKatakv(t, "--nodes", "1", "--shards", "1", "--serve-args", "--sentinel-auth")
	refusals := regexp.MustCompile(`'sentinel\|\w+'|Unknown command|WRONGPASS`)
	for i, rules := range []string{
		"", "+@all", "+sentinel", "+SENTINEL|Master", "+sentinel -sentinel|failover", "-sentinel|failover +sentinel", "+@all -sentinel",
		"+@all -@dangerous +sentinel|myid", "+@admin", "+@slow", "+sentinel -@all", "(+sentinel|failover)", "+sentinel|nothing",
	} {
		refused := func(admin, sentinel string) []string {
			return refusals.FindAllString(converse(admin, fmt.Sprintf("ACL SETUSER u%d on >secret %s +ping", i, rules))+
				converse(sentinel, fmt.Sprintf("AUTH u%d secret; SENTINEL MASTER x; SENTINEL MYID; SENTINEL FAILOVER x", i)), -1)
		}
		if got, want := refused(to.plain[0], to.nodes[0].Sentinel), refused(theirs, theirs); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", rules, got, want)
		}
	}
}

// redisWithSentinels starts a Redis 8.8 primary with two replicas, and three sentinels with the timeout of KataKV's failure detector.
func redisWithSentinels(t *testing.T) (nodes []*localNode) {
	args := []string{"--repl-diskless-sync-delay", "0"}
	for i := range 3 {
		n := &localNode{Plain: require.LatestRedis(t, args...)}
		waitFor(t, n.Plain, func(c *redis.Client) bool {
			info := c.InfoMap(t.Context())
			n.PID, _ = strconv.Atoi(info.Item("Server", "process_id"))
			return n.PID > 0 && (i == 0 || info.Item("Replication", "master_link_status") == "up")
		})
		nodes = append(nodes, n)
		args = []string{"--replicaof", "127.0.0.1", fmt.Sprint(split(t, nodes[0].Plain).Port)}
	}
	for _, n := range nodes {
		n.Sentinel = startRedisSentinel(t, baselineDir+"redis-sentinel", nodes[0].Plain, 900*time.Millisecond)
	}
	for _, n := range nodes {
		waitUntil(t, "Redis's sentinels", func() bool { return strings.Contains(converse(n.Sentinel, "INFO"), "slaves=2,sentinels=3") })
		_, pid, _ := strings.Cut(converse(n.Sentinel, "INFO server"), "process_id:")
		if _, err := fmt.Sscan(pid, &n.sentinelPID); err != nil {
			t.Fatal(err)
		}
	}
	return nodes
}
