package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/subcode"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/workload"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// Clients are the clients of a running workload, with their common history.
type Clients struct {
	cluster *Cluster
	load    Workload
	clients []*client
	stopped bool

	// history holds finished commands, in the order in which they finished.
	history check.History
	// usedKeys are all keys ever used, in the order of first use. isUsed is the same as a set.
	usedKeys []string
	isUsed   map[string]bool
	unknown  map[string]int // see generator

	// Acknowledged, NotApplied and Unknown count commands by outcome.
	Acknowledged, NotApplied, Unknown int
	// Retries counts how often requests were sent again.
	Retries int
}

// client sends one pipeline at a time.
type client struct {
	clients *Clients
	number  int
	rng     *rand.Rand
	gen     generator
	attempt int // replies to earlier attempts are ignored
	busy    bool
	// home is the node that the client stays with, nil if it draws one for each pipeline.
	home *Node
	// usesRequestIDs makes the client give its writes request ids, and send those of unknown outcome again.
	usesRequestIDs bool
	ids            *requestIDs
	// read is the consistency of the client's reads. token is its session token, which it sends to every node.
	read  katakv.Consistency
	token string
	// traced makes the client ask for the journey of each pipeline.
	traced bool
}

const (
	// minPatience and maxPatience bound how long a client waits for replies before it gives up on its node.
	minPatience = 500 * time.Millisecond
	maxPatience = 5 * time.Second
	// readerPatience is the same for clients that only read. They may wait as long as a node may be paused.
	readerPatience = 10 * time.Second
	// restTime is the longest pause of a client after a command of unknown outcome.
	restTime = 2 * time.Second
)

// NewClients starts the clients of a workload.
func NewClients(c *Cluster, load Workload) *Clients {
	cs := &Clients{cluster: c, load: load, isUsed: make(map[string]bool), unknown: make(map[string]int)}
	for i := range load.Clients {
		purpose := fmt.Sprintf("client %d", i)
		rng := newRand(c.opts.Seed, purpose)
		cl := &client{clients: cs, number: i, rng: rng, ids: newRequestIDs(c, i)}
		cl.gen = generator{
			Generator: workload.Generator{Rand: rng, Prefix: fmt.Sprintf("v%d", i)}, load: load, unknown: cs.unknown,
			readOnly: i < load.Readers, records: records{},
		}
		if i < load.Readers || chance(rng, load.Loyal) {
			cl.home = c.nodes[rng.IntN(len(c.nodes))]
		}
		cl.usesRequestIDs = chance(newRand(c.opts.Seed, purpose+" requests"), load.Idempotent)
		cl.gen.retries = cl.usesRequestIDs
		cl.drawLevel()
		cl.traced = chance(newRand(c.opts.Seed, purpose+" journeys"), tracedShare)
		cs.clients = append(cs.clients, cl)
		cl.scheduleNext()
	}
	return cs
}

// Stop starts no more commands; those in flight are finished.
func (cs *Clients) Stop() { cs.stopped = true }

// Idle reports whether no command is in flight.
func (cs *Clients) Idle() bool {
	for _, cl := range cs.clients {
		if cl.busy {
			return false
		}
	}
	return true
}

func (cl *client) scheduleNext() {
	c := cl.clients.cluster
	c.after(between(cl.rng, time.Millisecond, cl.clients.load.Think), kindClient, uint64(cl.number), cl.sendPipeline)
}

// sendPipeline sends a new pipeline to some node.
func (cl *client) sendPipeline() {
	cs, c := cl.clients, cl.clients.cluster
	if cs.stopped {
		return
	}
	n := cl.home
	if n == nil {
		n = c.nodes[cl.rng.IntN(len(c.nodes))]
	}
	if !n.up || n.stopping {
		cl.scheduleNext() // the connection would be refused
		return
	}
	p := &pipeline{ops: make([]check.Operation, 1+cl.rng.IntN(max(cs.load.Pipeline, 1)))}
	for i := range p.ops {
		p.ops[i] = cl.gen.next(c.queue.now)
		p.ops[i].Client, p.ops[i].Call = cl.number, c.queue.now
		cl.recordLevel(&p.ops[i])
		cs.recordKeys(p.ops[i].Keys)
	}
	cl.giveIDs(p)
	cl.send(n, p)
}

// send sends a pipeline to a node, and gives up after a random time.
func (cl *client) send(n *Node, p *pipeline) {
	c := cl.clients.cluster
	cl.attempt++
	attempt := cl.attempt
	cl.busy = true
	patience := maxPatience
	if cl.gen.readOnly {
		patience = readerPatience
	}
	c.after(between(cl.rng, minPatience, patience), kindClient, uint64(cl.number), func() { cl.giveUp(attempt, p) })
	cl.submit(n, p, func(calls []router.Call, token string) { cl.replied(attempt, p, calls, token) })
}

func (cs *Clients) recordKeys(keys []string) {
	for _, k := range keys {
		if !cs.isUsed[k] {
			cs.isUsed[k] = true
			cs.usedKeys = append(cs.usedKeys, k)
		}
	}
}

// giveUp records the outcome of commands without a reply as unknown.
func (cl *client) giveUp(attempt int, p *pipeline) {
	if attempt != cl.attempt {
		return
	}
	cl.finishPipeline(p, func(i int) {
		p.ops[i].Outcome, p.ops[i].Return = katakv.OutcomeUnknown, check.Never
	})
	if cl.home != nil && !cl.gen.readOnly {
		cl.home = cl.clients.cluster.nodes[cl.rng.IntN(len(cl.clients.cluster.nodes))]
	}
}

// replied records the replies to a pipeline, unless the client has given up on that attempt.
func (cl *client) replied(attempt int, p *pipeline, calls []router.Call, token string) {
	if attempt != cl.attempt {
		return
	}
	cl.token = token
	now := cl.clients.cluster.queue.now
	cl.finishPipeline(p, func(i int) {
		op := &p.ops[i]
		op.Return, op.Outcome = now, katakv.OutcomeApplied
		reply := &calls[i].Reply
		if err := reply.Err; reply.Kind == command.ReplyError && !wasExecuted(err) {
			if op.Outcome = err.Code.Outcome(); op.Outcome == katakv.OutcomeUnknown {
				op.Return = check.Never
			}
			return
		}
		op.Reply, op.Served = cl.gen.reply(op, reply), calls[i].Served
		if p.ids[i] != "" || calls[i].Repeated {
			op.Served = katakv.Served{} // it may be the index of a later attempt, which returned the stored reply
		}
	})
}

// wasExecuted reports whether an error comes from executing the operation, at a place in the shard's order of
// operations.
func wasExecuted(err *katakv.Error) bool {
	return subcode.Public(err.Code) == katakv.CodeInvalid || err.Code == katakv.CodeWrongType ||
		err.Code == katakv.CodeTooLarge || err.Code == katakv.CodeFull || err.Code == katakv.CodeRolledBack
}

// finishPipeline records the outcomes of a pipeline. Then it schedules the next one, or resends the operations that are
// to be retried.
func (cl *client) finishPipeline(p *pipeline, settle func(i int)) {
	cs := cl.clients
	cl.attempt++
	cl.busy = false
	for i := range p.ops {
		settle(i)
	}
	if again := cl.takeRetries(p); again != nil {
		cl.retryLater(again)
	}
	cl.releaseIDs(p)
	ops := p.ops
	for i := range ops {
		if !ops[i].Kind.Writes() && ops[i].Outcome != katakv.OutcomeApplied {
			// A failed read contains no information.
			ops[i].Outcome, ops[i].Return = katakv.OutcomeNotApplied, cs.cluster.queue.now
		}
		cs.count(&ops[i])
	}
	cs.history = append(cs.history, ops...)
	if cl.busy {
		return // part of the pipeline is sent again
	}
	if ops[len(ops)-1].Outcome == katakv.OutcomeUnknown {
		c := cs.cluster
		c.after(between(cl.rng, 0, restTime), kindClient, uint64(cl.number), cl.sendPipeline)
		return
	}
	cl.scheduleNext()
}

// count counts a finished operation by its outcome.
func (cs *Clients) count(op *check.Operation) {
	switch op.Outcome {
	case katakv.OutcomeApplied:
		cs.Acknowledged++
	case katakv.OutcomeUnknown:
		cs.Unknown++
		cs.unknown[nameOf(op.Keys[0])]++
	default:
		cs.NotApplied++
	}
	if cs.cluster.trace.hasLog() {
		cs.cluster.logf("%v", op)
	}
}

// toCommand converts an operation of the history to a command for the cluster.
func toCommand(op *check.Operation) command.Operation {
	if out, ok := transactionCommand(op); ok {
		return out
	}
	out, ok := revisionCommand(op)
	if !ok {
		out = command.New(strings.ToLower(op.Kind.String()), toArguments(op)...)
	}
	out.DB, _ = splitDatabase(op.Keys[0])
	return out
}

func toArguments(op *check.Operation) [][]byte {
	named := *op
	named.Keys = make([]string, len(op.Keys))
	for i, key := range op.Keys {
		named.Keys[i] = string(toKey(key))
	}
	var args [][]byte
	for _, arg := range named.Arguments() {
		args = append(args, []byte(arg))
	}
	return args
}

// toReply converts a reply of the cluster for the history.
func toReply(r *command.Reply) check.Reply {
	switch r.Kind {
	case command.ReplyOK:
		return check.Reply{Kind: check.OK}
	case command.ReplyInt:
		return check.Reply{Kind: check.Int, Int: r.Int}
	case command.ReplyBulk, command.ReplyDouble:
		return check.Reply{Kind: check.Bulk, Bulk: string(r.Bulk)}
	case command.ReplyArray, command.ReplyPairs, command.ReplyMap:
		out := check.Reply{Kind: check.Array}
		for i := range r.Array {
			out.Array = append(out.Array, toReply(&r.Array[i]))
		}
		return out
	case command.ReplyError:
		return check.Reply{Kind: check.ReplyError, Error: r.Err.Message}
	default:
		return check.Reply{Kind: check.Nil}
	}
}

// ReadAll reads every used key through some running node, until each read has succeeded. These reads end the history,
// and return the final values.
func (cs *Clients) ReadAll(patience time.Duration) (map[string]string, error) {
	final := make(map[string]string)
	unread := len(cs.usedKeys)
	rng := newRand(cs.cluster.opts.Seed, "final reads")
	for i, key := range cs.usedKeys {
		cs.readOne(rng, len(cs.clients)+i, key, func(value string, found bool) {
			unread--
			if found {
				final[key] = value
			}
		})
	}
	if err := cs.cluster.RunUntil(patience, func() bool { return unread == 0 }); err != nil {
		return nil, err
	}
	if unread > 0 {
		return nil, fmt.Errorf("%d keys could not be read within %v", unread, patience)
	}
	return final, nil
}

// readRetry is the pause before a refused read is sent again.
const readRetry = 100 * time.Millisecond

// readOne reads a key through random nodes until a read succeeds, and passes the value to done.
func (cs *Clients) readOne(rng *rand.Rand, number int, key string, done func(value string, found bool)) {
	c := cs.cluster
	again := func() {
		c.after(readRetry, kindProbe, uint64(number), func() { cs.readOne(rng, number, key, done) })
	}
	n := c.anyNode(rng)
	if n == nil {
		again()
		return
	}
	op := check.Operation{Client: number, Kind: check.Get, Keys: []string{key}, Call: c.queue.now}
	p := &pipeline{ops: []check.Operation{op}, ids: make([]string, 1)}
	n.submit(number, &router.Batch{Calls: p.calls()}, func(calls []router.Call) {
		reply := &calls[0].Reply
		if reply.Kind == command.ReplyError {
			again()
			return
		}
		op.Return, op.Outcome, op.Served = c.queue.now, katakv.OutcomeApplied, calls[0].Served
		op.Reply = records{}.reply(&op, reply)
		cs.history = append(cs.history, op)
		done(op.Reply.Bulk, op.Reply.Kind == check.Bulk)
	})
}

// anyNode draws a node that is likely to answer, nil if there is none.
func (c *Cluster) anyNode(rng *rand.Rand) *Node {
	able := slices.DeleteFunc(slices.Clone(c.nodes), func(n *Node) bool {
		return !n.up || n.paused || n.stopping || n.severed || n.mayLag
	})
	if len(able) == 0 {
		return nil
	}
	return able[rng.IntN(len(able))]
}
