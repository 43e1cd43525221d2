package server

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// Commands are picked for the activity hub when they are parsed, because execution replaces the arguments of scripts.
// They are recorded once they have replies, and before those are sent.

// picked holds the commands of a batch that the hub wants.
type picked struct {
	commands []activity.Command
	replies  []replyAt // by command
}

// replyAt locates a reply: that of a call of the batch, or an element of it if the call is a transaction.
type replyAt struct{ call, element int }

// noCall is the replyAt.call of a command with invalid options, which Redis also shows.
const noCall = -1

// Values of replyAt.element that are no position.
const (
	wholeReply = -1
	noReply    = -2
)

func (p *picked) clear() {
	clear(p.commands)
	p.commands, p.replies = p.commands[:0], p.replies[:0]
}

// pick adds a command to p if the activity hub (hot keys, client statistics, MONITOR) samples it. args are those that
// the client has sent. at says where its reply will be.
func (c *conn) pick(p *picked, op *command.Operation, args [][]byte, at replyAt) {
	if weight, wanted := c.server.config.Activity.Pick(c.lapStart, &c.dice); wanted {
		p.commands = append(p.commands,
			activity.Command{Args: monitoring.RedactArgs(args), Operation: *op, Weight: weight})
		p.replies = append(p.replies, at)
	}
}

// pickCall offers the next call of the batch to the activity hub's sampling, for hot keys and MONITOR. KATA TRANSACTION
// counts as its commands.
func (c *conn) pickCall(w *workspace, spec *command.Spec, op *command.Operation, args [][]byte) {
	if spec != op.Spec { // args have a prefix such as KATA ONCE, or are a transaction
		if t := txn.Of(op); t != nil {
			for i, each := range t.Commands {
				each.DB = op.DB
				c.pick(&w.picked, &each, each.Args, replyAt{len(w.calls), i})
			}
			return
		}
	}
	c.pick(&w.picked, op, args, replyAt{len(w.calls), wholeReply})
}

// pickQueued offers commands to the activity hub's sampling whose options may be invalid, such as those of a
// transaction. call is the position of their call in the batch. Only commands that run on shards have an element in
// that call's reply. A queued SELECT changes the database of the commands after it.
func (c *conn) pickQueued(p *picked, call int, queued ...queuedCommand) {
	db, element := c.db.current(), 0
	for _, q := range queued {
		at := replyAt{call, noReply}
		if q.runsOnShards() {
			at.element = element
			element++
		} else if q.spec.Name == "select" {
			if chosen, err := c.db.parseSelect(q.args); err == nil {
				db = c.db.internal(chosen)
			}
		}
		op := c.withoutPrefixes(q.spec, q.args)
		op.DB = db
		c.pick(p, &op, q.args, at)
	}
}

// recordPicked passes the sampled commands of a batch to the activity hub, with their reply sizes. Commands that were
// redirected or aborted have not run, and are left out. took is the time for all calls, and is divided equally among
// them.
func (c *conn) recordPicked(p *picked, calls []router.Call, now time.Time, took time.Duration) {
	if len(p.commands) == 0 {
		return
	}
	executed := p.commands[:0]
	for i, at := range p.replies {
		if at.call == noCall {
			executed = append(executed, p.commands[i])
			continue
		}
		each, reply := &p.commands[i], &calls[at.call].Reply
		switch share := took / time.Duration(len(calls)); {
		case reply.Kind == command.ReplyError && reply.Err.Code == katakv.CodeMoved:
			continue
		case at.element == wholeReply:
			each.Duration, each.ReplyBytes = share, activity.ReplyBytes(reply)
		case at.element >= len(reply.Array): // the transaction was aborted
			continue
		case at.element != noReply:
			each.Duration = share / time.Duration(len(reply.Array))
			each.ReplyBytes = activity.ReplyBytes(&reply.Array[at.element])
		}
		executed = append(executed, *each)
	}
	c.server.config.Activity.Record(now, c.asClient(), executed...)
}

// recordTransaction records the commands that EXEC has executed.
func (c *conn) recordTransaction(queued []queuedCommand, call *router.Call) {
	var p picked
	if c.pickQueued(&p, 0, queued...); len(p.commands) > 0 && call.Reply.Kind == command.ReplyArray {
		now := c.server.config.Now()
		c.recordPicked(&p, []router.Call{*call}, now, now.Sub(c.lapStart))
	}
}

// recordAlone offers a command that is not part of a batch to the activity hub, which samples commands for hot keys and
// shows them to MONITOR.
func (c *conn) recordAlone(op *command.Operation, args [][]byte, replyBytes int, took time.Duration) {
	hub := c.server.config.Activity
	if weight, wanted := hub.Pick(c.lapStart, &c.dice); wanted {
		if c.push.Monitoring() {
			c.push.Hold() // the reply precedes the command's own line
		}
		hub.Record(c.lapStart, c.asClient(), activity.Command{
			Args: monitoring.RedactArgs(args), Operation: *op, Weight: weight, ReplyBytes: replyBytes, Duration: took,
		})
	}
}

// withoutPrefixes returns the command after prefixes such as KATA JOURNEY, to find its keys. If it is invalid,
// the result is a bare KATA, which has none.
func (c *conn) withoutPrefixes(spec *command.Spec, args [][]byte) command.Operation {
	for spec.CommandAt > 0 {
		inner, err := command.Resolve(args[spec.CommandAt:])
		if err != nil {
			spec, _ = command.Lookup(args[0])
			break
		}
		spec, args = inner, args[spec.CommandAt:]
	}
	return command.Operation{Spec: spec, DB: c.db.current(), Args: args}
}

// asClient returns the connection's address, name, user and node, by which the activity hub attributes commands.
func (c *conn) asClient() activity.Client {
	if c.address == "" {
		c.address = c.net.RemoteAddr().String()
	}
	client := activity.Client{Address: c.address, Node: c.server.config.Backend.Topology().Self}
	c.status.withInfo(func(s *connInfo) { client.Name, client.User = activity.ShortName(s.name), s.user })
	return client
}

// scope returns whose clients MONITOR and HOTKEYS cover. Redis Cluster clients ask each node themselves.
func (s *Server) scope() activity.Scope {
	if s.clustered() {
		return activity.Node
	}
	return activity.Cluster
}

var frequencySpec, _ = command.Resolve([][]byte{[]byte("object"), []byte("freq"), nil})

// estimateFrequencies answers OBJECT FREQ from the hub's samples where the shard keeps no LFU counters.
func (c *conn) estimateFrequencies(calls []router.Call) {
	for i := range calls {
		if op := &calls[i].Operation; op.Spec == frequencySpec && keyspace.LacksAccessStats(&calls[i].Reply) {
			calls[i].Reply = command.IntReply(c.server.config.Activity.Frequency(c.server.ctx, op.DB, op.Key(0)))
		}
	}
}

// recordInput records that bytes came from the client.
func (c *conn) recordInput() {
	c.lapStart = c.server.config.Now()
	c.status.lastActive.Store(c.lapStart.UnixNano())
}

// lap returns the time and the duration since the previous lap, or since the client sent something. The clock is read
// only here, once for each batch.
func (c *conn) lap() (now time.Time, took time.Duration) {
	now = c.server.config.Now()
	took = max(now.Sub(c.lapStart), 0)
	c.lapStart = now
	return now, took
}

// countControl records a command that ran outside a batch in the statistics, the command logs and the activity hub.
// reply lacks the bytes that were flushed already. A command that MULTI has queued reaches the hub only at EXEC.
func (r *request) countControl(args [][]byte, reply []byte) {
	op := r.withoutPrefixes(r.Spec, args)
	now, took := r.lap()
	r.server.recorder.CountControl(r.Spec, reply, now, took)
	if err := r.W.TakeRefusal(); err != nil {
		r.recordRefusal(op.Spec, err)
	}
	r.logIfSlow(&op, args, 0, took)
	r.server.recorder.LogSizes(&r.status, args, r.flushed+len(reply))
	if queued := r.transaction.open && waitsForExec(r.Spec); !queued && !r.recorded {
		r.recordAlone(&op, args, r.flushed+len(reply), took)
	}
}

// logIfSlow logs a command if its batch took too long. others is the number of further commands in the batch.
func (c *conn) logIfSlow(op *command.Operation, args [][]byte, others int, took time.Duration) {
	logged := c.server.recorder.Log(monitoring.SlowLog, &c.status, took.Microseconds(), args, others)
	if logged != nil {
		c.server.config.Activity.RecordSlow(c.lapStart, c.asClient(), op, logged, took)
	}
}
