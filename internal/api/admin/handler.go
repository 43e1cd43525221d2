package admin

import (
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/ops/standby/link"
)

func newHandler(g *authorizer) *handler {
	return &handler{
		backend: g.backend, authorizer: g, requests: newRequestMetrics(), observer: &observer{backend: g.backend},
	}
}

// mux returns the root handler of the HTTP port. Each request is measured, checked for cross-site origin, and
// authenticated, in that order. It then goes to kv if it belongs to the key-value API, and otherwise to the admin
// routes or the console. Streams end when stopping closes.
func (h *handler) mux(kv http.Handler, stopping <-chan struct{}) http.Handler {
	mux, g := http.NewServeMux(), h.authorizer
	for path, serve := range h.getRoutes(stopping) {
		mux.HandleFunc(path, allowGet(serve))
	}
	for path, serve := range postRoutes(g) {
		mux.HandleFunc(path, allowPost(serve))
	}
	mux.HandleFunc(loginPath, g.login)
	handleConsole(mux)
	handleProfiles(mux)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		writeError(w, http.StatusNotFound, "not-found", "no such path: "+r.URL.Path)
	})
	route := func(r *http.Request) string { return routeOf(mux, r) }
	serve := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if httpapi.Owns(r) { // first, because mux would clean the path, and keys may contain anything
			w.Header().Set("X-Content-Type-Options", "nosniff")
			kv.ServeHTTP(w, r)
			return
		}
		r.Body = http.MaxBytesReader(w, r.Body, maxBody(r))
		w.Header().Set("X-Content-Type-Options", "nosniff")
		mux.ServeHTTP(w, r)
	})
	return h.requests.measure(route, rejectCrossOrigin(g.wrap(serve)))
}

// Routes returns the methods and paths that this package serves, in OpenAPI's notation, so that tests can compare them
// with openapi.json. HEAD works wherever GET does.
func Routes() []string {
	routes := []string{
		http.MethodGet + " " + loginPath, http.MethodPost + " " + loginPath, http.MethodDelete + " " + loginPath,
	}
	for path := range newHandler(&authorizer{}).getRoutes(nil) {
		routes = append(routes, http.MethodGet+" "+path)
	}
	for path := range postRoutes(&authorizer{}) {
		routes = append(routes, http.MethodPost+" "+path)
	}
	return routes
}

// getRoutes returns the routes for GET requests, except for those of httpapi and the console. Streams end when stopping
// closes.
func (h *handler) getRoutes(stopping <-chan struct{}) map[string]http.HandlerFunc {
	b := newBackups(h.backend)
	b.pins = h.pins
	return map[string]http.HandlerFunc{
		"/healthz":      h.health,
		"/readyz":       h.ready,
		"/openapi.json": serveOpenAPI,
		"/v1/node":      h.node,
		"/v1/cluster":   asJSON(h.cluster),
		"/v1/replicas":  h.replicas,
		"/v1/load":      h.load,
		"/v1/watch":     newWatch(h, stopping).serve,
		"/v1/events":    h.observer.serveEvents,
		historyPath:     asJSON(h.history),
		"/v1/locate":    asJSON(h.locate),
		"/v1/checksums": asJSON(h.checksums),
		"/v1/audit":     h.audit(false),
		"/v1/backup":    b.send,
		"/v1/databases": asJSON(b.databases),

		backupExtrasPath: asJSON(b.extras),
		sendSnapshotPath: b.sendSnapshot,
		standby.RolePath: serveRole(h.backend, withoutRequest((*link.Replicator).Role)),

		"/metrics": newMetricsHandler(h).ServeHTTP,
	}
}

// asJSON returns a handler that answers with the result of serve, or with its error.
func asJSON(serve func(http.ResponseWriter, *http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if body, err := serve(w, r); err != nil {
			writeFailure(w, r, err)
		} else {
			writeJSON(w, http.StatusOK, body)
		}
	}
}

// allowGet refuses methods other than GET and HEAD.
func allowGet(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			writeError(w, http.StatusMethodNotAllowed, "method", "use GET")
			return
		}
		serve(w, r)
	}
}

// allowPost wraps a handler so that it rejects methods other than POST, and multipart forms, whose separators would be
// read as part of the body.
func allowPost(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			w.Header().Set("Allow", http.MethodPost)
			writeError(w, http.StatusMethodNotAllowed, "method", "use POST")
			return
		}
		if problem := httpapi.RefuseForm(r); problem != nil {
			problem.Write(w)
			return
		}
		serve(w, r)
	}
}

type handler struct {
	backend      Backend
	authorizer   *authorizer
	exposed      bool                     // Config.Exposed
	keptData     func() adminapi.KeptData // Config.KeptData
	pins         *pinning.Service         // Config.Pins
	requests     *requestMetrics
	observer     *observer
	recorder     recorder
	checksumming sync.Mutex // one request at a time: each reads all data
	data         atomic.Pointer[measuredData]
}

// status is the body of /healthz and /readyz.
type status struct {
	Status  string          `json:"status"`
	Reason  string          `json:"reason,omitempty"`
	Detail  adminapi.Detail `json:"detail,omitempty"`
	Warning string          `json:"warning,omitempty"`
}

// remoteWarning returns a warning for the health checks if the node listens for remote clients, but protected mode
// refuses them because the default user has no password. Otherwise it is empty.
func (h *handler) remoteWarning() string {
	if !h.exposed || !h.authorizer.protected || h.backend.Topology().Map == nil ||
		!h.authorizer.users().Default().Unprotected() {
		return ""
	}
	return "remote clients are refused (protected mode), because no password is set: set one, or set " +
		"KATAKV_INSECURE_LISTEN=true in a trusted network"
}

func (h *handler) health(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, http.StatusOK, status{Status: "ok", Warning: h.remoteWarning()})
}

// ready serves /readyz, the readiness check for load balancers: 200, or 503 with the reason. A drained node is marked
// by a detail code, so that programs can distinguish it from one that will become ready.
func (h *handler) ready(w http.ResponseWriter, _ *http.Request) {
	if err := h.backend.Readiness(); err != nil {
		body := status{Status: "waiting", Reason: err.Error()}
		if errors.Is(err, reactor.ErrDrained) {
			body.Detail = adminapi.DetailDrained
		}
		writeJSON(w, http.StatusServiceUnavailable, body)
		return
	}
	writeJSON(w, http.StatusOK, status{Status: "ready", Warning: h.remoteWarning()})
}

func (h *handler) node(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, http.StatusOK, h.backend.NodeInfo())
}

func (h *handler) cluster(_ http.ResponseWriter, _ *http.Request) (any, error) {
	t := h.backend.Topology()
	if t.Map == nil {
		return nil, router.ErrNoCluster
	}
	view := h.observer.view(t)
	if h.keptData != nil {
		view.Kept = h.keptData()
	}
	return view, nil
}

func (h *handler) replicas(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, http.StatusOK, struct {
		Replicas []adminapi.ReplicaRow `json:"replicas"`
	}{newReplicaRows(h.backend.Replicas())})
}

// checksums serves /v1/checksums: a checksum of each replica on this node. That reads all data, so a concurrent request
// is rejected instead of queued. Without replicas, the list is empty rather than null.
func (h *handler) checksums(_ http.ResponseWriter, _ *http.Request) (any, error) {
	if !h.checksumming.TryLock() {
		return nil, katakv.Errorf(katakv.CodeTryAgain,
			"checksums are being computed for another request: try again later")
	}
	defer h.checksumming.Unlock()
	sums, err := h.backend.Checksums()
	if err != nil {
		return nil, err
	}
	if sums == nil {
		sums = []adminapi.Checksum{}
	}
	return struct {
		Checksums []adminapi.Checksum `json:"checksums"`
	}{sums}, nil
}

func writeCode(w http.ResponseWriter, code katakv.Code, message string) {
	writeError(w, (&katakv.Error{Code: code}).Status(), code.String(), message)
}

func writeError(w http.ResponseWriter, status int, code, message string) {
	httpapi.NewProblem(status, code, message).Write(w)
}

// writeJSON responds with body as indented JSON, which clients must not cache.
func writeJSON(w http.ResponseWriter, status int, body any) {
	data, err := json.MarshalIndent(body, "", "  ")
	if err != nil {
		http.Error(w, "encode the answer: "+err.Error(), http.StatusInternalServerError)
		return
	}
	data = append(data, '\n')
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(data)))
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = w.Write(data) // an error means that the client has gone
}
