package history

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/test/harness"
)

// endpoint is the ports of a node. Redis has no HTTP port.
type endpoint struct{ plain, http string }

// session is a client, which keeps its connections from round to round. One goroutine uses it at a time.
type session struct {
	number  int
	nodes   []endpoint
	conns   []*client.Conn // by node
	began   time.Time      // of the round
	history []*operation   // of the round
}

// connect returns a connection to the node, or to the next one that is running.
func (s *session) connect(ctx context.Context, node int) (*client.Conn, int, error) {
	var err error
	for i := range s.nodes {
		at := (node + i) % len(s.nodes)
		if conn := s.conns[at]; conn != nil && conn.Err() == nil {
			return conn, at, nil
		}
		s.conns[at], err = client.Dial(ctx, s.nodes[at].plain, client.Options{Timeout: harness.Patience})
		if err == nil {
			return s.conns[at], at, nil
		}
	}
	return nil, 0, err
}

// do sends a request, and records its operations with their results.
func (s *session) do(ctx context.Context, node int, r request) {
	time.Sleep(r.delay) // real time: paced load
	conn, node, err := s.connect(ctx, node)
	s.history = append(s.history, r.operations...)
	sent := time.Since(s.began)
	for _, op := range r.operations {
		op.client, op.sent, op.via = s.number, sent, fmt.Sprintf("n%d", node+1)
	}
	first := r.operations[0]
	usesHTTP := r.preferHTTP && s.nodes[node].http != "" && len(r.operations) == 1 && first.fitsHTTP()
	if err == nil && !usesHTTP {
		send(ctx, conn, r.operations)
	}
	for _, op := range r.operations {
		switch {
		case err != nil:
			op.fail(katakv.OutcomeNotApplied, err)
		case usesHTTP:
			op.via += " HTTP"
			op.overHTTP(s.nodes[node].http)
		default:
			op.receive(ctx, conn)
		}
		op.answered = time.Since(s.began)
	}
}

// insist repeats an operation until it succeeds or the patience ends. The history keeps only the last attempt, as if it
// had been sent at the time of the first.
func (s *session) insist(ctx context.Context, node int, op *operation) error {
	recorded, first := len(s.history), time.Since(s.began)
	for {
		s.history, op.err = s.history[:recorded], nil
		s.do(ctx, node, request{operations: []*operation{op}, delay: maxDelay})
		op.sent = first
		if op.err == nil || op.answered-first > harness.Patience {
			return op.err
		}
	}
}

// follow sends the requests of a plan.
func (s *session) follow(ctx context.Context, p plan, foregroundEnded *atomic.Bool) {
	for _, r := range p.requests {
		if p.role == background && foregroundEnded.Load() {
			return
		}
		if first := r.operations[0]; first.commands[0].String() == "CLIENT UNPAUSE" {
			_ = s.insist(ctx, p.node, first) // the history has the error
			continue
		}
		s.do(ctx, p.node, r)
	}
}

// clients run rounds against the nodes of one cluster.
type clients struct {
	nodes []endpoint
	// sessions[0] prepares and ends each round. The others are its clients.
	sessions []*session
}

const (
	// maxClients is the most clients of a round.
	maxClients = 5
	// maxOrderedRound is the longest round in which the order of waiting counts. A blocked client loses its turn if its
	// node stalls for most of a second.
	maxOrderedRound = 700 * time.Millisecond
)

func newClients(t *testing.T, nodes []endpoint) *clients {
	c := &clients{nodes: nodes}
	for number := range maxClients + 1 {
		s := &session{number: number, nodes: nodes, conns: make([]*client.Conn, len(nodes))}
		c.sessions = append(c.sessions, s)
		t.Cleanup(s.close)
	}
	return c
}

func (s *session) close() {
	for _, conn := range s.conns {
		if conn != nil {
			_ = conn.Close()
		}
	}
}

// run runs a round, and returns its history.
func (c *clients) run(t *testing.T, r *round) (history []*operation) {
	began := time.Now()
	for _, s := range c.sessions {
		s.began, s.history = began, nil
	}
	own := c.sessions[0]
	if err := own.insist(t.Context(), 0, r.setup); err != nil {
		t.Fatalf("the setup of a round: %v", err)
	}
	awaited := r.awaited()
	leaders := c.leaders(t.Context(), awaited)
	var running, inBackground sync.WaitGroup
	var ended atomic.Bool
	waiting := make([]int, len(c.nodes))
	for i, p := range r.clients {
		group := &running
		if p.role == background {
			group = &inBackground
		}
		var returned atomic.Bool
		group.Go(func() {
			c.sessions[i+1].follow(t.Context(), p, &ended)
			returned.Store(true)
		})
		if p.role == waiter {
			node, pop := p.node%len(c.nodes), p.requests[0].operations[0]
			waiting[node]++
			if own.awaitBlocked(t.Context(), node, waiting[node], pop.awaited(), &returned) {
				pop.blocked = time.Since(began)
			}
		}
	}
	running.Wait()
	ended.Store(true)
	inBackground.Wait()
	own.do(t.Context(), 0, r.final)
	for _, s := range c.sessions {
		history = append(history, s.history...)
	}
	// Clients wait in a leader's memory, so a new leader does not know their order.
	newLeader := leaders == "" || leaders != c.leaders(t.Context(), awaited)
	if newLeader || time.Since(began) > maxOrderedRound {
		for _, op := range history {
			op.blocked = 0
		}
	}
	return history
}

// leaders describes the shard and the Raft term of each key. It is empty if a node does not answer.
func (c *clients) leaders(ctx context.Context, keys []string) string {
	if len(keys) == 0 || c.nodes[0].http == "" {
		return "none"
	}
	terms := make(map[katakv.ShardID]katakv.Term)
	for _, n := range c.nodes {
		var rows struct{ Replicas []adminapi.ReplicaRow }
		if err := adminapi.Fetch(ctx, n.http, "/v1/replicas", &rows); err != nil {
			return ""
		}
		for _, r := range rows.Replicas {
			terms[r.Shard] = max(terms[r.Shard], r.Term)
		}
	}
	view, err := adminapi.FetchCluster(ctx, c.nodes[0].http, harness.Patience)
	if err != nil {
		return ""
	}
	var text strings.Builder
	for _, key := range keys {
		shard := shardOf(view, slot.Of([]byte(key))).ID
		fmt.Fprintln(&text, shard, terms[shard])
	}
	return text.String()
}

// barrierWrites is how many round trips to a leader are taken as proof that an earlier command has arrived there.
const barrierWrites = 10

// awaitBlocked waits until a node has that many blocked clients, and the leaders of the keys know the last one. It
// returns false if a fault prevents that, or the client has returned.
func (s *session) awaitBlocked(ctx context.Context, node, count int, keys []string, returned *atomic.Bool) bool {
	conn, at, err := s.connect(ctx, node)
	if err != nil || at != node {
		return false
	}
	want := fmt.Sprintf("\nblocked_clients:%d\r\n", count)
	for deadline := time.Now().Add(time.Second); ; {
		info, err := conn.Do(ctx, "INFO", "clients")
		if err != nil || returned.Load() || time.Now().After(deadline) {
			return false
		}
		if strings.Contains(info.Text(), want) {
			break
		}
	}
	// A node counts a client before it forwards the command, and leaders do not report their blocked clients. So send
	// writes along the same routes. The lists are still empty.
	for range barrierWrites {
		for _, key := range keys {
			if _, err := conn.Do(ctx, "DEL", key); err != nil {
				return false
			}
		}
	}
	return true
}
