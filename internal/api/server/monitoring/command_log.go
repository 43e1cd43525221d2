package monitoring

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Limits for the arguments in an entry of the slow log, as in Redis.
const (
	maxSlowArgs     = 32
	maxSlowArgBytes = 128
)

// The command logs of a port. SLOWLOG and COMMANDLOG share the first.
const (
	SlowLog = iota
	LargeRequestLog
	LargeReplyLog
	logKinds
)

var logNames = [logKinds]string{"slow", "large-request", "large-reply"}

// loggedRequest is an entry of a command log.
type loggedRequest struct {
	id      int64
	at      time.Time
	amount  int64 // microseconds or bytes
	args    []string
	address string
	name    string // of the connection
}

// CommandLog holds the newest requests that have reached a threshold, the oldest first.
type CommandLog struct {
	Threshold  atomic.Int64 // in microseconds or bytes; -1: the log is off
	MaxEntries atomic.Int64

	mu       sync.Mutex
	requests []loggedRequest
	nextID   int64
}

// Client is a connection as the logs show it.
type Client interface {
	// Identify returns the remote address and the name from CLIENT SETNAME.
	Identify() (address, name string)
	// Describe returns the line of CLIENT LIST.
	Describe(now time.Time) string
}

// LogSizes logs a command if it or its reply is large.
func (m *Recorder) LogSizes(c Client, args [][]byte, replyBytes int) {
	m.Log(LargeRequestLog, c, int64(activity.RequestBytes(args)), args, 0)
	m.Log(LargeReplyLog, c, int64(replyBytes), args, 0)
}

// Log adds a command to the slow log or to one of the logs of large requests and replies, if amount reaches that log's
// threshold. amount is in microseconds for the slow log, and otherwise in bytes. others is the number of further
// commands in the same batch. Log returns the arguments as logged, truncated and without passwords, or nil if it has
// logged nothing.
func (m *Recorder) Log(kind int, c Client, amount int64, args [][]byte, others int) []string {
	log := &m.Logs[kind]
	if threshold := log.Threshold.Load(); amount < threshold || threshold < 0 || log.MaxEntries.Load() == 0 {
		return nil
	}
	r := loggedRequest{at: m.now(), amount: amount, args: truncateArgs(RedactArgs(args), others)}
	r.address, r.name = c.Identify()
	log.mu.Lock()
	r.id = log.nextID
	log.nextID++
	log.requests = append(log.requests, r)
	log.mu.Unlock()
	log.Trim(log.MaxEntries.Load())
	return r.args
}

// Trim removes the oldest requests, and keeps at most the given number.
func (log *CommandLog) Trim(most int64) {
	log.mu.Lock()
	defer log.mu.Unlock()
	if n := len(log.requests) - int(most); n > 0 {
		clear(log.requests[:n])
		log.requests = log.requests[n:]
	}
}

// truncateArgs copies a command's arguments for a command log, limited in number and length as in Redis's slow log, so
// that an entry stays small. Notes say how much was omitted. A last note gives others, the number of further commands
// in the same pipeline.
func truncateArgs(args [][]byte, others int) []string {
	shown, left := args, 0
	if len(args) > maxSlowArgs {
		// The note about the omitted arguments takes the last place.
		shown, left = args[:maxSlowArgs-1], len(args)-maxSlowArgs+1
	}
	words := make([]string, 0, len(shown)+2)
	for _, arg := range shown {
		if kept := cutText(arg, maxSlowArgBytes); len(kept) < len(arg) {
			words = append(words, fmt.Sprintf("%s... (%d more bytes)", kept, len(arg)-len(kept)))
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
func onSlowLog(handle func(*CommandLog, *control.Request)) func(*Recorder, *control.Request) {
	return func(m *Recorder, r *control.Request) { handle(&m.Logs[SlowLog], r) }
}

// onNamedLog returns the handler of a subcommand of COMMANDLOG, whose last argument names the log. The handler removes
// that argument before it calls handle, so the same function also serves SLOWLOG, which has no such argument.
func onNamedLog(handle func(*CommandLog, *control.Request)) func(*Recorder, *control.Request) {
	return func(m *Recorder, r *control.Request) {
		last := len(r.Args) - 1
		for kind, name := range logNames {
			if control.EqualFold(r.Args[last], name) {
				unnamed := *r
				unnamed.Args = r.Args[:last]
				handle(&m.Logs[kind], &unnamed)
				return
			}
		}
		r.Fail("type should be one of the following: slow, large-request, large-reply")
	}
}

// get answers SLOWLOG GET [count] and COMMANDLOG GET with the newest entries, the newest first. As in Redis, count
// defaults to 10, and -1 means all.
func (log *CommandLog) get(r *control.Request) {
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
	log.mu.Lock()
	defer log.mu.Unlock()
	if count < 0 || count > int64(len(log.requests)) {
		count = int64(len(log.requests))
	}
	r.W.ArrayHeader(int(count))
	for i := range int(count) {
		log.requests[len(log.requests)-1-i].write(r)
	}
}

// write writes the entry in the format of SLOWLOG GET: id, Unix time, duration or size, arguments, client address and
// client name.
func (s *loggedRequest) write(r *control.Request) {
	r.W.ArrayHeader(6)
	r.W.Int(s.id)
	r.W.Int(s.at.Unix())
	r.W.Int(s.amount)
	r.W.StringArray(s.args...)
	r.W.BulkString(s.address)
	r.W.BulkString(s.name)
}

func (log *CommandLog) length(r *control.Request) {
	log.mu.Lock()
	defer log.mu.Unlock()
	r.W.Int(int64(len(log.requests)))
}

func (log *CommandLog) reset(r *control.Request) {
	log.Trim(0)
	r.OK()
}
