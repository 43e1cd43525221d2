package httpapi

import (
	"bufio"
	"errors"
	"net/http"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/refusals"
	"github.com/katakv/katakv/internal/node/router"
	changes "github.com/katakv/katakv/internal/ops/feed"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// ChangesPath is the path of the feed of changes.
const ChangesPath = "/v1/changes"

const (
	// maxFeeds bounds the feeds of a node. Each polls all shards ten times a second.
	maxFeeds = 64
	// feedPause is how long a feed waits once it has sent all changes.
	feedPause = 100 * time.Millisecond
)

// feed streams the changes of all shards after a position to one HTTP client (CDC).
type feed struct {
	changes.Reader
	exchange     *exchange
	held         share
	positionSent time.Duration // when the last position was sent
	// atomic allows positions only at cuts: consistent points of all shards, which divide no transaction. beforeCut is
	// set until the feed has reached the latest cut.
	atomic, beforeCut bool
	// unconfirmed is set if changes were sent after the last position.
	unconfirmed bool
}

// serveChanges answers GET /v1/changes: it streams changes (CDC) as lines of JSON, until the client disconnects or the
// node ends the feed. With follow=false it ends once it has caught up. The first read precedes the status, so
// that its error can be an HTTP error; a later error becomes the last line.
func (x *exchange) serveChanges() *Problem {
	if !x.user.HasFullKeyAccess() && !x.user.MayRun("scan") {
		return problemOf(katakv.Errorf(katakv.CodeNoPermission,
			"User %s has no permissions to run the 'scan' command", x.user.Name()))
	}
	f, problem := x.newFeed()
	if problem != nil {
		return problem
	}
	select {
	case x.api.feeds <- struct{}{}:
		defer func() { <-x.api.feeds }()
	default:
		return problemOf(katakv.Exhaustedf(
			"this node has reached its limit of %d change feeds: connect to another node", maxFeeds))
	}
	defer f.held.release() // releases the last page's share of the memory budget
	more, problem := f.read()
	if problem != nil {
		return problem
	}
	x.w.Header().Set("Content-Type", "application/x-ndjson")
	x.w.Header().Set("Cache-Control", "no-store")
	x.w.Header().Set("X-Accel-Buffering", "no") // proxies must not hold lines back
	x.w.WriteHeader(http.StatusOK)
	out := bufio.NewWriterSize(connectionWriter{x}, lineBufferBytes)
	// Send the starting position at once, so that the client can resume even if no change follows.
	if !f.OneShot {
		f.writePosition(out)
	}
	for {
		var ended bool
		if ended, problem = f.write(out, more); problem != nil {
			break
		}
		if out.Flush() != nil || http.NewResponseController(x.w).Flush() != nil || ended || !more && !f.pause() {
			return nil // at the end, or the client has gone
		}
		if more, problem = f.read(); problem != nil {
			break
		}
	}
	NoteRefusal(x.w, problem.cause)
	_, _ = out.Write(append(encode(map[string]*Problem{"error": problem}), '\n'))
	_ = out.Flush()
	return nil
}

// pause waits before a change feed polls the shards again. It returns false if the client has disconnected. If the node
// is stopping it returns true early, so that the next read reports that to the client.
func (f *feed) pause() bool {
	timer := clock.NewTimer(feedPause)
	defer timer.Stop()
	select {
	case <-f.exchange.r.Context().Done():
		return false
	case <-f.exchange.api.stopped:
	case <-timer.C:
	}
	return true
}

// read loads the next page of changes from each shard into f.Pages, and charges large pages to the memory budget. An
// atomic feed that has reached its cut (a consistent point of all shards) first takes a new one. more is set if further
// changes are already available.
func (f *feed) read() (more bool, problem *Problem) {
	x := f.exchange
	problem = f.refusal(x.api.config.Backend.Topology().Map)
	if problem == nil && f.atomic && !f.beforeCut {
		_, problem = f.nextCut()
	}
	if problem != nil {
		return false, problem
	}
	more, err := f.Read(f, x.api.config.Backend.Topology().Map, clock.Monotonic())
	if err != nil {
		return false, problemOfFeed(err)
	}
	// The read may have waited for a leader, and include writes that followed a change of the user.
	if problem = f.refusal(x.api.config.Backend.Topology().Map); problem != nil {
		return false, problem
	}
	size := 0
	for i := range f.Pages {
		size += len(f.Pages[i].Changes)
	}
	if !f.held.holdReply(x.r.Context(), size) {
		return false, problemOf(errNoMemory)
	}
	return more, nil
}

// problemOfFeed converts an error of the change feed's reader into a response. Any error that is not a [katakv.Error]
// means that the position is unusable (410 Gone): it was rolled back, or its changes were trimmed.
func problemOfFeed(err error) *Problem {
	if refused, ok := errors.AsType[*katakv.Error](err); ok {
		return problemOf(refused)
	}
	if errors.Is(err, changes.ErrAbandoned) {
		return errAbandoned
	}
	return errChangesGone
}

// The reasons of the error "gone".
const (
	// GoneTrimmed means that the changes after the position are no longer kept. What the reader has seen is still true.
	GoneTrimmed = "trimmed"
	// GoneAbandoned means that the cluster was rolled back: the reader has seen changes that were undone.
	GoneAbandoned = "abandoned"
	// GoneCluster means that the position belongs to another cluster.
	GoneCluster = "cluster"
)

func gone(reason, message string) *Problem {
	p := NewProblem(http.StatusGone, codeGone, message)
	if p.Reason = reason; reason == GoneTrimmed {
		p.cause = refusals.ErrTrimmed
	}
	return p
}

var (
	errChangesGone = gone(GoneTrimmed, "the changes after this position are no longer retained: "+
		"begin again without a position, and then read the keys; raise the retention with 'katakv set history-bytes'"+
		", or free disk space")
	errAbandoned = gone(GoneAbandoned, "this position is on an abandoned timeline: the cluster was rolled back, and "+
		"changes that you have received were undone. Keep your copy if you need them; then begin again without a "+
		"position, and read the keys")
	errOtherCluster = gone(GoneCluster, "this position belongs to another cluster, or is from before 'katakv "+
		"recover'. Check the address; then begin again without a position, and read the keys")
	errNoFeed = NewProblem(http.StatusConflict, codeNoFeed,
		"the change feed is disabled: enable it with 'katakv set feed=true'")
)

// refusal returns why a change feed must end, or nil: the node is stopping, the feed setting is off, or the client's
// ACL user has changed. A feed can run indefinitely, so it must not outlive the permissions that it began with.
func (f *feed) refusal(m *placement.Map) *Problem {
	select {
	case <-f.exchange.api.stopped:
		return problemOf(errStopping)
	default:
	}
	changed := katakv.Epoch(0)
	if record := m.User(f.exchange.user.Name()); record != nil {
		changed = record.Changed
	}
	switch {
	case !m.Settings.Feed:
		return errNoFeed
	case changed != f.exchange.user.Changed():
		return problemOf(katakv.Errorf(katakv.CodeAuth, "the user was changed: sign in again"))
	}
	return nil
}

// Ask executes the feed reader's operations on their shards, and returns each reply with the log index that it
// reflects. It implements [changes.Cluster].
func (f *feed) Ask(operations []command.Operation, level katakv.Consistency) []changes.Answer {
	calls := make([]router.Call, len(operations))
	for i := range operations {
		calls[i].Operation = operations[i]
	}
	f.exchange.run(calls, dispatch.Options{Read: level})
	answers := make([]changes.Answer, len(calls))
	for i := range calls {
		answers[i] = changes.Answer{Reply: calls[i].Reply, Index: calls[i].Served.Index}
	}
	return answers
}

// beginTries bounds the attempts to find a feed's starting position. Shards may still be starting their change logs if
// the feed was only just enabled.
const beginTries = 30

// retryBegin sets a new feed's starting position. It retries TRYAGAIN errors for some seconds, because shards may still
// be starting their change logs if the feed was only just enabled.
func (f *feed) retryBegin() (problem *Problem) {
	for range beginTries {
		problem = f.begin()
		if problem == nil || problem.Code != katakv.CodeTryAgain.String() || !f.pause() {
			break
		}
	}
	return problem
}

// begin sets a new feed's position to the current end of all change logs, so that the client gets only later changes.
// An atomic feed then moves to a new cut, a consistent point of all shards, so that it does not begin inside a
// cross-shard transaction.
func (f *feed) begin() *Problem {
	m := f.exchange.api.config.Backend.Topology().Map
	if problem := f.refusal(m); problem != nil {
		return problem
	}
	if err := f.Begin(f, m); err != nil {
		return problemOf(err)
	}
	if !f.atomic {
		return nil
	}
	cut, problem := f.nextCut()
	if problem != nil {
		return problem
	}
	if err := f.BeginAt(f, cut); err != nil {
		return problemOf(err)
	}
	return nil
}
