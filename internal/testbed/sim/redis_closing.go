package sim

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
)

// Some clients close their connection, or its sending side, right behind a pipeline. The manual lets the server drop
// only commands that have waited for promisedWait. A half-closed client still gets its replies, or an error.

// closing is what a client does once it has sent a pipeline.
type closing uint8

const (
	staysOpen closing = iota
	halfCloses
	closes
)

const (
	// promisedWait is the manual's figure. It is not taken from the router, so that a change there is noticed.
	promisedWait = 500 * time.Millisecond
	// pauseAftermath is for how long after a pause a node may drop the writes of older connections at once.
	pauseAftermath = 11 * time.Second
	// maxHeavyPipelines limits the large and costly pipelines of a run, which take milliseconds of real time each.
	maxHeavyPipelines = 4
	// costlyScript takes more than the steps after which a leader yields its core.
	costlyScript = "for i = 1, 33000 do redis.call('hset', KEYS[1], 'f', i) end return 0"
)

// drawClosing returns a pipeline, behind which its client may close.
func (c *redisClient) drawClosing() *redisPipeline {
	how := pick(c.rng, staysOpen, staysOpen, staysOpen, staysOpen, halfCloses, closes)
	// Two large pipelines at once could exhaust the port's budget for replies, whose waits are not simulated.
	heavy := c.all.heavy
	mayBeHeavy := how != staysOpen && len(heavy) < maxHeavyPipelines && c.socket.capacity >= math.MaxInt32 &&
		(len(heavy) == 0 || heavy[len(heavy)-1].closed)
	var p *redisPipeline
	if mayBeHeavy && chance(c.rng, 0.3) {
		p = c.drawHeavy()
		c.all.heavy = append(heavy, c.socket)
	} else {
		p = c.drawPipeline()
	}
	p.closing = how
	return p
}

// drawHeavy returns a pipeline on one shard that its leader cannot execute in one step.
func (c *redisClient) drawHeavy() *redisPipeline {
	p := &redisPipeline{client: c.number, sent: c.cluster.Now()}
	key := pick(c.rng, c.keys...)
	other := "{" + key + "}heavy"
	c.addAppend(p, key)
	if chance(c.rng, 0.5) {
		p.add(isKind(resp.KindInt), "EVAL", costlyScript, "1", other+"-hash")
	} else {
		for range 2 { // the value is sparse, so only the replies are large
			p.add(isKind(resp.KindInt), "SETRANGE", other, strconv.Itoa(katakv.MaxReplyBytes/2), "x")
			p.add(isKind(resp.KindBulk, resp.KindNull), "GETDEL", other)
		}
	}
	c.addAppend(p, key)
	p.add(isKind(resp.KindArray), "TIME") // it ends the batch
	c.addAppend(p, key)
	return p
}

// closeBehind follows the last piece of a pipeline.
func (c *redisClient) closeBehind(s *redisSocket, p *redisPipeline) {
	if p.closing == staysOpen || c.socket != s {
		return
	}
	s.last, s.inputEnded = p, true
	s.signal()
	if p.closing == closes {
		c.disconnect()
	}
}

// stopwatch measures how long a node may think that a command has waited. The node's clock may run fast, or jump.
type stopwatch struct {
	node           *Node
	began, byClock time.Duration
}

func startStopwatch(n *Node) stopwatch { return stopwatch{n, n.cluster.Now(), n.now()} }

// allowsDrop reports whether the manual lets the node drop a command that has waited since the start.
func (w stopwatch) allowsDrop() bool {
	n, now := w.node, w.node.cluster.Now()
	waited := max(now-w.began, n.now()-w.byClock)
	wasPaused := n.paused || n.resuming || n.pauses > 0 && now < n.caughtUp+pauseAftermath
	clockJumped := n.clock.since > 0 && now < n.clock.since+pauseAftermath // which looks like a pause
	return waited >= promisedWait || wasPaused || clockJumped
}

// inspectReplies checks that a batch has lost no write to its client's disconnect, unless that batch itself has waited.
func (s *redisSocket) inspectReplies(calls []router.Call, waited stopwatch) {
	for i := range calls {
		err := calls[i].Reply.Err
		if err == nil || calls[i].Postponed() {
			continue
		}
		s.hadError = true
		if strings.Contains(err.Message, "disconnected") && !waited.allowsDrop() {
			s.port.node.cluster.fail(fmt.Errorf("%v drops %.20q of c%d, which has not waited: %w",
				s.port.node.id, calls[i].Operation.Args, s.client, err))
			return
		}
	}
}

// checkEnd follows the server's close of a connection whose client has closed behind its last pipeline. A client that
// still reads must have all replies. For another one, it notes whether checkEffects must find all its writes.
func (s *redisSocket) checkEnd() error {
	p := s.last
	if p == nil || s.port.tasks.ended {
		return nil
	}
	if s.clientGone {
		p.mustRun = !s.hadError && !p.waited.allowsDrop()
		return nil
	}
	if p.answered == len(p.commands) {
		return nil
	}
	// A command that CLIENT PAUSE has stalled gets an error, which also stands for the following ones.
	endsWithError := p.answered > 0 && p.commands[p.answered-1].failed()
	stalledByPause := endsWithError && s.waitedInPause && p.waited.allowsDrop()
	if !stalledByPause {
		return fmt.Errorf("c%d has half-closed at %v, and has only %d of %d replies",
			s.client, p.sent, p.answered, len(p.commands))
	}
	return nil
}
