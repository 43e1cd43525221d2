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
)

// statistics counts and samples the commands of a connection. It is the [dispatch.Port] of its meter.
type statistics struct {
	server *Server
	status *clientStatus
	meter  dispatch.Meter
	// address caches the client's.
	address string
}

func newStatistics(s *Server, status *clientStatus) *statistics {
	stats := &statistics{server: s, status: status}
	stats.meter = dispatch.NewMeter(s.config.Activity, stats, s.config.Now)
	return stats
}

// Client returns the connection's address, name, user and node.
func (s *statistics) Client() activity.Client {
	if s.address == "" {
		s.address = s.status.net.RemoteAddr().String()
	}
	client := activity.Client{Address: s.address, Node: s.server.config.Backend.Topology().Self}
	s.status.withInfo(func(i *connInfo) { client.Name, client.User = activity.ShortName(i.name), i.user })
	return client
}

func (*statistics) Redact(args [][]byte) [][]byte { return monitoring.RedactArgs(args) }

// Count updates INFO and the slow log.
func (s *statistics) Count(t *dispatch.Tally, calls []router.Call, now time.Time, took time.Duration) []string {
	if t.OnlyTime {
		s.server.recorder.AddTime(monitoring.ClientSpec(&calls[0]), took)
	} else {
		s.server.recorder.Count(calls, t.Queued, now, took)
	}
	return s.server.recorder.Log(monitoring.SlowLog, s.status, took.Microseconds(), t.Args, len(calls)-1)
}

// pickQueued offers commands to the activity hub's sampling whose options may be invalid, such as those of a
// transaction. call is the position of their call in the batch. Only commands that run on shards have an element in
// that call's reply. A queued SELECT changes the database of the commands after it.
func (s *statistics) pickQueued(t *dispatch.Tally, choice *databaseChoice, call int, queued ...queuedCommand) {
	db, element := choice.current(), 0
	for _, q := range queued {
		at := dispatch.ReplyAt{Call: call, Element: dispatch.NoReply}
		if q.runsOnShards() {
			at.Element = element
			element++
		} else if q.spec.Name == "select" {
			if chosen, err := choice.parseSelect(q.args); err == nil {
				db = choice.internal(chosen)
			}
		}
		op := withoutPrefixes(q.spec, q.args, db)
		s.meter.Pick(t, &op, q.args, at)
	}
}

// withoutPrefixes returns the command after prefixes such as KATA JOURNEY, to find its keys. If it is invalid,
// the result is a bare KATA, which has none.
func withoutPrefixes(spec *command.Spec, args [][]byte, db uint8) command.Operation {
	for spec.CommandAt > 0 {
		inner, err := command.Resolve(args[spec.CommandAt:])
		if err != nil {
			spec, _ = command.Lookup(args[0])
			break
		}
		spec, args = inner, args[spec.CommandAt:]
	}
	return command.Operation{Spec: spec, DB: db, Args: args}
}

// scope returns whose clients MONITOR and HOTKEYS cover. Redis Cluster clients ask each node themselves.
func (s *Server) scope() activity.Scope {
	if s.clustered() {
		return activity.Node
	}
	return activity.Cluster
}

// recordInput records that bytes came from the client.
func (s *statistics) recordInput() (now time.Time) {
	now = s.meter.Restart()
	s.status.lastActive.Store(now.UnixNano())
	return now
}

// meteredRequest is a request as the meter sees it: a batch of one call. It is reused, to save allocations.
type meteredRequest struct {
	tally dispatch.Tally
	calls [1]router.Call
}

// finish is [dispatcher.countBatch] for a command that a handler has answered. reply lacks the bytes that were flushed
// already. A command that MULTI has queued is sampled only at EXEC.
func (r *request) finish(args [][]byte, reply []byte) {
	t, call := &r.w.metered.tally, &r.w.metered.calls[0]
	call.Operation, call.Reply = withoutPrefixes(r.Spec, args, r.db.current()), outcomeOf(reply)
	t.Args, t.EncodedBytes = args, r.flushed+len(reply)
	if queued := r.transaction.open && waitsForExec(r.Spec); !queued && !r.sampled {
		if r.push.Monitoring() {
			r.push.Hold() // the reply precedes the command's own line
		}
		r.stats.meter.Pick(t, &call.Operation, args, dispatch.ReplyAt{Element: dispatch.WholeReply})
	}
	r.stats.meter.Finish(t, r.w.metered.calls[:])
	r.stats.recordEncoded(r.W, call, args, t.EncodedBytes)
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
func (s *statistics) recordEncoded(w *resp.Writer, call *router.Call, args [][]byte, replyBytes int) {
	if err := w.TakeRefusal(); err != nil {
		s.recordRefusal(monitoring.ClientSpec(call), err)
	}
	s.server.recorder.LogSizes(s.status, args, replyBytes)
}
