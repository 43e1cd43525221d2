package streamsink

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/refusals"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/feed"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/kv"
)

const (
	// feedPause is how long a stream waits for new changes once it has caught up.
	feedPause = 100 * time.Millisecond
	// feedRetry is the pause after a failure.
	feedRetry = time.Second
	// feedWarnAfter is for how long a stream may fail before this node warns: longer than a shard is without a leader.
	feedWarnAfter = 10 * time.Second
)

// Host is the local node.
type Host interface {
	Topology() *router.Topology
	AskWith(ctx context.Context, level katakv.Consistency, ops []command.Operation) []router.Call
}

// feedSettings are the settings on which the cluster's streams of changes depend.
type feedSettings struct {
	streams  string
	database placement.PlainDatabase0
	keeps    bool
}

func settingsOf(m *placement.Map) feedSettings {
	return feedSettings{m.Settings.FeedStreams, m.Settings.PlainDatabase0, m.KeptHistoryBytes() > 0}
}

// Run appends change events (CDC) to the Redis streams that the cluster's settings name, with one goroutine for each
// stream, until ctx ends. It restarts all of them when the relevant settings change.
func Run(ctx context.Context, host Host, gate *doze.Gate, log *slog.Logger, refused *refusals.Recorder) {
	for ctx.Err() == nil {
		ctx, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		settings := settingsOf(host.Topology().Map)
		streams := kv.FeedStreams(host.Topology().Map)
		for i := range streams {
			running.Go(func() { fill(ctx, host, log, refused, &streams[i], streams) })
		}
		for settingsOf(host.Topology().Map) == settings {
			if !gate.Sleep(ctx.Done(), feedRetry) {
				break
			}
		}
		cancel()
		running.Wait()
	}
}

// fill appends change events (CDC) to one Redis stream whenever this node leads the stream's shard, until ctx ends.
// During a leader change two nodes may do so. That is safe, because an append takes effect only at the position that
// the stream itself stores. Errors are retried, and logged once if they persist.
func fill(
	ctx context.Context, host Host, log *slog.Logger, refused *refusals.Recorder,
	definition *cdc.FeedStream, all []cdc.FeedStream,
) {
	log = log.With("stream", string(definition.Key))
	newStream := func() *feed.Stream {
		s := feed.NewStream(definition, all)
		s.OnTrimmed = func() { refused.Record("feed-streams", "", refusals.ErrTrimmed) }
		return s
	}
	s := newStream()
	var failing time.Duration // since when
	warned := false
	for ctx.Err() == nil {
		t, pause := host.Topology(), feedPause
		if _, leader := t.ShardAt(slot.In(definition.Database, definition.Key)); leader != t.Self {
			// Another node is advancing the stream, so the position known here becomes stale.
			s, failing, warned = newStream(), 0, false
		} else if more, err := s.Step(asking{host, ctx}, t.Map, clock.Monotonic()); err != nil {
			pause = feedRetry
			if failing == 0 {
				failing = clock.Monotonic()
			}
			lasting := errors.Is(err, &katakv.Error{Code: katakv.CodeKeyExists}) ||
				clock.Monotonic()-failing >= feedWarnAfter
			if lasting && !warned && ctx.Err() == nil {
				warned = true
				log.Warn("cannot append change events to a feed stream; retrying", "error", err)
			}
		} else {
			if warned {
				log.Info("the feed stream receives change events again")
			}
			if failing, warned = 0, false; more {
				continue
			}
		}
		clock.SleepUnless(ctx.Done(), pause)
	}
}

// asking implements [feed.Cluster]: it executes a feed's operations through the local node.
type asking struct {
	host Host
	ctx  context.Context
}

// Ask implements [feed.Cluster].
func (a asking) Ask(operations []command.Operation, level katakv.Consistency) []feed.Answer {
	calls := a.host.AskWith(a.ctx, level, operations)
	answers := make([]feed.Answer, len(calls))
	for i := range calls {
		answers[i] = feed.Answer{Reply: calls[i].Reply, Index: calls[i].Served.Index}
	}
	return answers
}

// Check validates a new value of the setting feed-streams before it is committed. It refuses invalid definitions,
// and stream keys that hold other data.
func Check(ctx context.Context, host Host, text string) error {
	m := host.Topology().Map
	streams, err := cdc.ParseFeedStreams(text, kv.FeedDatabase(m))
	if err != nil {
		return katakv.Errorf(katakv.CodeInvalid, "%v", err)
	}
	for i := range streams {
		// An append without a position writes nothing, but fails if the key holds other data.
		where := cdc.FeedAppend{Database: streams[i].Database, Key: streams[i].Key}
		calls := host.AskWith(ctx, katakv.Consistency{}, []command.Operation{where.Operation()})
		if err := calls[0].Reply.Err; err != nil {
			return err
		}
	}
	return nil
}
