package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// received collects what clients that wait are given.
type received struct {
	sync.Mutex
	times map[string]int
}

func (r *received) count() int {
	r.Lock()
	defer r.Unlock()
	return len(r.times)
}

// work takes jobs by a command until its connection ends. Their names are the first text behind that of the key.
func (r *received) work(ctx context.Context, conn *client.Conn, command []any) error {
	for {
		value, err := conn.Do(ctx, command...)
		if err != nil {
			return err
		}
		job := &value.Elems[1]
		for len(job.Elems) > 0 {
			job = &job.Elems[0]
		}
		r.Lock()
		r.times[job.Text()]++
		r.Unlock()
	}
}

// TestWaitingClientsOutliveTheLeader has clients of two nodes wait for jobs in a list and in a sorted set, and kills the third, which leads
// both, while all wait. No client hears of it, and each job is given to one of them.
func TestWaitingClientsOutliveTheLeader(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	victim := c.Nodes[leaderOf(t, c.Nodes[0], "{jobs}")-1]
	var others []*localcluster.Node
	for _, n := range c.Nodes {
		if n != victim {
			others = append(others, n)
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	jobs := received{times: map[string]int{}}
	var workers sync.WaitGroup
	for i := range 24 {
		conn := harness.Dial(t, others[i%2].Plain)
		command := [][]any{
			{"BLPOP", "{jobs}list", 0},
			{"BZPOPMIN", "{jobs}set", 0},
			{"BLMPOP", 0, 1, "{jobs}list", "LEFT"},
			{"BZMPOP", 0, 1, "{jobs}set", "MAX"},
			{"BLPOP", "other", "{jobs}list", 0},
			{"BZPOPMIN", "other", "{jobs}set", 0},
		}[i/2%6]
		workers.Go(func() {
			if err := jobs.work(ctx, conn, command); !errors.Is(err, context.Canceled) {
				t.Errorf("worker %d: %v", i, err)
			}
		})
	}
	for _, n := range others {
		wantBlocked(t, n, "jobs", 12)
	}
	if err := victim.Kill(); err != nil {
		t.Fatal(err)
	}
	conn := harness.Dial(t, others[0].Plain)
	const pushed = 400
	for i := range pushed {
		command := []any{"KATA", "ONCE", fmt.Sprintf("push %d", i), "RPUSH", "{jobs}list", fmt.Sprint(i)}
		if i%2 == 1 {
			command = []any{"KATA", "ONCE", fmt.Sprintf("push %d", i), "ZADD", "{jobs}set", i % 7, fmt.Sprint(i)}
		}
		harness.Eventually(t, func() error {
			_, err := conn.Do(t.Context(), command...)
			return err
		})
	}
	harness.Eventually(t, func() error {
		if n := jobs.count(); n < pushed {
			return fmt.Errorf("%d of %d jobs have arrived", n, pushed)
		}
		return nil
	})
	stop()
	workers.Wait()
	for job, times := range jobs.times {
		if times != 1 {
			t.Errorf("job %s was given %d times", job, times)
		}
	}
}

// TestWaitingInOrder has clients of all nodes wait for one list.
func TestWaitingInOrder(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	pusher := harness.Dial(t, c.Nodes[0].Plain)
	var waiting []*client.Conn
	for i := range 6 {
		conn := harness.Dial(t, c.Nodes[i%3].Plain)
		command := []any{"BLPOP", "q", 0}
		if i%2 == 0 { // as the Go client writes it
			command = append([]any{"KATA", "ONCE", fmt.Sprint("wait ", i)}, command...)
		}
		if err := conn.Send(command...); err != nil {
			t.Fatal(err)
		}
		if err := conn.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		waiting = append(waiting, conn)
		wantBlocked(t, c.Nodes[i%3], "q", 1+i/3)
	}
	for i, gone := range waiting[:3] { // one at each node
		_ = gone.Close()
		wantBlocked(t, c.Nodes[i], "q", 1)
	}
	for i, conn := range waiting[3:] {
		harness.Do(t, pusher, "RPUSH", "q", i)
		value, err := conn.Receive(t.Context())
		if err != nil || value.Elems[1].Text() != fmt.Sprint(i) {
			t.Fatalf("client %d: got %v, %v", i, value, err)
		}
		if n := harness.Do(t, pusher, "EXISTS", "q").Int; n != 0 {
			t.Errorf("after element %d the list is still there", i)
		}
	}
	for i, how := range []string{"TIMEOUT", "ERROR"} { // at the leader's node and at others
		unblock(t, c.Nodes[i].Plain, how)
		unblock(t, c.Nodes[i+1].Plain, how)
	}
	began := time.Now()
	if value := harness.Do(t, waiting[4], "BLPOP", "q", "0.3"); !value.IsNull() || time.Since(began) < 300*time.Millisecond {
		t.Errorf("without elements: got %v after %v", value, time.Since(began))
	}
}

// wantBlocked waits until so many clients of a node are blocked, and the leader of the hash tag's shard knows of them.
func wantBlocked(t *testing.T, n *localcluster.Node, tag string, want int) {
	t.Helper()
	conn := harness.Dial(t, n.Plain)
	awaitClients(t, conn, "blocked_clients", want)
	// The leader does not report its blocked clients, so send writes along the same route. One is not enough: the node
	// counts a client before it forwards the command.
	for range 20 {
		harness.Do(t, conn, "SET", "{"+tag+"}barrier", 1)
	}
}

// awaitClients waits until a field of INFO clients has a value.
func awaitClients(t *testing.T, conn *client.Conn, field string, want int) {
	t.Helper()
	harness.Eventually(t, func() error {
		if info := harness.Do(t, conn, "INFO", "clients").Text(); !strings.Contains(info, fmt.Sprintf("\n%s:%d\r\n", field, want)) {
			return fmt.Errorf("got %q, want %s:%d", info, field, want)
		}
		return nil
	})
}

// unblock has a client of a node wait for a list and wait no more, and then for another one that gets an element.
func unblock(t *testing.T, address, how string) {
	t.Helper()
	conn, operator := harness.Dial(t, address), harness.Dial(t, address)
	id := harness.Do(t, conn, "CLIENT", "ID").Int
	if err := errors.Join(conn.Send("BLPOP", "none", 0), conn.Flush(t.Context())); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error {
		if n := harness.Do(t, operator, "CLIENT", "UNBLOCK", id, how).Int; n != 1 {
			return fmt.Errorf("%d clients are unblocked", n)
		}
		return nil
	})
	value, err := conn.Receive(t.Context())
	if got := fmt.Sprint(value.Text(), err); how == "TIMEOUT" && !value.IsNull() || how == "ERROR" && !strings.Contains(got, "UNBLOCKED client unblocked via") {
		t.Errorf("%s: got %s", how, got)
	}
	harness.Do(t, operator, "RPUSH", "none", "a")
	if value := harness.Do(t, conn, "BLPOP", "none", 0); value.Elems[1].Text() != "a" {
		t.Errorf("after %s: got %v", how, value)
	}
}

// The input behind the blocking command exceeds the node's receive buffer, and so precedes the end of the stream.
func TestClosedClientWithMuchInputTakesNoElement(t *testing.T) {
	t.Parallel()
	addr := harness.Start(t, localcluster.Options{Nodes: 1}).Nodes[0].Plain
	conn := harness.Dial(t, addr)
	awaitBlocked := func(clients string) {
		harness.Eventually(t, func() error {
			info := harness.Do(t, conn, "INFO", "clients").Text()
			if !strings.Contains(info, "blocked_clients:"+clients) {
				return errors.New(info)
			}
			return nil
		})
	}
	waiter, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.WriteString(waiter, "BLPOP q 0\r\n"+strings.Repeat("INCR behind\r\n", 30_000))
	awaitBlocked("1")
	err = errors.Join(err, waiter.Close())
	if err != nil {
		t.Fatal(err)
	}
	awaitBlocked("0")
	harness.Do(t, conn, "RPUSH", "q", "job")
	if got := harness.Do(t, conn, "EXISTS", "q", "behind").Int; got != 1 {
		t.Errorf("%d of the list and the counter exist, want only the list", got)
	}
}
