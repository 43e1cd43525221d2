package admin

import (
	"bytes"
	"encoding/json"
	"net/http"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// maxWatchers bounds concurrent streams: enough for some dozen people.
	maxWatchers = 32

	// watchStall is how long a client may take to read an event.
	watchStall = 10 * time.Second
)

// Events of /v1/watch.
const (
	eventWaiting = "waiting" // the node is not part of a cluster yet; data: status
	eventCluster = "cluster" // the cluster has changed; data: ClusterView
	eventLoad    = "load"    // once a second, the load of all nodes; data: list of NodeLoad
)

// watch serves /v1/watch: a stream of server-sent events that lasts until the client leaves.
type watch struct {
	handler  *handler
	sampler  *sampler
	permits  chan struct{}
	stopping <-chan struct{}
}

func newWatch(h *handler, stopping <-chan struct{}) *watch {
	return &watch{
		handler: h, sampler: newSampler(h.peerOf), permits: make(chan struct{}, maxWatchers), stopping: stopping,
	}
}

// serve serves /v1/watch: it streams the cluster's status and the load of all nodes as server-sent events, once per
// watchInterval, until the client disconnects or the server stops. Clients beyond maxWatchers are rejected.
func (s *watch) serve(w http.ResponseWriter, r *http.Request) {
	select {
	case s.permits <- struct{}{}:
		defer func() { <-s.permits }()
	default:
		writeFailure(w, r, katakv.Exhaustedf("too many clients watch this node: try again later, or watch another one"))
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // proxies must not buffer events
	if r.Method == http.MethodHead {
		return
	}
	// Remove the server's read deadline: when it expires, net/http treats the client as disconnected.
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	stream := eventStream{w: w}
	ticker := clock.NewTicker(watchInterval)
	defer ticker.Stop()
	for s.sendState(&stream, r) {
		select {
		case <-ticker.C:
		case <-r.Context().Done():
			return
		case <-s.stopping:
			return
		}
	}
}

// sendState sends one round of /v1/watch events: the cluster's status if it has changed, and the load of all nodes. It
// checks the user's permission each time, because a stream can outlive it. It returns false if the stream must end.
func (s *watch) sendState(stream *eventStream, r *http.Request) bool {
	t := s.handler.backend.Topology()
	if t.Map == nil {
		return stream.sendChanged(eventWaiting,
			status{Status: "waiting", Reason: "this node is not part of a cluster yet"})
	}
	ctx, ok := s.handler.authorizer.peerContext(r)
	if !ok { // the user has lost the permission
		return false
	}
	if !stream.sendChanged(eventCluster, s.handler.observer.view(t)) {
		return false
	}
	rows, err := s.sampler.rows(ctx, t.Map)
	return err == nil && stream.send(eventLoad, rows)
}

// eventStream writes server-sent events.
type eventStream struct {
	w    http.ResponseWriter
	last []byte // data of the last event that sendChanged sent
}

// sendChanged sends a server-sent event with body as JSON, unless the previous call sent the same data. It returns
// false if the stream must end.
func (s *eventStream) sendChanged(event string, body any) bool {
	data, err := json.Marshal(body)
	if err != nil || bytes.Equal(data, s.last) {
		return err == nil
	}
	s.last = data
	return s.write(event, data)
}

func (s *eventStream) send(event string, body any) bool {
	data, err := json.Marshal(body)
	return err == nil && s.write(event, data)
}

func (s *eventStream) write(event string, data []byte) bool {
	connection := http.NewResponseController(s.w)
	_ = connection.SetWriteDeadline(clock.Wall().Add(watchStall))
	_, err := s.w.Write(append(append([]byte("event: "+event+"\ndata: "), data...), "\n\n"...))
	return err == nil && connection.Flush() == nil
}
