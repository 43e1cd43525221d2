package router_test

import (
	"errors"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
)

// crowd is clients of one node, each with a write under way, and a core that finishes so many of these in a second. A client sends the
// next write as soon as it has an answer.
type crowd struct {
	*harness
	pace    float64
	queue   []*replica.Request
	credit  float64
	sent    map[*router.Batch]time.Duration
	refused int
	gone    int             // clients that were found to have gone
	waits   []time.Duration // of what was done
	write   command.Operation
}

func newCrowd(t *testing.T, pace float64) *crowd {
	t.Helper()
	h := newHarness(t)
	return &crowd{harness: h, pace: pace, sent: map[*router.Batch]time.Duration{}, write: set(h.key(1, 0))}
}

// run lets time pass while so many clients are there.
func (c *crowd) run(clients int, length time.Duration) {
	c.t.Helper()
	c.refused, c.waits = 0, nil
	for end := c.now + length; c.now < end; c.now += time.Millisecond {
		for len(c.sent) < clients {
			b := &router.Batch{Calls: []router.Call{{Operation: c.write}}}
			c.sent[b] = c.now
			c.router.Start(c.now, b)
			c.take()
		}
		c.credit += c.pace / 1000
		n := min(int(c.credit), len(c.queue))
		c.credit -= float64(int(c.credit))
		var done []replica.Completion
		for _, r := range c.queue[:n] {
			done = append(done, replica.Completion{Request: r, Index: 1, Replies: make([]command.Reply, 1)})
		}
		c.queue = c.queue[n:]
		c.router.Completed(c.now, done)
		c.take()
		if c.now%(25*time.Millisecond) == 0 {
			c.router.Tick(c.now)
			c.take()
		}
	}
}

// take carries out what the router wants.
func (c *crowd) take() {
	fx := c.router.Effects()
	c.queue = append(c.queue, fx.Submit...)
	for _, b := range fx.Done {
		began, ok := c.sent[b]
		if !ok {
			c.t.Fatal("answered twice")
		}
		delete(c.sent, b)
		if reply := b.Calls[0].Reply; reply.Kind != command.ReplyError {
			c.waits = append(c.waits, c.now-began)
		} else if errors.Is(reply.Err, &katakv.Error{Code: katakv.CodeTryAgain}) {
			c.refused++
		} else if b.Client != nil {
			c.gone++
		} else {
			c.t.Fatalf("got %v", reply.Err)
		}
	}
}

func (c *crowd) longest() time.Duration {
	longest := time.Duration(0)
	for _, wait := range c.waits {
		longest = max(longest, wait)
	}
	return longest
}

func TestFewClientsAreNeverRefused(t *testing.T) {
	for _, pace := range []float64{300, 1000, 20_000} {
		c := newCrowd(t, pace)
		c.run(1024, 4*time.Second)
		if c.refused > 0 || len(c.waits) < int(pace*3) {
			t.Errorf("%v a second: %d done, %d refused", pace, len(c.waits), c.refused)
		}
	}
}

func TestManyClientsWaitWhileAllGetTheirTurn(t *testing.T) {
	c := newCrowd(t, 20_000)
	c.run(8000, 5*time.Second)
	if c.refused > 0 || len(c.waits) < 95_000 || c.longest() > 600*time.Millisecond {
		t.Errorf("%d done within %v, %d refused", len(c.waits), c.longest(), c.refused)
	}
}

func TestBurstIsNotRefused(t *testing.T) {
	c := newCrowd(t, 10_000)
	for range 5 {
		c.run(12_000, time.Millisecond)
		c.run(10, 3*time.Second)
		if c.refused > 0 {
			t.Fatalf("%d refused", c.refused)
		}
	}
}

// TestNobodyIsRefusedAfterAPause lets a node finish nothing for as long as a change of leaders takes.
func TestNobodyIsRefusedAfterAPause(t *testing.T) {
	c := newCrowd(t, 20_000)
	c.run(2000, 2*time.Second)
	c.pace = 0
	c.run(3000, 900*time.Millisecond)
	c.run(5000, 400*time.Millisecond) // more come
	c.pace = 20_000
	c.run(2000, 2*time.Second)
	if c.refused > 0 {
		t.Errorf("%d refused", c.refused)
	}
}

func TestExcessIsRefused(t *testing.T) {
	c := newCrowd(t, 4000)
	c.run(500, 5*time.Second)
	c.run(10_000, 5*time.Second) // some of these have waited long before there was a limit
	c.run(10_000, 20*time.Second)
	if c.refused < 10_000 || len(c.waits) < 79_000 || c.longest() > 1100*time.Millisecond {
		t.Errorf("ten thousand clients: %d done within %v, %d refused", len(c.waits), c.longest(), c.refused)
	}
	c.run(500, 2*time.Second) // the others go
	c.run(500, 5*time.Second)
	if c.refused > 0 || len(c.waits) < 19_000 || c.longest() > 200*time.Millisecond {
		t.Errorf("afterwards: %d done within %v, %d refused", len(c.waits), c.longest(), c.refused)
	}
}

// TestExcessAtOneNode lets a node be slow that leads one shard. Nobody else's keys suffer, and the cluster can be administered.
func TestExcessAtOneNode(t *testing.T) {
	c := newCrowd(t, 100)
	c.run(5000, 4*time.Second)
	if c.refused == 0 {
		t.Fatal("nothing was refused")
	}
	c.lead(katakv.MetaShard, 1, 5)
	c.router.Effects()
	sent := func(b *router.Batch) bool {
		c.router.Start(c.now, b)
		fx := c.router.Effects()
		return len(fx.Submit)+len(fx.Frames) == 1
	}
	if sent(&router.Batch{Calls: []router.Call{{Operation: c.write}}}) {
		t.Error("a write for the slow node was not held")
	}
	if !sent(&router.Batch{Calls: []router.Call{{Operation: set(c.key(2, 0))}}}) {
		t.Error("a write for another node was held")
	}
	if !sent(&router.Batch{Meta: true, Calls: []router.Call{{Operation: c.write}}}) {
		t.Error("a change of the cluster map was held")
	}
}

// A write is held for less than StaleTime, so it runs although its client has closed the connection.
func TestHeldWriteOfAClosedClientRuns(t *testing.T) {
	c := newCrowd(t, 20_000)
	c.run(12_000, 4*time.Second)
	b := &router.Batch{Calls: []router.Call{{Operation: c.write}}, Client: &client{gone: true}}
	c.sent[b] = c.now
	c.router.Start(c.now, b)
	c.run(12_000, time.Second)
	_, unanswered := c.sent[b]
	if err := b.Calls[0].Reply.Err; c.gone != 0 || err != nil || unanswered {
		t.Errorf("got %v, %d gone", err, c.gone)
	}
}
