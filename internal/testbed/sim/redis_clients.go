package sim

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/sequencer"
	"github.com/katakv/katakv/internal/base/resp"
)

// redisLoad is the load "sessions": clients that speak the Redis protocol to the real server. They send pipelines in
// pieces, read slowly, and disconnect at any time. redis_pipeline.go has their commands and the checks, and
// redis_closing.go the rules for those that close behind a pipeline.
type redisLoad struct {
	load
	pipelines []*redisPipeline
	keys      []string
	published map[string]bool
	tokens    int
	// heavy are the connections that have had a large or costly pipeline.
	heavy []*redisSocket
}

const (
	firstRedisClient, redisClients = 1 << 28, 3
	// redisPatience is how long a client waits for the replies to a pipeline.
	redisPatience = 12 * time.Second
	// maxPieces is how many pieces of a pipeline arrive one after the other. The pauses between them stay within what
	// the server tolerates after a failure.
	maxPieces     = 4
	maxPiecePause = sequencer.MaxLinger/maxPieces - sequencer.LingerStep
	// pipelinesPerKey is after how many pipelines a client changes its keys, so that their values stay short.
	pipelinesPerKey, redisKeys = 6, 3
)

// newRedisLoad draws whether the run has these clients.
func newRedisLoad(c *Cluster) *redisLoad {
	s := &redisLoad{load: load{cluster: c, crossShard: true}, published: make(map[string]bool)}
	share := 0.3
	if c.opts.Nodes == 1 && c.opts.Shards == 1 { // only there do batches share a sync
		share = 1
	}
	if !c.runsLoad("sessions", newRand(c.opts.Seed, "sessions"), share) {
		return s
	}
	for i := range redisClients {
		client := &redisClient{loadClient: newLoadClient(&s.load, firstRedisClient+i, 0), all: s}
		client.repeat(client.act)
	}
	return s
}

// redisClient sends one pipeline after the other, each once it has all replies to the previous one.
type redisClient struct {
	loadClient
	all    *redisLoad
	socket *redisSocket // nil while it is not connected
	parser *resp.ReplyParser
	// pipeline is the one under way, or nil.
	pipeline *redisPipeline
	sent     int
	keys     []string
	// acknowledged has, by key, the tokens that the client knows to be in its value.
	acknowledged map[string][]string
}

func (c *redisClient) act() {
	if c.socket != nil && c.socket.inputEnded {
		c.socket = nil // the server closes it
	}
	if c.socket == nil && !c.connect() {
		c.next()
		return
	}
	if c.sent%pipelinesPerKey == 0 {
		c.changeKeys()
	}
	c.sent++
	p := c.drawClosing()
	p.waited = startStopwatch(c.socket.port.node)
	c.pipeline, c.all.pipelines = p, append(c.all.pipelines, p)
	c.sendInPieces(p)
	patience := redisPatience
	if chance(c.rng, 0.05) {
		patience = between(c.rng, 0, pick(c.rng, 5*time.Millisecond, time.Second))
	}
	c.later(patience, func() {
		if c.pipeline == p {
			c.disconnect()
		}
	})
}

func (c *redisClient) later(d time.Duration, run func()) {
	c.cluster.after(d, kindClient, uint64(c.number), run)
}

func (c *redisClient) changeKeys() {
	c.keys, c.acknowledged = nil, make(map[string][]string)
	for range redisKeys {
		key := fmt.Sprintf("session:%d", len(c.all.keys))
		c.keys, c.all.keys = append(c.keys, key), append(c.all.keys, key)
	}
}

// connect opens a connection to some node, and reports whether there is one.
func (c *redisClient) connect() bool {
	n := c.cluster.anyNode(c.rng)
	if n == nil {
		return false
	}
	if n.port == nil {
		n.port = newRedisPort(n, func(data string) { c.all.published[data] = true })
	}
	s := &redisSocket{client: c.number, capacity: pick(c.rng, math.MaxInt, math.MaxInt, 40, 600)}
	s.onReplies = func(replies []byte) { c.receive(s, replies) }
	s.onClose = func() {
		err := s.checkEnd()
		if err != nil {
			c.cluster.fail(err)
		}
		if c.socket == s {
			c.disconnect()
		}
	}
	c.socket, c.parser = s, resp.NewReplyParser(resp.DefaultReplyLimits())
	n.port.accept(s)
	return true
}

// disconnect closes the connection, and gives up the pipeline.
func (c *redisClient) disconnect() {
	c.socket.clientGone = true
	c.socket.signal()
	c.socket = nil
	if c.pipeline != nil {
		c.pipeline = nil
		c.next()
	}
}

// sendInPieces cuts a pipeline between or within commands. Each piece has several, or it would look like no pipeline.
func (c *redisClient) sendInPieces(p *redisPipeline) {
	const minCommands = 3
	s, delay, pieces := c.socket, time.Duration(0), 1
	send := func(piece []byte, isLast bool) {
		c.later(delay, func() {
			if !s.clientGone {
				s.arrive(piece)
			}
			if isLast {
				c.closeBehind(s, p)
			}
		})
	}
	var piece []byte
	commands, cutChance := 0, pick(c.rng, 0, 0.1, 0.5)
	for _, command := range p.commands {
		encoded := encodeCommand(command.args)
		commands++
		if commands > minCommands && pieces < maxPieces && chance(c.rng, cutChance) {
			at := pick(c.rng, 0, c.rng.IntN(len(encoded)))
			send(append(piece, encoded[:at]...), false)
			piece, encoded, commands, pieces = nil, encoded[at:], 1, pieces+1
			delay += between(c.rng, 0, pick(c.rng, time.Millisecond, maxPiecePause))
		}
		piece = append(piece, encoded...)
	}
	send(piece, true)
}

func encodeCommand(args []string) []byte {
	w := resp.NewWriter(nil, resp.Protocol2)
	w.ArrayHeader(len(args))
	w.Strings(args...)
	return w.Bytes()
}

// receive takes bytes from the server. A slow reader accepts the next ones only after a while.
func (c *redisClient) receive(s *redisSocket, replies []byte) {
	if len(replies) == 0 {
		return
	}
	if s.capacity < math.MaxInt32 {
		c.later(between(c.rng, 0, 5*time.Millisecond), func() {
			s.capacity += len(replies)
			s.signal()
		})
	}
	c.parser.Commit(copy(c.parser.Space(len(replies)), replies))
	for {
		reply, err := c.parser.Next()
		if errors.Is(err, resp.ErrIncomplete) {
			return
		}
		if err == nil && c.pipeline == nil {
			err = fmt.Errorf("no command is waiting for the reply %v", reply)
		}
		if err == nil {
			err = c.checkReply(reply)
		}
		if err != nil {
			c.cluster.fail(fmt.Errorf("c%d on %v: %w", c.number, s.port.node.id, err))
			return
		}
		if c.pipeline.answered == len(c.pipeline.commands) {
			c.pipeline = nil
			c.next()
		}
	}
}

// check reads all keys, and compares them with what the clients were told.
func (s *redisLoad) check() error {
	final, rng := make(map[string][]string), newRand(s.cluster.opts.Seed, "final reads of sessions")
	for _, key := range s.keys {
		read := &request{
			cluster: s.cluster, rng: rng, number: firstRedisClient, op: commandOn("get", key), patience: maxPatience,
		}
		read.done = func(r requestResult) {
			if r.outcome == katakv.OutcomeApplied {
				final[key] = strings.Fields(string(r.reply.Bulk))
			} else {
				s.cluster.after(retryPause, kindClient, firstRedisClient, read.run)
			}
		}
		read.run()
	}
	err := s.cluster.RunUntil(readTime, func() bool { return len(final) == len(s.keys) })
	if err != nil {
		return err
	}
	if len(final) < len(s.keys) {
		return fmt.Errorf("the keys of sessions could not be read within %v", readTime)
	}
	if s.cluster.trace.hasLog() {
		s.cluster.logf("the keys of sessions end as %v", final)
	}
	applied := maps.Clone(s.published)
	for _, key := range s.keys {
		for _, token := range final[key] {
			if applied[token] {
				return fmt.Errorf("%s was appended to %s twice", token, key)
			}
			applied[token] = true
		}
	}
	for _, p := range s.pipelines {
		err := p.checkEffects(applied)
		if err != nil {
			return err
		}
	}
	return nil
}
