package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// drawLevel draws the consistency of a client's reads. A client with a session keeps it for the whole run, whatever
// happens to the nodes that serve it.
func (cl *client) drawLevel() {
	rng := newRand(cl.clients.cluster.opts.Seed, fmt.Sprintf("level of client %d", cl.number))
	if !chance(rng, cl.clients.load.Levels) {
		return
	}
	cl.read = drawConsistency(rng)
	if cl.gen.readOnly && chance(rng, 0.5) { // such a client may use a follower of a deposed leader
		cl.read = katakv.Consistency{Level: katakv.LevelStrong, Replica: true}
	}
}

// drawConsistency draws a read level other than the default.
func drawConsistency(rng *rand.Rand) katakv.Consistency {
	c := katakv.Consistency{Level: pick(rng,
		katakv.LevelStrong, katakv.LevelSession, katakv.LevelSession, katakv.LevelBounded, katakv.LevelEventual)}
	switch c.Level {
	case katakv.LevelStrong:
		c.Replica = true
	case katakv.LevelBounded:
		c.Bound = between(rng, 5*time.Millisecond, pick(rng, 100*time.Millisecond, 3*time.Second))
	}
	return c
}

// recordLevel records an operation's read level and session in the history.
func (cl *client) recordLevel(op *check.Operation) {
	op.Asked = cl.read
	if cl.read.Level == katakv.LevelSession {
		op.Session = 1 + cl.number
	}
}

// submit sends the client's operations to a node with its session token, as over a new connection.
func (cl *client) submit(n *Node, p *pipeline, done func([]router.Call, string)) {
	cluster := n.savedMap.Cluster
	seen := &session.Session{}
	if cl.token != "" {
		parsed, err := session.Parse([]byte(cl.token), cluster)
		if err != nil {
			cl.clients.cluster.fail(fmt.Errorf("%v refuses the token of client %d: %w", n.id, cl.number, err))
			return
		}
		seen.Merge(parsed)
	}
	b := &router.Batch{Calls: p.calls(), Client: waiting{cl, cl.attempt}}
	b.Read, b.Session = cl.read, seen
	if cl.traced {
		b.Journey = journey.New()
	}
	n.submit(cl.number, b, func(calls []router.Call) {
		cl.clients.cluster.checkJourney(cl.number, b)
		done(calls, seen.Token(cluster))
	})
}

// waiting is the client of one attempt, for the router.
type waiting struct {
	*client
	attempt int
}

// Gone implements [router.Client]: the client no longer waits for this attempt.
func (w waiting) Gone() bool { return w.client.attempt != w.attempt }

// batchOf returns a batch of operations.
func batchOf(ops []check.Operation) *router.Batch {
	b := &router.Batch{Calls: make([]router.Call, len(ops))}
	for i := range ops {
		b.Calls[i].Operation = toCommand(&ops[i])
	}
	return b
}

// submit passes a client's batch to the node.
func (n *Node) submit(number int, b *router.Batch, done func([]router.Call)) {
	n.admit(sourceOfClient(number), func() { n.Execute(b, func() { done(b.Calls) }) })
}

// ReadEverywhere reads every used key at LevelEventual through each reachable node.
func (cs *Clients) ReadEverywhere(patience time.Duration) (check.History, error) {
	var all check.History
	left := 0
	for _, n := range cs.cluster.nodes {
		if n.reachable() {
			left++
			cs.readThrough(n, func(ops check.History) {
				left--
				all = append(all, ops...)
			})
		}
	}
	if err := cs.cluster.RunUntil(patience, func() bool { return left == 0 }); err != nil {
		return nil, err
	}
	if left > 0 {
		return nil, fmt.Errorf("%d nodes do not answer reads at level %v within %v",
			left, katakv.LevelEventual, patience)
	}
	return all, nil
}

// readThrough reads every key through one node.
func (cs *Clients) readThrough(n *Node, done func(check.History)) {
	ops := make(check.History, len(cs.usedKeys))
	for i, key := range cs.usedKeys {
		ops[i] = check.Operation{
			Client: int(n.id), Kind: check.Get, Keys: []string{key}, Call: cs.cluster.queue.now,
			Asked: katakv.Consistency{Level: katakv.LevelEventual},
		}
	}
	cs.readRest(n, ops, nil, done)
}

// readRest reads the remaining keys, and repeats refused reads: a link may lose the forward to any shard.
func (cs *Clients) readRest(n *Node, left, read check.History, done func(check.History)) {
	if len(left) == 0 {
		done(read)
		return
	}
	c := cs.cluster
	b := batchOf(left)
	b.Read = left[0].Asked
	n.submit(len(cs.clients)+int(n.id), b, func(calls []router.Call) {
		var refused check.History
		for i := range calls {
			op := left[i]
			if calls[i].Reply.Kind == command.ReplyError {
				refused = append(refused, op)
				continue
			}
			op.Return, op.Outcome, op.Served = c.queue.now, katakv.OutcomeApplied, calls[i].Served
			op.Reply = records{}.reply(&op, &calls[i].Reply)
			read = append(read, op)
		}
		if len(refused) == 0 {
			done(read)
			return
		}
		c.after(readRetry, kindProbe, uint64(n.id), func() { cs.readRest(n, refused, read, done) })
	})
}
