package server

import (
	"bytes"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// meteredConn is a connection as a [dispatch.Port].
type meteredConn struct{ *conn }

// Client returns the connection's address, name, user and node.
func (c meteredConn) Client() activity.Client {
	if c.address == "" {
		c.address = c.net.RemoteAddr().String()
	}
	client := activity.Client{Address: c.address, Node: c.server.config.Backend.Topology().Self}
	c.status.withInfo(func(s *connInfo) { client.Name, client.User = activity.ShortName(s.name), s.user })
	return client
}

func (meteredConn) Redact(args [][]byte) [][]byte { return monitoring.RedactArgs(args) }

// Count updates INFO and the slow log.
func (c meteredConn) Count(t *dispatch.Tally, calls []router.Call, now time.Time, took time.Duration) []string {
	if t.OnlyTime {
		c.server.recorder.AddTime(monitoring.ClientSpec(&calls[0]), took)
	} else {
		c.server.recorder.Count(calls, t.Queued, now, took)
	}
	return c.server.recorder.Log(monitoring.SlowLog, &c.status, took.Microseconds(), t.Args, len(calls)-1)
}

// pickQueued offers commands to the activity hub's sampling whose options may be invalid, such as those of a
// transaction. call is the position of their call in the batch. Only commands that run on shards have an element in
// that call's reply. A queued SELECT changes the database of the commands after it.
func (c *conn) pickQueued(t *dispatch.Tally, call int, queued ...queuedCommand) {
	db, element := c.db.current(), 0
	for _, q := range queued {
		at := dispatch.ReplyAt{Call: call, Element: dispatch.NoReply}
		if q.runsOnShards() {
			at.Element = element
			element++
		} else if q.spec.Name == "select" {
			if chosen, err := c.db.parseSelect(q.args); err == nil {
				db = c.db.internal(chosen)
			}
		}
		op := c.withoutPrefixes(q.spec, q.args)
		op.DB = db
		c.meter.Pick(t, &op, q.args, at)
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

// scope returns whose clients MONITOR and HOTKEYS cover. Redis Cluster clients ask each node themselves.
func (s *Server) scope() activity.Scope {
	if s.clustered() {
		return activity.Node
	}
	return activity.Cluster
}

var frequencySpec, _ = command.Resolve([][]byte{[]byte("object"), []byte("freq"), nil})

// estimateFrequencies answers OBJECT FREQ from the hub's samples where the shard keeps no LFU counters.
func (d *driver) estimateFrequencies(calls []router.Call) {
	for i := range calls {
		if op := &calls[i].Operation; op.Spec == frequencySpec && keyspace.LacksAccessStats(&calls[i].Reply) {
			calls[i].Reply = command.IntReply(d.server.config.Activity.Frequency(d.server.ctx, op.DB, op.Key(0)))
		}
	}
}

// recordInput records that bytes came from the client.
func (c *conn) recordInput() (now time.Time) {
	now = c.meter.Restart()
	c.status.lastActive.Store(now.UnixNano())
	return now
}

// meteredRequest is a request as the meter sees it: a batch of one call. It is reused, to save allocations.
type meteredRequest struct {
	tally dispatch.Tally
	calls [1]router.Call
}

// finish is [driver.countBatch] for a command that a handler has answered. reply lacks the bytes that were flushed
// already. A command that MULTI has queued is sampled only at EXEC.
func (r *request) finish(args [][]byte, reply []byte) {
	t, call := &r.w.metered.tally, &r.w.metered.calls[0]
	call.Operation, call.Reply = r.withoutPrefixes(r.Spec, args), outcomeOf(reply)
	t.Args, t.EncodedBytes = args, r.flushed+len(reply)
	if queued := r.transaction.open && waitsForExec(r.Spec); !queued && !r.sampled {
		if r.push.Monitoring() {
			r.push.Hold() // the reply precedes the command's own line
		}
		r.meter.Pick(t, &call.Operation, args, dispatch.ReplyAt{Element: dispatch.WholeReply})
	}
	r.meter.Finish(t, r.w.metered.calls[:])
	r.recordEncoded(r.W, call, args, t.EncodedBytes)
	t.Clear()
	*call = router.Call{}
}

// outcomeOf decodes a reply as far as the statistics need it: an error, or OK for anything else.
func outcomeOf(encoded []byte) command.Reply {
	text, failed := bytes.CutPrefix(encoded, []byte("-"))
	if !failed {
		return command.Reply{Kind: command.ReplyOK}
	}
	code := katakv.CodeScript // takes its prefix from the message
	if bytes.HasPrefix(text, []byte("MOVED ")) {
		code = katakv.CodeMoved
	}
	return command.ErrorReply(&katakv.Error{Code: code, Message: string(bytes.TrimSpace(text))})
}

// recordEncoded records what is known only once w has encoded a call's reply: its size, and a refusal at any depth.
func (c *conn) recordEncoded(w *resp.Writer, call *router.Call, args [][]byte, replyBytes int) {
	if err := w.TakeRefusal(); err != nil {
		c.recordRefusal(monitoring.ClientSpec(call), err)
	}
	c.server.recorder.LogSizes(&c.status, args, replyBytes)
}
