package monitoring

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/api/server/commandinfo"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/store/command"
)

const (
	// spikeEvent is Redis's name for the only kind of event that is recorded.
	spikeEvent = "command"
	// maxSpikes is how many spikes are kept, as in Redis.
	maxSpikes = 160
)

// spike is the longest duration within one second, if that reached latency-monitor-threshold.
type spike struct {
	second int64 // since 1970
	took   time.Duration
}

// spikes holds the events of LATENCY LATEST and LATENCY HISTORY.
type spikes struct {
	sync.Mutex
	list    []spike // the oldest first
	longest time.Duration
}

// recordSpike records a command's duration for LATENCY LATEST and LATENCY HISTORY, if it reaches
// latency-monitor-threshold. A threshold of zero disables recording. As in Redis, only the longest spike of each second
// is kept, and only the latest maxSpikes.
func (m *Recorder) recordSpike(took time.Duration) {
	threshold := time.Duration(m.SpikeMillis.Load()) * time.Millisecond
	if threshold == 0 || took < threshold {
		return
	}
	l, second := &m.spikes, m.now().Unix()
	l.Lock()
	defer l.Unlock()
	l.longest = max(l.longest, took)
	if n := len(l.list); n > 0 && l.list[n-1].second == second {
		l.list[n-1].took = max(l.list[n-1].took, took)
		return
	}
	if l.list = append(l.list, spike{second, took}); len(l.list) > maxSpikes {
		l.list = l.list[1:]
	}
}

// latencyLatest is LATENCY LATEST: event, time of the latest spike, its duration and the longest one, in milliseconds.
func (m *Recorder) latencyLatest(r *control.Request) {
	l := &m.spikes
	l.Lock()
	defer l.Unlock()
	if len(l.list) == 0 {
		r.W.ArrayHeader(0)
		return
	}
	last := l.list[len(l.list)-1]
	r.W.ArrayHeader(1)
	r.W.ArrayHeader(4)
	r.W.BulkString(spikeEvent)
	r.W.Int(last.second)
	r.W.Int(last.took.Milliseconds())
	r.W.Int(l.longest.Milliseconds())
}

// latencyHistory answers LATENCY HISTORY event with the Unix time and the milliseconds of each recorded latency spike,
// the oldest first. Only the event "command" is recorded, so the reply is empty for Redis's other events.
func (m *Recorder) latencyHistory(r *control.Request) {
	l := &m.spikes
	l.Lock()
	defer l.Unlock()
	if !strings.EqualFold(string(r.Args[2]), spikeEvent) {
		r.W.ArrayHeader(0)
		return
	}
	r.W.ArrayHeader(len(l.list))
	for _, s := range l.list {
		r.W.ArrayHeader(2)
		r.W.Int(s.second)
		r.W.Int(s.took.Milliseconds())
	}
}

// latencyReset answers LATENCY RESET [event ...] by deleting the recorded latency spikes. The reply is the number of
// event kinds that were deleted. That is at most 1, because only the event "command" is recorded.
func (m *Recorder) latencyReset(r *control.Request) {
	wanted := len(r.Args) == 2
	for _, event := range r.Args[2:] {
		wanted = wanted || strings.EqualFold(string(event), spikeEvent)
	}
	l := &m.spikes
	l.Lock()
	defer l.Unlock()
	if !wanted || len(l.list) == 0 {
		r.W.Int(0)
		return
	}
	l.list, l.longest = nil, 0
	r.W.Int(1)
}

// latencyDoctor answers LATENCY DOCTOR with a summary of the recorded latency spikes and advice for an operator.
func (m *Recorder) latencyDoctor(r *control.Request) {
	l := &m.spikes
	l.Lock()
	defer l.Unlock()
	threshold := m.SpikeMillis.Load()
	text := ""
	switch {
	case threshold == 0:
		text = "Latency monitoring is disabled: enable it with CONFIG SET latency-monitor-threshold MILLISECONDS."
	case len(l.list) == 0:
		text = fmt.Sprintf("No request took %d ms or longer.", threshold)
	default:
		last := l.list[len(l.list)-1]
		text = fmt.Sprintf("Latency spikes recorded: %d. These requests took %d ms or longer, the longest %d ms. "+
			"The latest was at %s. Writes wait for the disks of a majority, and for elections. "+
			"Use SLOWLOG GET to find the requests, and KATA JOURNEY to trace one.",
			len(l.list), threshold, l.longest.Milliseconds(), time.Unix(last.second, 0).UTC().Format(time.RFC3339))
	}
	r.W.Verbatim("txt", text)
}

// latencyHistogram answers LATENCY HISTOGRAM [command ...] with a cumulative latency histogram for each named command
// and its subcommands, or for all commands. Commands that do not exist or were never called are omitted.
func (m *Recorder) latencyHistogram(r *control.Request) {
	var specs []*command.Spec
	for _, s := range command.All() {
		specs = append(append(specs, s), s.Subcommands...)
	}
	if len(r.Args) > 2 {
		specs = nil
		for _, name := range r.Args[2:] {
			if s, ok := commandinfo.Lookup(name); ok {
				specs = append(append(specs, s), s.Subcommands...)
			}
		}
	}
	stats := m.stats.Load()
	specs = slices.DeleteFunc(specs, func(s *command.Spec) bool {
		return stats.commands[s.ID()].latencies.Load() == nil
	})
	r.W.MapHeader(len(specs))
	for _, s := range specs {
		l := stats.commands[s.ID()].latencies.Load()
		rows := l.histogramRows()
		r.W.BulkString(s.FullName())
		r.W.MapHeader(2)
		r.W.IntField("calls", int64(l.total()))
		r.W.BulkString("histogram_usec")
		r.W.MapHeader(len(rows))
		for _, d := range rows {
			r.W.Int(int64(d.limit))
			r.W.Int(int64(d.count))
		}
	}
}
