package sim

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/executor"
	stages "github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

// redisPort is the plain port of one life of a node: the real server, whose connections run as coroutines. It is also
// that server's backend. The embedded interface is nil: the clients send no command that needs its other methods.
type redisPort struct {
	server.Backend
	node    *Node
	server  *server.Server
	tasks   tasks
	rng     *rand.Rand
	hub     channels.Hub
	sockets []*redisSocket
	// publish gets the data of each published message.
	publish func(data string)
	// pausedUntil is how long an acknowledged CLIENT PAUSE lasts at least.
	pausedUntil time.Duration
}

// unreadBytes makes replies of a kilobyte count as large. The budget itself is never exhausted.
const unreadBytes = 256 << 10

func newRedisPort(n *Node, publish func(data string)) *redisPort {
	c := n.cluster
	p := &redisPort{
		node: n, tasks: tasks{node: n}, publish: publish,
		rng: newRand(c.opts.Seed, fmt.Sprintf("port of %v in life %d", n.id, n.life)),
	}
	config := server.Config{
		Listener: unusedListener{}, Mode: router.Forward, Backend: p, Logger: slog.New(slog.DiscardHandler),
		Memory: account.New(account.Limits{Replies: unreadBytes}), Monotonic: c.Now,
		Now: func() time.Time { return time.Unix(0, 0).Add(epoch + c.Now()) },
	}
	if !c.opts.DeferredSyncs {
		config.Confirm = p.confirm
	}
	p.server = server.New(config)
	return p
}

type unusedListener struct{ net.Listener }

func (unusedListener) Addr() net.Addr { return loopback }

var loopback = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 6379}

// accept serves a new connection.
func (p *redisPort) accept(s *redisSocket) {
	s.port, p.sockets = p, append(p.sockets, s)
	p.tasks.start(0, func() {
		s.accepted = p.node.now()
		p.server.Serve(s, s)
	})
}

// end closes all connections, because the node has ended.
func (p *redisPort) end() {
	p.tasks.ended = true
	for _, s := range p.sockets {
		_ = s.Close() // never fails
		if s.abandonBatch != nil {
			s.abandonBatch()
		}
	}
	p.tasks.end()
}

// Topology implements [server.Backend].
func (p *redisPort) Topology() *router.Topology { return p.node.router.Topology() }

// Channels implements [server.Backend].
func (p *redisPort) Channels() *channels.Hub { return &p.hub }

// IsReadOnlyScript implements [server.Backend]. No script of the clients declares no-writes.
func (*redisPort) IsReadOnlyScript(context.Context, command.Operation) bool { return false }

// Publish implements [server.Backend].
func (p *redisPort) Publish(_ channels.Kind, _, data []byte) int {
	if !p.tasks.ended {
		p.publish(string(data))
	}
	return 0
}

// StartBatch implements [server.Backend]. It chooses at random among the ways in which a batch may complete.
func (p *redisPort) StartBatch(ctx context.Context, batch *router.Batch, done func()) (execute func()) {
	execute = func() {
		p.Run(ctx, *batch)
		done()
	}
	switch {
	case batch.Provisional != nil || p.tasks.ended || chance(p.rng, 0.3):
		return execute
	case !router.AnyWrites(batch.Calls) && chance(p.rng, 0.7):
		execute() // to the connection it looks like a read that was answered at once
		return nil
	}
	s, waited := p.inspect(batch), startStopwatch(p.node)
	s.abandonBatch = func() {
		batch.Refuse(errNodeEnded)
		done()
	}
	p.node.submitInStages(s.client, batch, func([]router.Call) {
		s.abandonBatch = nil
		s.inspectReplies(batch.Calls, waited)
		done()
	})
	return nil
}

// Run implements [server.Backend].
func (p *redisPort) Run(_ context.Context, batch router.Batch) {
	defer p.inspect(&batch).inspectReplies(batch.Calls, startStopwatch(p.node))
	// A node may have a map that is out of date, and so share a sync although its cluster has grown.
	if batch.Provisional == nil && batch.Read == (katakv.Consistency{}) && chance(p.rng, 0.1) {
		batch.Provisional = new(router.Provisional)
		defer func() {
			err := batch.Provisional.Confirm(nil, p.route)
			if err != nil {
				batch.Refuse(err)
			}
		}()
	}
	sequence := stages.New(batch)
	for stage, more := sequence.Next(p.Topology()); more; stage, more = sequence.Next(p.Topology()) {
		switch {
		case !executor.Needed(&stage):
			stage.Execute(p.route)
		case stage.Provisional == nil || stage.EndProvisional(p.route):
			p.await(&stage, func(done func()) { p.node.executor.Submit(stage, done) })
		}
	}
}

// inspect checks that a batch may start, and returns its connection.
func (p *redisPort) inspect(batch *router.Batch) *redisSocket {
	c := p.node.cluster
	s, _ := batch.Client.(*redisSocket)
	batch.Connected = s.accepted // the server has the true time, and the router the node's clock
	if batch.Provisional != nil {
		s.provisional = batch.Provisional
	}
	if !p.tasks.ended && router.AnyWrites(batch.Calls) && c.Now() < p.pausedUntil {
		c.fail(fmt.Errorf("%v starts a write of c%d during CLIENT PAUSE", p.node.id, s.client))
	}
	return s
}

func (p *redisPort) confirm(_ context.Context, shared *router.Provisional, keys kv.KeyFilter) *katakv.Error {
	err := shared.Confirm(keys, p.route)
	for _, s := range p.sockets {
		s.hadError = s.hadError || err != nil && s.provisional == shared
	}
	return err
}

func (p *redisPort) route(batch router.Batch) {
	p.await(&batch, func(done func()) { p.node.Execute(&batch, done) })
}

// await starts a batch, and suspends the running connection until it has its replies.
func (p *redisPort) await(batch *router.Batch, start func(done func())) {
	alive := p.tasks.wait(func(resume func()) {
		start(func() { p.node.after(stepDelay, kindTask, resume) })
	})
	if !alive {
		batch.Refuse(errNodeEnded)
	}
}
