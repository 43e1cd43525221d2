package server

import (
	"bytes"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Limits for the arguments in an entry of the slow log, as in Redis.
const (
	maxSlowArgs     = 32
	maxSlowArgBytes = 128
	// maxSlowEntries bounds slowlog-max-len: with the largest arguments this many take 50 MiB.
	maxSlowEntries = 10_000
)

// The command logs of a port. SLOWLOG and COMMANDLOG share the first.
const (
	slowLog = iota
	largeRequestLog
	largeReplyLog
	logKinds
)

var logNames = [logKinds]string{"slow", "large-request", "large-reply"}

// logLimits are the parameters of a command log.
type logLimits struct {
	threshold atomic.Int64 // in microseconds or bytes; -1: the log is off
	entries   atomic.Int64
}

// loggedRequest is an entry of a command log.
type loggedRequest struct {
	id      int64
	at      time.Time
	amount  int64 // microseconds or bytes
	args    []string
	address string
	name    string // of the connection
}

// commandLog holds the newest requests that have reached a threshold, the oldest first.
type commandLog struct {
	sync.Mutex
	requests []loggedRequest
	nextID   int64
}

// noteSlow adds a command to the slow log if its batch took too long. others is the number of further commands in the
// batch.
func (c *conn) noteSlow(op *command.Operation, args [][]byte, others int, took time.Duration) {
	c.server.spikes.add(c.server, took)
	if logged := c.logCommand(slowLog, took.Microseconds(), args, others); logged != nil {
		c.server.config.Activity.RecordSlow(c.lapStart, c.asClient(), op, logged, took)
	}
}

// noteSizes logs a command if it or its reply is large.
func (c *conn) noteSizes(args [][]byte, replyBytes int) {
	c.logCommand(largeRequestLog, int64(activity.RequestBytes(args)), args, 0)
	c.logCommand(largeReplyLog, int64(replyBytes), args, 0)
}

// writeCall writes the reply to the i-th call of the batch.
func (c *conn) writeCall(w *workspace, topology *router.Topology, i int) {
	before := w.writer.Len()
	if call := &w.calls[i]; call.Multi != router.NoMulti {
		c.writeMulti(w, &call.Reply, topology)
	} else {
		writeAnswer(w.writer, topology, call, w.callOptions[i])
	}
	c.noteSizes(clientArgs(&w.calls[i]), w.writer.Len()-before)
}

// logCommand adds a command to a log if the amount reaches the log's threshold, and then returns the logged arguments.
func (c *conn) logCommand(kind int, amount int64, args [][]byte, others int) []string {
	limits, log := &c.server.tuning.logs[kind], &c.server.logs[kind]
	if threshold := limits.threshold.Load(); amount < threshold || threshold < 0 || limits.entries.Load() == 0 {
		return nil
	}
	r := loggedRequest{
		at: c.server.config.Now(), amount: amount, args: truncateArgs(redactArgs(args), others),
		address: c.net.RemoteAddr().String(),
	}
	c.withInfo(func(s *connInfo) { r.name = s.name })
	log.Lock()
	r.id = log.nextID
	log.nextID++
	log.requests = append(log.requests, r)
	log.Unlock()
	log.trim(limits.entries.Load())
	return r.args
}

// trim removes the oldest requests.
func (l *commandLog) trim(most int64) {
	l.Lock()
	defer l.Unlock()
	if n := len(l.requests) - int(most); n > 0 {
		clear(l.requests[:n])
		l.requests = l.requests[n:]
	}
}

// truncateArgs copies arguments, shortened to the limits of the slow log.
func truncateArgs(args [][]byte, others int) []string {
	shown, left := args, 0
	if len(args) > maxSlowArgs {
		shown, left = args[:maxSlowArgs-1], len(args)-maxSlowArgs+1
	}
	words := make([]string, 0, len(shown)+2)
	for _, arg := range shown {
		if more := len(arg) - maxSlowArgBytes; more > 0 {
			words = append(words, fmt.Sprintf("%s... (%d more bytes)", bytes.Clone(arg[:maxSlowArgBytes]), more))
		} else {
			words = append(words, string(arg))
		}
	}
	if left > 0 {
		words = append(words, fmt.Sprintf("... (%d more arguments)", left))
	}
	if others > 0 {
		words = append(words, fmt.Sprintf("... (%d more commands of a pipeline)", others))
	}
	return words
}

// onSlowLog returns the handler of a subcommand of SLOWLOG.
func onSlowLog(handle func(*request, *commandLog)) func(*request) {
	return func(r *request) { handle(r, &r.server.logs[slowLog]) }
}

// onNamedLog returns the handler of a subcommand of COMMANDLOG, whose last argument names the log.
func onNamedLog(handle func(*request, *commandLog)) func(*request) {
	return func(r *request) {
		last := len(r.Args) - 1
		for kind, name := range logNames {
			if control.EqualFold(r.Args[last], name) {
				unnamed := *r
				unnamed.Args = r.Args[:last]
				handle(&unnamed, &r.server.logs[kind])
				return
			}
		}
		r.Fail("type should be one of the following: slow, large-request, large-reply")
	}
}

// logGet is the subcommand GET [count].
func (r *request) logGet(log *commandLog) {
	count := int64(10)
	if len(r.Args) > 3 {
		r.Fail("wrong number of arguments for 'slowlog|get' command")
		return
	}
	if len(r.Args) == 3 {
		n, ok := syntax.ParseInt(r.Args[2])
		if !ok || n < -1 {
			r.Fail("count should be greater than or equal to -1")
			return
		}
		count = n
	}
	log.Lock()
	defer log.Unlock()
	if count < 0 || count > int64(len(log.requests)) {
		count = int64(len(log.requests))
	}
	r.W.ArrayHeader(int(count))
	for i := range int(count) {
		log.requests[len(log.requests)-1-i].write(r)
	}
}

// write writes the entry in SLOWLOG GET's reply.
func (s *loggedRequest) write(r *request) {
	r.W.ArrayHeader(6)
	r.W.Int(s.id)
	r.W.Int(s.at.Unix())
	r.W.Int(s.amount)
	r.W.StringArray(s.args...)
	r.W.BulkString(s.address)
	r.W.BulkString(s.name)
}

func (r *request) logLen(log *commandLog) {
	log.Lock()
	defer log.Unlock()
	r.W.Int(int64(len(log.requests)))
}

func (r *request) logReset(log *commandLog) {
	log.trim(0)
	r.OK()
}
