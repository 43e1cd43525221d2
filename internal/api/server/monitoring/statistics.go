package monitoring

import (
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/commandinfo"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// statistics holds the counters of a port for INFO. CONFIG RESETSTAT replaces it by a new one.
type statistics struct {
	accepted, refused atomic.Int64 // connections
	overOutputLimit   atomic.Int64 // connections
	rate              commandRate
	received, sent    atomic.Int64 // bytes
	reads, writes     atomic.Int64 // calls that moved those bytes
	hits, misses      atomic.Int64
	unexpectedErrors  atomic.Int64 // see [Metrics.Errors]
	// Commands, keys and channels that users were refused, and wrong passwords.
	deniedAuth, deniedCommand, deniedKey, deniedChannel atomic.Int64

	// commands has an entry for each command that exists, by [command.Spec.ID].
	commands []commandStatistics

	errors errorCounts
}

// commandStatistics holds the counters of one command.
type commandStatistics struct {
	// calls counts executed commands, failed those of them that returned an error, and rejected the ones that were not
	// executed.
	calls, rejected, failed atomic.Int64
	// time is the total duration of the calls. Calls of one batch share its duration.
	time atomic.Int64
	// latencies counts how long clients waited; nil: no client has yet.
	latencies atomic.Pointer[latencies]
}

// newStatistics returns zeroed counters. It creates the entries of all commands and subcommands in advance, so that
// connections can use them without a lock.
func newStatistics() *statistics {
	s := &statistics{commands: make([]commandStatistics, command.Count())}
	s.errors.byPrefix = make(map[string]*int64)
	return s
}

// countExecuted counts calls of one command that ran in the same batch, of which failed returned an error. shared is
// their share of the batch's duration, and is added to the command's total time. took is the whole duration, for which
// the client has waited. It goes into the latency histogram if tracked is set (latency-tracking).
func (c *commandStatistics) countExecuted(calls, failed int, shared, took time.Duration, tracked bool) {
	c.calls.Add(int64(calls))
	c.time.Add(int64(shared))
	if failed > 0 {
		c.failed.Add(int64(failed))
	}
	if !tracked {
		return
	}
	// The histogram is allocated on first use, since most commands are never called. If two connections race, both use
	// the one that was stored first.
	l := c.latencies.Load()
	if l == nil {
		c.latencies.CompareAndSwap(nil, new(latencies))
		l = c.latencies.Load()
	}
	l.add(calls, took)
}

// countError counts an error reply by its first word, for the section Errorstats of INFO. MOVED and NOSCRIPT do not
// count as unexpected errors, since client libraries handle them as part of normal operation.
func (s *statistics) countError(word string) {
	if word != "MOVED" && word != "NOSCRIPT" {
		s.unexpectedErrors.Add(1)
	}
	s.errors.add(word)
}

// CountRejected counts a command that was rejected before it was executed, for INFO: the error, and a rejected call of
// the command or subcommand if that is known.
func (m *Recorder) CountRejected(args [][]byte, err *katakv.Error) {
	s := m.stats.Load()
	s.countError(err.Prefix())
	spec, ok := command.Lookup(args[0])
	if ok && len(args) > 1 {
		if sub, found := spec.Subcommand(args[1]); found {
			spec = sub
		}
	}
	if ok {
		s.commands[spec.ID()].rejected.Add(1)
	}
}

// Count updates the statistics of INFO for a batch of answered calls: calls, errors and latency for each command, and
// keyspace hits and misses. Calls are not timed singly, so the batch's duration took is divided evenly among them. A
// call that was redirected with MOVED counts as rejected, not as executed. queued are commands whose time belongs to
// the call of their EXEC.
func (m *Recorder) Count(calls []router.Call, queued []*command.Spec, now time.Time, took time.Duration) {
	stats, tracked := m.stats.Load(), m.TrackLatency.Load()
	stats.rate.add(now, len(calls)+len(queued))
	for _, spec := range queued {
		stats.commands[spec.ID()].calls.Add(1)
	}
	hits, misses := 0, 0
	for i := 0; i < len(calls); {
		// A run of calls of one command updates the shared counters once.
		first, spec, failed, rejected := i, calls[i].Operation.Spec, 0, 0
		for ; i < len(calls) && calls[i].Operation.Spec == spec; i++ {
			switch reply := &calls[i].Reply; {
			case reply.Kind == command.ReplyError && reply.Err.Code == katakv.CodeNoRoom: // no error: it is retried
			case reply.Kind == command.ReplyError && reply.Err.Code == katakv.CodeMoved:
				stats.countError(reply.Err.Prefix())
				rejected++
			case reply.Kind == command.ReplyError:
				stats.countError(reply.Err.Prefix())
				failed++
			case showsHits(spec):
				h, m := countHits(reply)
				hits, misses = hits+h, misses+m
			}
		}
		row, n := &stats.commands[ClientSpec(&calls[first]).ID()], i-first
		if rejected > 0 {
			row.rejected.Add(int64(rejected))
		}
		if n > rejected {
			row.countExecuted(n-rejected, failed,
				took*time.Duration(n-rejected)/time.Duration(len(calls)), took, tracked)
		}
	}
	stats.addHits(hits, misses)
	m.recordSpike(took)
}

func (s *statistics) addHits(hits, misses int) {
	if hits > 0 {
		s.hits.Add(int64(hits))
	}
	if misses > 0 {
		s.misses.Add(int64(misses))
	}
}

// AddTime adds to the duration of a command that Count has counted.
func (m *Recorder) AddTime(spec *command.Spec, took time.Duration) {
	m.stats.Load().commands[spec.ID()].time.Add(int64(took))
	m.recordSpike(took)
}

// CountQueuedReply counts the error or the keyspace hits of a command inside EXEC, which Count has counted as queued.
func (m *Recorder) CountQueuedReply(spec *command.Spec, reply *command.Reply) {
	if reply.Kind == command.ReplyError {
		m.CountFailed(spec, reply.Err)
	} else if showsHits(spec) {
		m.stats.Load().addHits(countHits(reply))
	}
}

// CountFailed counts the error of a command that Count has counted without it.
func (m *Recorder) CountFailed(spec *command.Spec, err *katakv.Error) {
	stats := m.stats.Load()
	stats.countError(err.Prefix())
	stats.commands[spec.ID()].failed.Add(1)
}

var (
	execSpec, _        = command.Lookup([]byte("exec"))
	transactionSpec, _ = commandinfo.Lookup([]byte("kata|transaction"))
)

// ClientSpec returns the command under which a call appears in statistics and CLIENT LIST: the one that the client
// sent. That is the command of the call's operation, except for transactions, which run as an internal command and are
// reported as EXEC or KATA TRANSACTION.
func ClientSpec(call *router.Call) *command.Spec {
	if call.Multi != router.NoMulti {
		return execSpec
	}
	spec := call.Operation.Spec
	if spec.Group == "" { // internal to the cluster: clients send KATA TRANSACTION
		return transactionSpec
	}
	return spec
}

// Hits and misses are counted for these reads only: their replies say which keys exist.
var (
	getSpec, _  = command.Lookup([]byte("get"))
	mgetSpec, _ = command.Lookup([]byte("mget"))
)

func showsHits(spec *command.Spec) bool { return spec == getSpec || spec == mgetSpec }

// countHits returns how many keys a GET or MGET found, and how many it did not find.
func countHits(reply *command.Reply) (hits, misses int) {
	switch reply.Kind {
	case command.ReplyBulk, command.ReplySpooled:
		return 1, 0
	case command.ReplyNil:
		return 0, 1
	case command.ReplyArray:
		for i := range reply.Array {
			h, m := countHits(&reply.Array[i])
			hits, misses = hits+h, misses+m
		}
	}
	return hits, misses
}

const (
	// rateSeconds is the size of the ring of per-second counts: the last full second, the current one, and two spare
	// ones for goroutines that are late.
	rateSeconds = 4
	rateBits    = 32
)

// commandRate counts commands per second.
type commandRate struct {
	// seconds has the number of a second in the upper half, and its count in the lower half.
	seconds [rateSeconds]atomic.Uint64
}

// add counts commands in the current second, for instantaneous_ops_per_sec in INFO. It takes no lock. Each element of
// the ring packs a Unix second and its count into one word, so a single compare-and-swap can both claim an element of
// an earlier second and restart its count.
func (p *commandRate) add(now time.Time, commands int) {
	second := uint64(now.Unix())
	at := &p.seconds[second%rateSeconds]
	for {
		was := at.Load()
		next := was + uint64(commands)
		if was>>rateBits != second {
			next = second<<rateBits + uint64(commands)
		}
		if at.CompareAndSwap(was, next) {
			return
		}
	}
}

// lastSecond returns how many commands were counted in the last full second.
func (p *commandRate) lastSecond(now time.Time) int64 {
	second := uint64(now.Unix()) - 1
	if was := p.seconds[second%rateSeconds].Load(); was>>rateBits == second {
		return int64(was & (1<<rateBits - 1))
	}
	return 0
}

// eachCommand calls f for every command that clients have sent since the statistics began, in the order of the table.
func (s *statistics) eachCommand(f func(*command.Spec, *commandStatistics)) {
	for _, spec := range command.All() {
		for _, spec := range append([]*command.Spec{spec}, spec.Subcommands...) {
			if of := &s.commands[spec.ID()]; of.calls.Load()+of.rejected.Load() > 0 {
				f(spec, of)
			}
		}
	}
}
