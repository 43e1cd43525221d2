package keycopy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// feedPause is the time between two polls for new changes.
const feedPause = 100 * time.Millisecond

// feed is the [changeSource] for a KataKV source: it polls the cluster's CDC feed over HTTP, at any node. It polls
// instead of streaming because the end of a response proves that it has caught up.
type feed struct {
	run    *run
	master *master
	http   *http.Client
	// reading is a lock whose wait can be canceled. It guards node, the HTTP address in use; "": find another one.
	reading chan struct{}
	node    string

	mu struct {
		sync.Mutex
		position Position // its History is the cluster's name for the position
	}
}

// newFeed returns the change source that polls the CDC feed of a KataKV cluster over HTTP, after the position from. It
// makes later connections to the cluster use strong reads, because a stale read could miss a change that the feed has
// already reported.
func newFeed(r *run, m *master, from Position) *feed {
	f := &feed{
		run: r, master: m, reading: make(chan struct{}, 1),
		http: &http.Client{Transport: &http.Transport{TLSClientConfig: m.TLS, DialContext: dialWithTimeouts}},
	}
	f.mu.position, m.Nodes.Strong = from, true
	return f
}

func dialWithTimeouts(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: remote.NodeTimeout}).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return remote.IdleTimeoutConn{Conn: conn}, nil
}

func (f *feed) finished(Position) {}

// reach implements [changeSource]. Feed positions cannot be compared with the offset, a key's revision. But the offset
// is that of a value that was read before the call, so catching up completely covers it.
func (f *feed) reach(ctx context.Context, _ int64) (bool, error) {
	err := f.catchUp(ctx)
	return err == nil, err
}

func (f *feed) position() Position {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.position
}

func (f *feed) move(to string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.position = Position{History: to}
}

// follow implements [changeSource]: it polls the cluster's CDC feed and queues the changes, until ctx ends or
// retries are useless. It calls started after each successful poll.
func (f *feed) follow(ctx context.Context, started func()) error {
	defer f.http.CloseIdleConnections()
	for {
		if err := f.run.retry(ctx, func() error { return f.catchUp(ctx) }); err != nil {
			return err
		}
		started()
		if err := clock.Sleep(ctx, feedPause); err != nil {
			return err
		}
	}
}

// catchUp implements [changeSource]: it queues all changes that the cluster's CDC feed has after the current position.
// If there is no position yet, or the feed has trimmed it, it starts again at the present position.
func (f *feed) catchUp(ctx context.Context) error {
	return f.withNode(ctx, func() error {
		from := f.position().History
		if err := f.read(ctx, from); !errors.Is(err, errGone) {
			return err
		}
		return f.begin(ctx, from)
	})
}

// withNode calls use with exclusive access to f.node, the HTTP address of a node of the source cluster, which it finds
// first if necessary. The lock also keeps two readers from queuing the same changes. After an error it drops the
// address, so that a failed node does not stall the export.
func (f *feed) withNode(ctx context.Context, use func() error) error {
	select {
	case f.reading <- struct{}{}:
		defer func() { <-f.reading }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	err := f.findNode(ctx)
	if err == nil {
		err = use()
	}
	if err != nil {
		f.node = "" // the next call tries another node
	}
	return err
}

// begin starts reading the CDC feed at the cluster's present position. before is the previous position, or "" for a new
// export. If there was one, changes were missed, and all keys are copied again. The position is set last: a state that
// is saved meanwhile must not have the new position without the jobs for the new copy.
func (f *feed) begin(ctx context.Context, before string) error {
	now, err := f.presentPosition(ctx, f.node, before)
	if err != nil {
		return err
	}
	if before != "" {
		f.run.recopyAll("the cluster has trimmed changes that were not copied yet")
		if err := f.run.rereadReplayed(ctx, f.run.config.Source.Databases()...); err != nil {
			return err
		}
	}
	f.move(now)
	return nil
}

// feedLine is a line of the feed: a position, a change or an error.
type feedLine struct {
	Position  string
	Event     string
	Database  int
	Key       string
	KeyBase64 []byte
	Revision  string
	Type      string
	Expires   time.Time
	Changed   []feedElement // nil: the whole value may have changed
	Commands  [][][]byte    // instead of Changed, for a list or stream
	Dump      []byte        // the new value, if the feed has it
	// Transaction is the same for changes that took effect together. They follow each other.
	Transaction string
	Error       *feedProblem
}

type feedProblem struct{ Code, Reason, Message string }

// errGone says that the cluster cannot continue from a position.
var errGone = errors.New("the changes after the position are no longer retained")

// read fetches the source cluster's CDC events after a position, and queues them for the workers. The writes of one
// transaction are collected and queued together. A change of a replayed key (a large collection) is queued as commands
// instead. The feed's position advances only at a position line, once all events before it are queued.
func (f *feed) read(ctx context.Context, from string) error {
	if from == "" {
		return errGone
	}
	var flushed []int
	var together transaction
	return f.fetch(ctx, f.node, from, func(l *feedLine) error {
		if l.Position != "" || l.Transaction != together.name {
			if err := together.queue(ctx, f.run.queue); err != nil {
				return err
			}
			together.name = l.Transaction
		}
		switch {
		case l.Position != "":
			if len(flushed) > 0 {
				// Values from before must not be written after the pass that deletes what the source lacks.
				if err := f.run.finishQueued(ctx); err != nil {
					return err
				}
				if err := f.run.recopyDatabases(ctx, flushed); err != nil {
					return err
				}
				flushed = nil
			}
			f.move(l.Position)
		case !f.run.config.Source.Includes(l.Database):
		case l.Event == "flushed": // each shard reports the same flush
			if !slices.Contains(flushed, l.Database) {
				flushed = append(flushed, l.Database)
			}
		default:
			key := Key{l.Database, l.Key + string(l.KeyBase64)}
			if !f.run.config.Target.ExactExpiry() {
				l.forRedis5()
			}
			if c := l.change(key.Name); c != nil && f.run.queue.lane(key).isReplayed(key) {
				return f.run.queue.addChange(ctx, key, c)
			}
			together.add(l.Database, l.written(key.Name))
		}
		return nil
	})
}

// fetch requests /v1/changes from a node, and calls take for each line after the position from. If from is "", the
// response has only the present position. A complete response ends with a position line, so any other end is reported
// as truncation.
func (f *feed) fetch(ctx context.Context, node, from string, take func(*feedLine) error) error {
	query := url.Values{"follow": {"false"}, "elements": {"true"}, "dumps": {"true"}}
	if from != "" {
		query.Set("after", from)
	}
	if d := f.master.Database; d != remote.AllDatabases {
		query.Set("database", fmt.Sprint(d))
	}
	answer, err := f.send(ctx, node, http.MethodGet, "/v1/changes", query, http.NoBody)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }()
	lines, ended := json.NewDecoder(answer.Body), false
	for {
		var l feedLine
		switch err := lines.Decode(&l); {
		case errors.Is(err, io.EOF) && ended:
			return nil
		case err != nil:
			return fmt.Errorf("read the cluster's change feed: %w", cutOff(err))
		case l.Error != nil:
			return l.Error.asError(answer)
		}
		if err := take(&l); err != nil {
			return err
		}
		ended = l.Position != ""
	}
}

// send sends an authenticated HTTP request to a node of the source cluster. It returns the response, whose body the
// caller must close, or an error for any status other than 200.
func (f *feed) send(
	ctx context.Context, node, method, path string, query url.Values, body io.Reader,
) (*http.Response, error) {
	where := url.URL{Scheme: "http", Host: node, Path: path, RawQuery: query.Encode()}
	if f.master.TLS != nil {
		where.Scheme = "https"
	}
	request, err := http.NewRequestWithContext(ctx, method, where.String(), body)
	if err != nil {
		return nil, err
	}
	// A node of 0.9.0 treats Go's default User-Agent as an old program, and ends its feed at a JSON document.
	request.Header.Set("User-Agent", "katakv")
	if f.master.Password != "" {
		request.SetBasicAuth(cmp.Or(f.master.User, katakv.DefaultUser), f.master.Password)
	}
	answer, err := f.http.Do(request)
	if err != nil {
		return nil, fmt.Errorf("ask the cluster: %w", err)
	}
	if answer.StatusCode == http.StatusOK {
		return answer, nil
	}
	defer func() { _ = answer.Body.Close() }()
	var problem feedProblem
	_ = json.NewDecoder(answer.Body).Decode(&problem)
	return nil, problem.asError(answer)
}

// asError converts a node's error response for the retry logic. A rejected position goes through goneError. A disabled
// feed and denied access are permanent errors. Everything else may be retried.
func (p *feedProblem) asError(answer *http.Response) error {
	switch {
	case p.Code == "gone":
		return goneError(p.Reason)
	case p.Code == "no-feed", answer.StatusCode == http.StatusUnauthorized, answer.StatusCode == http.StatusForbidden:
		return remote.Permanentf("the cluster refuses %s: %s", answer.Request.URL.Path, p.Message)
	}
	return fmt.Errorf("ask the cluster: %s: %s", answer.Status, p.Message)
}

// findNode sets f.node, unless it is set, to the HTTP address of a reachable node. The source is configured by its
// Redis ports, so the HTTP port is read from that node's INFO.
func (f *feed) findNode(ctx context.Context) error {
	if f.node != "" {
		return nil
	}
	conn, info, err := f.master.DialWithInfo(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	f.node, err = httpAddress(conn, info)
	return err
}

// httpAddress returns the HTTP address of the KataKV node at the other end of a Redis connection, from the node's INFO.
// A missing port is a retryable error while the node is starting, and otherwise means that its release has no CDC feed.
func httpAddress(conn *remote.Conn, info remote.Info) (string, error) {
	if info["http_port"] == "" && info.IsKataKV() && info["loading"] == "1" {
		return "", fmt.Errorf("node %s is not part of a cluster yet", conn.Addr())
	}
	if info["http_port"] == "" {
		return "", remote.Permanentf("node %s does not support the change feed: upgrade it", conn.Addr())
	}
	host, _, err := net.SplitHostPort(conn.Addr())
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(host, info["http_port"]), nil
}
