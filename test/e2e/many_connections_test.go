package e2e

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// clientKind is how one of many concurrent clients behaves.
type clientKind struct {
	name  string
	setup []string
	tls   bool
	// window is how many commands it sends ahead of the replies, each in a packet of its own.
	window int
	// more are commands in addition to usualCommands. Semicolons separate those that are sent together.
	more []string
	// stalls makes it read nothing until the other clients have finished.
	stalls bool
}

// In these commands @ is a prefix of keys that only one client uses, # a small number, and LARGE a value of 40 KB.
var usualCommands = []string{
	"SET @s#  v#", "GET @s#", "INCR @n#", "INCR @s#", "SET @s# v# NX", "DEL @s# @n#", "MSET @s# a @s# b", "MGET @s# @n#",
	"LPUSH @l # # #", "RPOP @l", "ZINCRBY @z # m#", "ZPOPMIN @z", "HSET @h f# #", "LPUSH @h x", "SET", "PING",
	"EVAL return{redis.call('INCR',KEYS[1]),redis.call('INCR',KEYS[2])} 2 @a# @b#",
	"INCR @n#; GET @n#; APPEND @t #; STRLEN @t",
}

var clientKinds = []clientKind{
	{name: "serial", window: 1},
	{name: "eager", window: 4},
	{name: "tls", tls: true, window: 1},
	{name: "eager-tls", tls: true, window: 3, more: []string{"GETSET @large LARGE"}},
	{name: "multi", window: 1, more: []string{"MULTI; INCR @n#; LPUSH @l #; EXEC", "MULTI; INCR {@}a; INCR {@}b; EXEC"}},
	{name: "blocking", window: 2, more: []string{"LPUSH @q #; BRPOP @q 0", "BLPOP @none 0.001"}},
	{name: "tracking", setup: []string{"HELLO 3", "CLIENT TRACKING ON NOLOOP"}, window: 1},
	{name: "restricted", setup: []string{"AUTH app secret"}, window: 2, more: []string{"SET other v", "INCR @n#; SET other v"}},
	{name: "stalled", setup: []string{"SET @large LARGE"}, stalls: true, more: []string{strings.Repeat("SET @large x NX GET; ", 8) + "INCR @n#"}},
	{name: "stalled-quiet", setup: []string{"SET @large LARGE"}, stalls: true, more: []string{"SET @large x NX GET", "CLIENT REPLY ON"}},
}

// draw returns what a client sends, as packets of commands.
func (k *clientKind) draw(rng *rand.Rand, prefix string) (packets [][][]string) {
	const steps = 200
	lines := append([]string{}, k.setup...)
	for range steps {
		from := usualCommands
		if len(k.more) > 0 && rng.IntN(3) == 0 {
			from = k.more
		}
		lines = append(lines, from[rng.IntN(len(from))])
	}
	for _, line := range lines {
		for strings.Contains(line, "#") {
			line = strings.Replace(line, "#", strconv.Itoa(rng.IntN(4)), 1)
		}
		line = strings.NewReplacer("@", prefix, "LARGE", strings.Repeat("x", 40_000)).Replace(line)
		var packet [][]string
		for text := range strings.SplitSeq(line, ";") {
			packet = append(packet, strings.Fields(text))
		}
		packets = append(packets, packet)
	}
	return packets
}

// converse sends the packets, and returns the replies to each. It reads once mayRead is closed.
func (k *clientKind) converse(conn net.Conn, packets [][][]string, mayRead <-chan struct{}) ([]string, error) {
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(harness.Patience))
	window := make(chan struct{}, len(packets))
	if !k.stalls {
		window = make(chan struct{}, k.window)
	}
	ended := make(chan struct{})
	defer close(ended)
	go func() {
		for _, packet := range packets {
			var data []byte
			for _, args := range packet {
				data = resp.AppendCommandStrings(data, args...)
			}
			select {
			case window <- struct{}{}:
				_, _ = conn.Write(data) // if it fails, so does reading
			case <-ended:
				return
			}
		}
	}()
	if k.stalls {
		<-mayRead
	}
	in, replies := bufio.NewReader(conn), make([]string, len(packets))
	for i, packet := range packets {
		for range packet {
			reply, err := readAnswer(in)
			for err == nil && reply[0] == '>' { // invalidations are asynchronous, and NOLOOP hides fewer than in Redis
				reply, err = readAnswer(in)
			}
			if err != nil {
				return nil, fmt.Errorf("%.100q: %w", packet, err)
			}
			replies[i] += reply
		}
		<-window
	}
	return replies, nil
}

// converseAll runs all clients at the same time. Client i is of kind i modulo the number of kinds. Beside them runs a
// pair of connections for each of pairScenarios.
func converseAll(t *testing.T, addr string, secure *tls.Config, packets [][][][]string) (replies, ofPairs [][]string) {
	t.Helper()
	harness.Do(t, harness.Dial(t, addr), "ACL", "SETUSER", "app", "on", ">secret", "~restricted*", "+@all", "-zpopmin")
	replies, finished := make([][]string, len(packets)), make(chan struct{})
	var prompt, stalled sync.WaitGroup
	for i := range packets {
		kind, group := &clientKinds[i%len(clientKinds)], &prompt
		if kind.stalls {
			group = &stalled
		}
		group.Go(func() {
			conn, err := net.Dial("tcp", addr)
			if err == nil {
				if kind.tls && secure != nil {
					conn = tls.Client(conn, secure)
				}
				replies[i], err = kind.converse(conn, packets[i], finished)
			}
			if err != nil {
				t.Errorf("%s client of %s: %v", kind.name, addr, err)
			}
		})
	}
	ofPairs = make([][]string, len(pairScenarios))
	for i, pair := range pairScenarios {
		prompt.Go(func() {
			var err error
			if ofPairs[i], err = conversePair(addr, "pair-"+pair.name+":", pair.setup, pair.round); err != nil {
				t.Errorf("%s pair of %s: %v", pair.name, addr, err)
			}
		})
	}
	prompt.Wait()
	close(finished)
	if stalled.Wait(); t.Failed() {
		t.FailNow()
	}
	return replies, ofPairs
}

// optionalTLS returns the flags of nodes that accept clients with and without TLS, and the configuration of the former.
func optionalTLS(t *testing.T) (serveArgs []string, client *tls.Config) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "certs")
	for _, args := range [][]string{{"cert", "ca"}, {"cert", "node", "node", "127.0.0.1"}} {
		if result := harness.RunKatakv(t, append(args, "--dir", dir)...); result.Code != 0 {
			t.Fatal(result.Stderr)
		}
	}
	authority, err := os.ReadFile(dir + "/ca.crt")
	check(t, err)
	client = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	client.RootCAs.AppendCertsFromPEM(authority)
	return []string{
		"--tls-mode", "prefer", "--tls-ca", dir + "/ca.crt", "--tls-cert", dir + "/node.crt", "--tls-key", dir + "/node.key",
	}, client
}

// TestManyConnectionsAsInRedis checks that writes which share log entries and reply loops change no reply and no order.
func TestManyConnectionsAsInRedis(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(require.Seed(t), 0))
	packets := make([][][][]string, 6*len(clientKinds))
	for i := range packets {
		kind := &clientKinds[i%len(clientKinds)]
		packets[i] = kind.draw(rng, fmt.Sprint(kind.name, i, ":"))
	}
	want, wantOfPairs := converseAll(t, require.LatestRedis(t), nil, packets)
	serveArgs, secure := optionalTLS(t)
	// With sixteen CPUs there are several cores and reply loops.
	for _, size := range []struct{ nodes, shards, cpus int }{{1, 1, 2}, {1, 4, 2}, {3, 1, 1}, {1, 1, 16}, {3, 12, 16}} {
		c := harness.Start(t, localcluster.Options{
			Nodes: size.nodes, Shards: size.shards, ServeArgs: serveArgs,
			Wrap: func(_ *localcluster.Node, cmd *exec.Cmd) error {
				cmd.Env = append(cmd.Env, fmt.Sprint("GOMAXPROCS=", size.cpus))
				return nil
			},
		})
		// On a slow machine the load lasts until the leaders follow it. That invalidates all keys at once, unlike in Redis.
		harness.SpreadLeaders(t, c)
		all, ofPairs := converseAll(t, c.Nodes[size.nodes-1].Plain, secure, packets)
		for i, got := range ofPairs {
			if !slices.Equal(got, wantOfPairs[i]) {
				t.Fatalf("%+v, %s pair: got %q, want %q", size, pairScenarios[i].name, got, wantOfPairs[i])
			}
		}
		for i, replies := range all {
			for j, got := range replies {
				if got != want[i][j] && packets[i][j][0][0] != "HELLO" {
					t.Fatalf("%+v, client %d, packet %d, %.100q: got %.200q, want %.200q", size, i, j, packets[i][j], got, want[i][j])
				}
			}
		}
		c.Stop()
	}
}
