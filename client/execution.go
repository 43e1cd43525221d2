package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
)

const (
	// maxRoundCommands and maxRoundBytes bound what is sent to one node before its replies are read. The bytes fit into
	// socket buffers: a server that blocks on sending replies stops reading, and would deadlock with a client that
	// still sends. One command may exceed maxRoundBytes.
	maxRoundCommands = 1000
	maxRoundBytes    = 64 << 10

	// maxDoublings bounds how often the timeout of an attempt doubles.
	maxDoublings = 5
)

// errRequestExpired ends a call whose request ids the cluster may have forgotten.
var errRequestExpired = errors.New(
	"too much time has passed since the first attempt: the cluster may have forgotten the request")

// execution sends calls until each has a result. It works in rounds: a round sends as many of the unfinished calls as
// allowed to all nodes in parallel, and ends when all replies have arrived.
type execution struct {
	client  *Client
	set     settings
	started time.Time

	routes    *routes // used by the current round
	redirects int     // consecutive rounds that got nothing worse than redirects
	pause     time.Duration
}

// nodeBatch is the calls that a round sends to one node.
type nodeBatch struct {
	node     *node
	calls    []*call
	bytes    int
	worst    nextStep // the highest nextStep among the calls
	outdated bool     // a reply suggests that the cluster map has changed
}

// run is the client's retry loop. In each round it sends the unfinished calls to their nodes in parallel, then
// refreshes the cluster map and backs off as the replies require. When it returns, each call has a value or an error.
// It waits no longer than ctx.
func (c *Client) run(ctx context.Context, set settings, calls []*call) {
	ctx, cancel := c.withCallTimeout(ctx, calls[0].blockFor) // a blocking command is always alone
	defer cancel()
	e := execution{client: c, set: set, started: time.Now(), pause: retryDelays.First}
	left := calls
	for {
		if ended := e.stopReason(ctx); ended != nil {
			// Even a write that was never sent reports a request id in its error. Assigning and releasing the ids one
			// call at a time keeps a large batch from growing the id pool.
			for i, k := range left {
				c.ids.assign(left[i : i+1])
				k.fail(k.lastErr, ended)
				c.ids.release(left[i : i+1])
			}
			return
		}
		// Writes take their request ids only for the rounds that send them, which keeps the id pool small.
		round := e.nextRound(left)
		for _, b := range round {
			c.ids.assign(b.calls)
		}
		e.sendRound(ctx, round)
		for _, b := range round {
			c.ids.release(b.calls)
		}
		if left = unfinished(left); len(left) == 0 {
			return
		}
		e.prepareNextRound(ctx, round)
	}
}

// unfinished returns the calls without a result, in a new slice.
func unfinished(calls []*call) []*call {
	var left []*call
	for _, k := range calls {
		if !k.done {
			left = append(left, k)
		}
	}
	return left
}

// stopReason returns why the retry loop must stop, or nil if another attempt is allowed. The reasons are a
// closed client, the end of ctx, and [MaxCallTimeout], after which the cluster may have forgotten the
// request ids and would apply a retried write again.
func (e *execution) stopReason(ctx context.Context) error {
	if e.client.lifetime.Err() != nil {
		return ErrClosed
	}
	if err := causeOf(ctx); err != nil {
		return err
	}
	now := time.Now()
	// Round(0) selects the wall clock. The monotonic clock stops while this machine is suspended, but the cluster
	// forgets request ids meanwhile.
	if now.Sub(e.started) > MaxCallTimeout || now.Round(0).Sub(e.started.Round(0)) > MaxCallTimeout {
		return errRequestExpired
	}
	return nil
}

// nextRound groups the unfinished calls by the node that they go to, one pipelined batch for each node. Calls that
// would take a batch over maxRoundCommands or maxRoundBytes wait for a later round, but a batch always takes its first
// call. Calls to one node keep their order.
func (e *execution) nextRound(left []*call) []*nodeBatch {
	e.routes = e.client.routes.Load()
	prefix := e.prefixBytes()
	var round []*nodeBatch
	for _, k := range left {
		n := e.chooseNode(e.routes, k)
		i := slices.IndexFunc(round, func(b *nodeBatch) bool { return b.node == n })
		if i < 0 {
			i = len(round)
			round = append(round, &nodeBatch{node: n})
		}
		b, size := round[i], prefix+k.size()
		if len(b.calls) > 0 && (len(b.calls) == maxRoundCommands || b.bytes+size > maxRoundBytes) {
			b.bytes = maxRoundBytes // keeps later, smaller calls from overtaking this one
			continue
		}
		// A MOVED address applies to one attempt only.
		k.redirect = ""
		b.calls, b.bytes = append(b.calls, k), b.bytes+size
	}
	return round
}

// prefixBytes estimates how many bytes the prefixes KATA IN, KATA WITH and KATA ONCE add to each command, including the
// session token. The estimate counts toward the size limit of a round.
func (e *execution) prefixBytes() int {
	const words = 128
	if e.set.session == nil {
		return words
	}
	return words + len(e.set.session.Token())
}

// size estimates the size of the command on the wire.
func (k *call) size() int {
	n := 0
	for _, arg := range k.args {
		n += 16 + len(arg)
	}
	return n
}

// chooseNode returns the node for a call: the target of a redirect, the leader of the slot, or a random replica for
// reads that followers may answer. Of several replicas it takes the healthiest.
func (e *execution) chooseNode(known *routes, k *call) *node {
	c := e.client
	switch {
	case k.redirect != "":
		return c.node(k.redirect)
	case known == nil || k.slot == noSlot:
		return c.anyNode()
	}
	held := &known.ranges[known.find(katakv.Slot(k.slot))]
	if k.writes || !e.set.anyReplica() {
		return c.node(held.Leader)
	}
	count := 1 + len(held.Followers)
	return c.healthiest(count, c.random.below(count), held.replica)
}

// sendRound sends the batches of a round in parallel and waits for their replies.
func (e *execution) sendRound(ctx context.Context, round []*nodeBatch) {
	if len(round) == 1 {
		e.exchange(ctx, round[0])
		return
	}
	var group sync.WaitGroup
	for _, b := range round {
		group.Go(func() { e.exchange(ctx, b) })
	}
	group.Wait()
}

// exchange makes one attempt of a batch: it pipelines the calls to their node, and records a reply or an error for
// each. The batch normally takes a connection from the node's pool. If it is small and quick, and the node already has
// enough such exchanges in flight, it shares a connection with the batches of other goroutines instead.
func (e *execution) exchange(ctx context.Context, b *nodeBatch) {
	// On plain ports a suspect node is chosen only if all are, and no map could name a better one.
	mayHang := e.routes != nil && b.node.health.suspect.Load()
	if mayHang && !e.awaitSuspect(ctx, b) {
		return
	}
	if b.canShare() {
		if !b.sharing().tryBegin() {
			e.exchangeShared(ctx, b)
			return
		}
		defer b.sharing().end()
	}
	timeout, reliable := e.attemptTimeout(b.calls)
	blocking := b.calls[0].blockFor > 0
	conn, err := b.node.take(ctx, timeout, reliable, blocking)
	if err != nil {
		e.failAll(b, b.calls, err)
		return
	}
	defer b.node.put(conn, blocking)
	if blocking {
		conn.allowBlocking(b.calls[0].blockFor)
	}
	token := e.token() // the session token, for read-your-writes; nil without a session
	var args [][]byte
	for _, k := range b.calls {
		args = k.frame(args[:0], &e.set, token)
		if err := conn.send(args); err != nil {
			e.failAll(b, b.calls, err) // the connection was closed meanwhile, and nothing was sent
			return
		}
	}
	left := b.calls
	conn.exchange(ctx, len(left), func(value Value, err error) {
		e.recordReply(b, left[0], value, err)
		left = left[1:]
	})
}

// token returns the session's token, nil if the calls belong to no session.
func (e *execution) token() []byte {
	if e.set.session == nil {
		return nil
	}
	return []byte(e.set.session.Token())
}

// attemptTimeout returns the timeout for one attempt of the calls. It doubles with each earlier timeout, so that a
// large value also arrives over a slow network.
//
// A write without a request id has only one chance, so abandoning its attempt gains nothing: the timeout is then -1,
// which leaves only that of the whole call. reliable is then true, and asks the pool to check a long-idle connection
// first.
func (e *execution) attemptTimeout(calls []*call) (timeout time.Duration, reliable bool) {
	doublings := 0
	for _, k := range calls {
		if !k.repeatable() {
			return -1, true
		}
		doublings = max(doublings, k.timeouts)
	}
	return e.client.config.AttemptTimeout << min(doublings, maxDoublings), false
}

// failAll records the same error for calls.
func (e *execution) failAll(b *nodeBatch, calls []*call, err error) {
	for _, k := range calls {
		e.recordReply(b, k, Value{}, err)
	}
}

// recordReply records the reply to a call, or its error, and updates the routing state from it. A final reply advances
// the session. A MOVED redirect corrects the slot's leader. A retryable failure marks the batch as outdated, so that
// the cluster map is fetched again before the next round.
func (e *execution) recordReply(b *nodeBatch, k *call, value Value, err error) {
	v := k.recordReply(value, err, &e.set)
	b.worst = max(b.worst, v)
	var reply *ReplyError
	switch {
	case v == stepDone:
		e.set.session.observe(k.served, k.epoch)
	case v != stepRedirect:
		b.outdated = true
	case errors.As(err, &reply):
		slot, addr, ok := reply.Moved()
		if ok {
			k.redirect = addr
			e.client.recordLeader(slot, addr)
		}
		// A redirected write only means that the leader changed, which is now recorded. If a read that any replica may
		// answer is redirected, the node has lost its replica, and only a new map lists the current ones.
		b.outdated = b.outdated || !ok || !k.writes && e.set.anyReplica()
	}
}

// prepareNextRound runs between two rounds of the retry loop. It fetches the cluster map if a reply suggests that it
// has changed, and backs off after failures. Redirects are followed without a pause, but only maxRedirects times in a
// row: more mean that the nodes still disagree about the leader. It returns early when ctx ends or the client is
// closed.
func (e *execution) prepareNextRound(ctx context.Context, round []*nodeBatch) {
	worst, stale := stepDone, false
	for _, b := range round {
		worst, stale = max(worst, b.worst), stale || b.outdated
	}
	switch worst {
	case stepDone: // nothing failed: calls did not fit into the round, or have another node now
		e.redirects, e.pause = 0, retryDelays.First
		return
	case stepRedirect:
		e.redirects++
	default:
		e.redirects = 0
	}
	redirectLoop := e.redirects > maxRedirects
	if stale || redirectLoop {
		e.client.awaitRefresh(ctx)
	}
	if worst == stepRedirect && !redirectLoop {
		return
	}
	if err := e.client.sleep(ctx, e.pause); err == nil {
		e.pause = retryDelays.Next(e.pause)
	}
}
