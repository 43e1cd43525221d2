package etcd

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"

	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
)

const (
	// workers is how many goroutines call at a time.
	workers = 50
	// The data has tenants prefixes with rangeKeys keys each.
	tenants = 100
	// roundTime is how long a load runs in each round.
	roundTime = 2 * time.Second
	// fullRounds is how many alternating rounds a measurement has.
	fullRounds = 5
)

func rounds(t *testing.T) int {
	t.Helper()
	return trialsOr(t, fullRounds)
}

func tenantPrefix(tenant int) string { return "{tenant" + strconv.Itoa(tenant) + "}:" }

func randomKey() string { return tenantPrefix(rand.IntN(tenants)) + strconv.Itoa(rand.IntN(rangeKeys)) }

func fill(t *testing.T, c goClient) {
	t.Helper()
	var group sync.WaitGroup
	for tenant := range tenants {
		group.Go(func() {
			for i := range rangeKeys {
				_, err := c.put(t.Context(), tenantPrefix(tenant)+strconv.Itoa(i))
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
}

// A load returns the operation that one worker repeats.
type load func(worker int) func(context.Context) error

// throughput runs a load for roundTime, and returns its operations per second.
func throughput(t *testing.T, l load) float64 {
	t.Helper()
	var done atomic.Int64
	var group sync.WaitGroup
	began := time.Now()
	for worker := range workers {
		group.Go(func() {
			for operation := l(worker); time.Since(began) < roundTime; done.Add(1) {
				err := operation(t.Context())
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	group.Wait()
	return float64(done.Load()) / time.Since(began).Seconds()
}

// summary returns the median and the range of some values.
func summary(format string, values []float64) string {
	slices.Sort(values)
	return fmt.Sprintf(format+" ("+format+" to "+format+")", values[len(values)/2], values[0], values[len(values)-1])
}

// compare runs two measurements of throughput in turn, and logs both and their ratio.
func compare(t *testing.T, name string, subject, baseline func() float64) {
	t.Helper()
	var subjects, baselines, ratios []float64
	for range rounds(t) {
		s, b := subject(), baseline()
		subjects, baselines, ratios = append(subjects, s), append(baselines, b), append(ratios, s/b)
	}
	t.Logf("%s: %s against %s ops/s: %s",
		name, summary("%.0f", subjects), summary("%.0f", baselines), summary("%.2fx", ratios))
}

func putLoad(c goClient) load {
	return func(int) func(context.Context) error {
		return func(ctx context.Context) error {
			_, err := c.put(ctx, randomKey())
			return err
		}
	}
}

func getLoad(c goClient) load {
	return func(int) func(context.Context) error {
		return func(ctx context.Context) error { return c.get(ctx, randomKey()) }
	}
}

func swapLoad(c goClient) load {
	return func(worker int) func(context.Context) error {
		key, revision := "swapped:"+strconv.Itoa(worker), int64(0)
		return func(ctx context.Context) (err error) {
			if revision == 0 {
				revision, err = c.put(ctx, key)
			} else {
				revision, err = c.swap(ctx, key, revision)
			}
			return err
		}
	}
}

func rangeLoad(c goClient) load {
	return func(int) func(context.Context) error {
		return func(ctx context.Context) error { return c.list(ctx, tenantPrefix(rand.IntN(tenants))) }
	}
}

// TestGoClientBesideEtcd compares the throughput of each store with its own Go client.
func TestGoClientBesideEtcd(t *testing.T) {
	rounds(t)
	ours, theirs := startKataKV(t).open(t, false), startEtcd(t).open(t, false)
	fill(t, ours)
	fill(t, theirs)
	for _, row := range []struct {
		name string
		of   func(goClient) load
	}{{"put", putLoad}, {"get", getLoad}, {"compare-and-set", swapLoad}, {"range of 100", rangeLoad}} {
		compare(t, row.name,
			func() float64 { return throughput(t, row.of(ours)) }, func() float64 { return throughput(t, row.of(theirs)) })
	}
}

// TestHTTPBesideRedisPort compares the two ports of one node of the cluster. Both clients are minimal, so that they take
// little of the CPUs.
func TestHTTPBesideRedisPort(t *testing.T) {
	rounds(t)
	s := startKataKV(t)
	fill(t, s.open(t, false))
	node := s.cluster.Nodes[0]
	for _, row := range []struct{ method, command, body string }{{"GET", "GET", ""}, {"PUT", "SET", value}} {
		httpRequest := func(key string) []byte {
			return fmt.Appendf(nil, "%s /v1/kv/%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s",
				row.method, url.PathEscape(key), len(row.body), row.body)
		}
		command := func(key string) []byte {
			return resp.AppendCommand(nil, bytes.Fields([]byte(row.command+" "+key+" "+row.body))...)
		}
		compare(t, "HTTP "+row.method,
			func() float64 { return throughput(t, socketLoad(t, node.HTTP, httpRequest, skipResponse)) },
			func() float64 { return throughput(t, socketLoad(t, node.Plain, command, skipReply)) })
	}
}

// socketLoad gives each worker a connection, on which it sends a request for a random key and reads the answer.
func socketLoad(t *testing.T, addr string, request func(key string) []byte, skip func(*bufio.Reader) error) load {
	t.Helper()
	requests := make([][]byte, tenants*rangeKeys)
	for i := range requests {
		requests[i] = request(randomKey())
	}
	return func(int) func(context.Context) error {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return func(context.Context) error { return err }
		}
		t.Cleanup(func() { _ = conn.Close() })
		in := bufio.NewReader(conn)
		return func(context.Context) error {
			_, err := conn.Write(requests[rand.IntN(len(requests))])
			return cmp.Or(err, skip(in))
		}
	}
}

// skipResponse reads an HTTP response, which must have the status 200 and a length.
func skipResponse(in *bufio.Reader) error {
	line, err := in.ReadSlice('\n')
	if err == nil && !bytes.HasPrefix(line, []byte("HTTP/1.1 200")) {
		return fmt.Errorf("got %q", line)
	}
	length := 0
	for err == nil && len(line) > len("\r\n") {
		line, err = in.ReadSlice('\n')
		digits, isLength := bytes.CutPrefix(line, []byte("Content-Length:"))
		if isLength {
			length, err = strconv.Atoi(string(bytes.TrimSpace(digits)))
		}
	}
	if err == nil {
		_, err = in.Discard(length)
	}
	return err
}

// skipReply reads OK or a value.
func skipReply(in *bufio.Reader) error {
	line, err := in.ReadSlice('\n')
	switch {
	case err != nil, line[0] == '+':
	case line[0] == '$':
		_, err = in.Discard(len(value) + len("\r\n"))
	default:
		err = fmt.Errorf("got %q", line)
	}
	return err
}
