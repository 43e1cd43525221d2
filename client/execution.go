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
	worst    nextStep // the latest of the steps that follow
	outdated bool     // a reply suggests that the cluster map has changed
}

// run executes calls; each has a value or an error when it returns. It waits no longer than ctx.
func (c *Client) run(ctx context.Context, set settings, calls []*call) {
	ctx, cancel := c.withCallTimeout(ctx, calls[0].blockFor) // a blocking command is always alone
	defer cancel()
	e := execution{client: c, set: set, started: time.Now(), pause: retryDelays.First}
	c.refreshIfOutdated(ctx)
	left := calls
	for {
		if ended := e.ended(ctx); ended != nil {
			for i, k := range left {
				c.ids.assign(left[i : i+1]) // for the error of a write that was never sent
				k.fail(k.lastErr, ended)
				c.ids.release(left[i : i+1])
			}
			return
		}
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

// ended returns why no further attempt may be made, nil if one may. It checks the wall clock as well as the monotonic
// clock, which stops while the machine sleeps: the cluster forgets request ids meanwhile.
func (e *execution) ended(ctx context.Context) error {
	select {
	case <-e.client.closed:
		return ErrClosed
	default:
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	now := time.Now()
	if now.Sub(e.started) > MaxCallTimeout || now.Round(0).Sub(e.started.Round(0)) > MaxCallTimeout {
		return errRequestExpired
	}
	return nil
}

// nextRound groups as many calls by node as may be sent now. Calls to one node keep their order.
func (e *execution) nextRound(left []*call) []*nodeBatch {
	e.routes = e.client.routes.Load()
	prefix := e.prefixBytes()
	var round []*nodeBatch
	for _, k := range left {
		n := e.chooseNode(k)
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
		k.redirect = ""
		b.calls, b.bytes = append(b.calls, k), b.bytes+size
	}
	return round
}

// prefixBytes estimates the size of the KATA prefixes of each command.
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
// reads that followers may answer. It avoids replicas that failed a moment ago if there are others.
func (e *execution) chooseNode(k *call) *node {
	c := e.client
	switch {
	case k.redirect != "":
		return c.node(k.redirect)
	case e.routes == nil || k.slot == noSlot:
		return c.anyNode()
	}
	held := &e.routes.ranges[e.routes.find(katakv.Slot(k.slot))]
	if k.writes || !e.set.anyReplica() {
		return c.node(held.Leader)
	}
	count := 1 + len(held.Followers)
	first := c.random.below(count)
	for i := range count {
		if n := c.node(held.replica((first + i) % count)); !n.avoided() {
			return n
		}
	}
	return c.node(held.replica(first))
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

// exchange sends a batch and receives its replies, over a connection of its own or one that it shares with other calls.
func (e *execution) exchange(ctx context.Context, b *nodeBatch) {
	if b.canShare() {
		if !b.sharing().begin() {
			e.exchangeShared(ctx, b)
			return
		}
		defer b.sharing().end()
	}
	timeout, reliable := e.attemptTimeout(b.calls)
	blocking := b.calls[0].blockFor > 0
	conn, err := b.node.take(ctx, timeout, reliable, blocking)
	if err != nil {
		if ctx.Err() == nil {
			b.node.avoid()
		}
		e.failAll(b, b.calls, err)
		return
	}
	defer b.node.put(conn, blocking)
	if blocking {
		conn.allowBlocking(b.calls[0].blockFor)
	}
	token := e.token()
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

// attemptTimeout returns how long the attempt may take. A call that must not be repeated gets no timeout besides that
// of the whole call, and needs a reliable connection.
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

// recordReply records the reply to a call, or its error, and what it says about the cluster map.
func (e *execution) recordReply(b *nodeBatch, k *call, value Value, err error) {
	v := k.recordReply(value, err, &e.set)
	b.worst = max(b.worst, v)
	var reply *ReplyError
	switch {
	case v == stepDone:
		e.set.session.observe(k.served, k.epoch)
		e.client.recordEpoch(k.epoch)
	case v == stepOlderForm:
	case v != stepRedirect:
		b.outdated = true
	case errors.As(err, &reply):
		slot, addr, ok := reply.Moved()
		if ok {
			k.redirect = addr
			e.client.recordLeader(slot, addr)
		}
		// A redirected read of a follower means that the node lost its replica; a redirected write only that the leader
		// changed.
		b.outdated = b.outdated || !ok || !k.writes && e.set.anyReplica()
	}
}

// prepareNextRound refreshes the map and pauses as the replies of a round require. It returns early when ctx ends or
// the client is closed.
func (e *execution) prepareNextRound(ctx context.Context, round []*nodeBatch) {
	worst, stale := stepDone, false
	for _, b := range round {
		worst, stale = max(worst, b.worst), stale || b.outdated
	}
	switch worst {
	case stepDone, stepOlderForm: // the calls exceeded one round
		e.redirects, e.pause = 0, retryDelays.First
		return
	case stepRedirect:
		e.redirects++
	default:
		e.redirects = 0
	}
	misled := e.redirects > maxRedirects
	if stale || misled {
		e.client.refresh(ctx, e.routes, minRefresh)
	}
	if worst == stepRedirect && !misled {
		return
	}
	if err := e.client.sleep(ctx, e.pause); err == nil {
		e.pause = retryDelays.Next(e.pause)
	}
}
