package containers

import (
	"bufio"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// elements is the size of the collections, which take about 2 MB each.
const elements = 20_000

// request is a pipeline of inline commands, and the number of strings and numbers in all its replies.
type request struct {
	lines  string
	values int
}

var largeRequests = []request{
	{"HGETALL hash\n", 2 * elements},
	{"SMEMBERS set\n", elements},
	{"LRANGE list 0 -1\n", elements},
	{"ZRANGE zset 0 -1 WITHSCORES\n", 2 * elements},
	{"LRANGE list 0 999\n", 1000},
	{"HVALS wide\n", 100},
	{"GET string\n", 1},
	{"MGET string page string\n", 3},
	{"SUNION set set\n", elements},
	{"SORT list ALPHA\n", elements},
	{strings.Repeat("GET page\n", 200), 200},
	{"INCR counter\nHGETALL hash\nINCR counter\n", 2*elements + 2},
	{strings.Repeat("SETRANGE written 0 "+strings.Repeat("w", 10_000)+"\n", 20), 20},
	{"GETEX string PERSIST\n", 1},
	{"MULTI\nINCR counter\nHGETALL hash\nEXEC\n", 2*elements + 4},
	{`EVAL "redis.call('INCR', 'counter') return redis.call('HGETALL', KEYS[1])" 1 hash` + "\n", 2 * elements},
	{`EVAL_RO "return redis.call('LRANGE', KEYS[1], 0, -1)" 1 list` + "\n", elements},
	{`EVAL_RO "local t = {} for i = 1, 4000 do t[i] = string.rep('x', 1000) .. i end return #t" 0` + "\n", 1},
	{`EVAL "return string.rep('x', 2000000)" 0` + "\n", 1},
}

// TestLargeReadsInSmallContainers has 200 clients send large reads and scripts to a small container. Each seed chooses the requests,
// and the share of the clients that read their replies only when all others are done.
func TestLargeReadsInSmallContainers(t *testing.T) {
	m := newMachine(t)
	for _, mib := range []int{128, 256}[:harness.Sized(1, 2)] {
		for mix := range uint64(harness.Sized(1, 5)) {
			t.Run(fmt.Sprint(mib, "MiB/", mix), func(t *testing.T) {
				limit := fmt.Sprint(mib, "m")
				c := machine{t, m.network, m.id, m.daemon}.run(redisImage,
					[]string{"--memory", limit, "--memory-swap", limit}, "--protected-mode", "no")
				conn := c.dial(client.Options{})
				loadLargeValues(t, conn)
				stop := watchMemory(c.procDir())
				runMix(t, c.address(6379), rand.New(rand.NewPCG(require.Seed(t), mix)))
				peak := stop()
				if c.inspect(".State.Running") != "true" {
					t.Fatalf("the node has ended with code %s", c.inspect(".State.ExitCode"))
				}
				wantReply(t, conn, "OK", "SET", "after", "all")
				harness.Figure(t, t.Name()+": peak anonymous memory", float64(peak>>10), "MiB")
			})
		}
	}
}

// watchMemory samples the memory of a process that the kernel cannot reclaim. stop returns the peak in KiB.
func watchMemory(procDir string) (stop func() int) {
	result := make(chan int)
	go func() {
		for peak, now := 0, 0; ; peak = max(peak, now) {
			select {
			case result <- peak:
				return
			case <-time.After(20 * time.Millisecond): // real time: sampling
			}
			status, _ := os.ReadFile(procDir + "/status") // the test notices if the process has ended
			_, size, _ := strings.Cut(string(status), "RssAnon:")
			_, _ = fmt.Sscan(size, &now)
		}
	}()
	return func() int { return <-result }
}

func loadLargeValues(t *testing.T, conn *client.Conn) {
	const step = elements / 100
	for from := 0; from < elements; from += step {
		var members, numbered []any
		for i := from; i < from+step; i++ {
			member := fmt.Sprintf("%0100d", i)
			members, numbered = append(members, member), append(numbered, i, member)
		}
		harness.Do(t, conn, append([]any{"HSET", "hash"}, numbered...)...)
		harness.Do(t, conn, append([]any{"ZADD", "zset"}, numbered...)...)
		harness.Do(t, conn, append([]any{"SADD", "set"}, members...)...)
		harness.Do(t, conn, append([]any{"RPUSH", "list"}, members...)...)
		harness.Do(t, conn, "HSET", "wide", from, strings.Repeat("w", 200_000))
	}
	harness.Do(t, conn, "MSET", "string", strings.Repeat("s", 3<<20), "page", strings.Repeat("p", 20_000))
}

func runMix(t *testing.T, address string, rng *rand.Rand) {
	const clients, maxAttempts = 200, 50
	chosen, slow := rng.Perm(len(largeRequests))[:4+rng.IntN(8)], 20+rng.IntN(100)
	t.Logf("requests %v, %d slow clients", chosen, slow)
	var all, fast sync.WaitGroup
	var retries atomic.Int64
	var report sync.Once
	fast.Add(clients - slow)
	for i := range clients {
		rng := rand.New(rand.NewPCG(rng.Uint64(), 0))
		all.Go(func() {
			rounds, beforeReading := 1, fast.Wait
			if i >= slow {
				rounds, beforeReading = harness.Sized(1, 2), func() {}
				defer fast.Done()
			}
			for range rounds {
				r := largeRequests[chosen[rng.IntN(len(chosen))]]
				err := r.exchange(address, beforeReading)
				for attempt := 1; attempt < maxAttempts && errors.Is(err, errRetry); attempt++ {
					retries.Add(1)
					err = r.exchange(address, beforeReading)
				}
				if err != nil && (i >= slow || !errors.Is(err, errClosed)) { // the node drops a client that stalls for long
					report.Do(func() { t.Errorf("%.50q: %v", r.lines, err) })
				}
			}
		})
	}
	all.Wait()
	t.Logf("%d retries after timeouts", retries.Load())
}

var errRetry, errClosed = errors.New("the node is overloaded"), errors.New("the connection has ended")

// exchange sends the request on a new connection, and checks its replies without keeping them.
func (r request) exchange(address string, beforeReading func()) error {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := conn.Write([]byte(r.lines)); err != nil {
		return err
	}
	beforeReading()
	if err := conn.SetDeadline(time.Now().Add(commandTimeout)); err != nil {
		return err
	}
	in, values := bufio.NewReaderSize(conn, 64<<10), 0
	for left := strings.Count(r.lines, "\n"); left > 0; left-- {
		line, err := in.ReadString('\n')
		if err != nil {
			return errors.Join(errClosed, err)
		}
		n, _ := strconv.Atoi(strings.TrimSpace(line[1:]))
		switch {
		case strings.HasPrefix(line, "-TRYAGAIN"), strings.HasPrefix(line, "-CLUSTERDOWN"), strings.HasPrefix(line, "-UNKNOWN"):
			return errRetry
		case line[0] == '-':
			return errors.New(line)
		case line[0] == '*':
			left += n
			continue
		case line[0] == '$':
			if _, err := in.Discard(n + len("\r\n")); err != nil {
				return errors.Join(errClosed, err)
			}
		}
		values++
	}
	if values != r.values {
		return fmt.Errorf("got %d values, want %d", values, r.values)
	}
	return nil
}
