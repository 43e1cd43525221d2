package httpapi

import (
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
)

// Path is the path of listings and transactions. Keys are below it.
const Path = "/v1/kv"

// Owns reports whether a request is for the API.
func Owns(r *http.Request) bool { return RouteOf(r) != "" }

// RouteOf returns the route of a request as OpenAPI writes it, or "" if it is not for the API. It uses the path as it
// was sent. In a cleaned one, "/v1/kv/a//b" would be another key.
func RouteOf(r *http.Request) string {
	switch path := r.URL.EscapedPath(); {
	case path == Path, path == ChangesPath, path == watchPath, path == ActivityPath,
		path == indexesPath, path == indexPath, path == searchPath:
		return path
	case strings.HasPrefix(path, Path+"/"):
		return Path + "/{key}"
	case strings.HasPrefix(path, DocumentsPath+"/"):
		return DocumentsPath + "/{key}"
	}
	return ""
}

// Routes returns the API's methods and paths, as OpenAPI writes them, so that tests can compare them with openapi.json.
func Routes() []string {
	var routes []string
	for e := range endpoints {
		routes = append(routes, e.method+" "+e.path)
	}
	for _, m := range keyMethods {
		routes = append(routes, m.name+" "+Path+"/{key}")
	}
	for _, m := range documentMethods {
		routes = append(routes, m.name+" "+DocumentsPath+"/{key}")
	}
	return routes
}

type endpoint struct{ method, path string }

// endpoints are the requests without a key in their path. HEAD works wherever GET does.
var endpoints = map[endpoint]func(*exchange) *Problem{
	{http.MethodGet, Path}:         (*exchange).list,
	{http.MethodPost, Path}:        (*exchange).transact,
	{http.MethodDelete, Path}:      (*exchange).deleteRange,
	{http.MethodGet, ChangesPath}:  (*exchange).serveChanges,
	{http.MethodGet, watchPath}:    (*exchange).watch,
	{http.MethodGet, ActivityPath}: (*exchange).serveActivity,
	{http.MethodGet, indexesPath}:  (*exchange).listIndexes,
	{http.MethodGet, indexPath}:    (*exchange).describeIndex,
	{http.MethodPost, searchPath}:  (*exchange).search,
}

// keyMethod is a method for a single key.
type keyMethod struct {
	name  string
	serve func(*exchange, []byte) *Problem
	// parameters are those that only this method accepts.
	parameters []string
}

var keyMethods = []keyMethod{
	{http.MethodGet, (*exchange).get, []string{paramItems, paramStart}},
	{http.MethodHead, (*exchange).get, []string{paramItems, paramStart}},
	{http.MethodPut, (*exchange).put, []string{paramTTL, paramExpires}},
	{http.MethodDelete, (*exchange).delete, nil},
}

// API serves the key-value routes. Make it with New, and call Stop before the node stops.
type API struct {
	config Config
	feeds  chan struct{} // a semaphore: one token for each open change feed
	cuts   sharedCuts

	mu struct {
		sync.Mutex
		running  int
		stopping bool
	}
	stopped chan struct{} // closed by Stop
	drained chan struct{} // closed when the last request ends after Stop
}

// New returns the handler of the HTTP key-value API. Its requests reserve their memory, and at most maxFeeds change
// feeds may be open. Atomic feeds share their consistent cuts. stopped and drained signal that [API.Stop] was called,
// and that the last request has ended after that.
func New(config Config) *API {
	config = config.withDefaults()
	return &API{
		config: config,
		feeds:  make(chan struct{}, maxFeeds), cuts: sharedCuts{lock: make(chan struct{}, 1)},
		stopped: make(chan struct{}), drained: make(chan struct{}),
	}
}

// Stop refuses new requests, and waits up to StopGrace for running ones. It may be called again.
func (a *API) Stop() {
	a.mu.Lock()
	if !a.mu.stopping {
		a.mu.stopping = true
		close(a.stopped)
		// Otherwise endRequest closes drained when the last request ends.
		if a.mu.running == 0 {
			close(a.drained)
		}
	}
	a.mu.Unlock()
	clock.SleepUnless(a.drained, a.config.StopGrace)
}

// beginRequest counts a request as running, so that [API.Stop] waits for it. It returns false if the API is stopping,
// and the request must be rejected. Otherwise the caller must call endRequest.
func (a *API) beginRequest() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.mu.stopping {
		a.mu.running++
	}
	return !a.mu.stopping
}

// endRequest ends a request that beginRequest has admitted. During a shutdown, the last one wakes [API.Stop].
func (a *API) endRequest() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.running--
	if a.mu.running == 0 && a.mu.stopping {
		close(a.drained)
	}
}

var errStopping = &katakv.Error{Code: katakv.CodeTryAgain, Message: "this node is stopping: retry on another node"}

// ServeHTTP answers a request of the key-value API, one for which [Owns] is true. [API.Stop] waits for it, and later
// requests are rejected.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !a.beginRequest() {
		problemOf(errStopping).Write(w)
		return
	}
	defer a.endRequest()
	// The server's deadlines are for short requests. Here each chunk of a body has its own deadline, and so has the end
	// of the answer. Setting one fails with the writers of tests, which have none.
	connection := http.NewResponseController(w)
	_ = connection.SetWriteDeadline(time.Time{})
	_ = connection.SetReadDeadline(a.readDeadline(r.ContentLength != 0))
	if problem := a.route(w, r); problem != nil {
		problem.Write(w)
	}
	_ = connection.SetWriteDeadline(clock.Wall().Add(a.config.Stall))
}

// readDeadline returns the time until which the client must send more. If no more is expected there is no deadline:
// net/http would treat its expiry as a disconnect, and cancel the request.
func (a *API) readDeadline(more bool) time.Time {
	if !more {
		return time.Time{}
	}
	return clock.Wall().Add(a.config.Stall)
}

// route dispatches a request to its handler: by method and path for fixed routes, otherwise as a request for the key or
// JSON document named in the URL. It returns the error to answer with, or nil if the handler has responded.
func (a *API) route(w http.ResponseWriter, r *http.Request) *Problem {
	path := r.URL.EscapedPath()
	method := r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	switch serve := endpoints[endpoint{method, path}]; {
	case serve != nil:
		if r.Method == http.MethodHead {
			w = headWriter{w}
		}
		return a.serve(w, r, serve)
	case path == ChangesPath, path == watchPath, path == ActivityPath, path == indexesPath, path == indexPath:
		return wrongMethod(w, "GET, HEAD")
	case path == searchPath:
		return wrongMethod(w, "POST")
	case path == Path:
		return wrongMethod(w, "GET, HEAD, POST, DELETE")
	}
	base, methods, allowed := Path, keyMethods, "GET, HEAD, PUT, DELETE"
	if strings.HasPrefix(path, DocumentsPath) {
		base, methods, allowed = DocumentsPath, documentMethods, "GET, HEAD, PUT, PATCH, DELETE"
	}
	for _, m := range methods {
		if m.name != r.Method {
			continue
		}
		key, err := keyOf(r.URL, base, m.parameters)
		if err != nil {
			return problemOf(err)
		}
		return a.serve(w, r, func(x *exchange) *Problem { return m.serve(x, key) })
	}
	return wrongMethod(w, allowed)
}

// serve runs a handler. If the node has very many connections for its memory, the request first waits for its turn,
// because a handler's stack is as large as all that its connection has reserved.
func (a *API) serve(w http.ResponseWriter, r *http.Request, handle func(*exchange) *Problem) *Problem {
	x, problem := a.newExchange(w, r)
	if problem != nil {
		return problem
	}
	defer x.turn.End()
	if x.turn.Needed() {
		isBrief := r.URL.RawQuery == "" && r.Method != http.MethodPost
		x.turn.Begin(r.Context(), isBrief)
		// The user may have lost permissions during the wait.
		err := x.refreshUser()
		if err != nil {
			return problemOf(err)
		}
	}
	return handle(x)
}
