package admin

import (
	"net/http"
	"strconv"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/refusals"
)

// other replaces unknown methods and routes in labels. Each label value is kept for ever, so clients must not be able
// to make up new ones.
const other = "other"

// requestBuckets are the upper bounds of the histogram, in seconds: from a read in memory to more than the request
// timeout.
var requestBuckets = []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}

// requestMetrics counts and times requests to the HTTP port. Any goroutine may use it.
type requestMetrics struct {
	count   *prometheus.CounterVec
	seconds *prometheus.HistogramVec
	// failed counts requests for keys that ended with a 5xx status.
	failed   atomic.Int64
	refusals *refusals.Recorder
}

// newRequestMetrics returns the Prometheus series for the number and latency of HTTP requests.
func newRequestMetrics() *requestMetrics {
	labels := []string{"method", "route", "status"}
	return &requestMetrics{
		count: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "katakv_http_requests_total", Help: "HTTP requests completed.",
		}, labels),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "katakv_http_request_seconds", Help: "HTTP request latency.",
			Buckets: requestBuckets,
		}, labels),
	}
}

// measure returns a handler that calls next, and counts and times the request under its route, for Prometheus. Server
// errors of the key-value API are also counted in failed, for the error rate of /v1/history.
func (q *requestMetrics) measure(route func(*http.Request) string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		begun, watched := clock.Monotonic(), &statusWriter{ResponseWriter: w, status: http.StatusOK}
		defer func() {
			labels := []string{methodOf(r), route(r), strconv.Itoa(watched.status)}
			if watched.status >= http.StatusInternalServerError && httpapi.Owns(r) {
				q.failed.Add(1)
			}
			if watched.refusal != nil {
				q.refusals.Record(labels[0]+" "+labels[1], r.RemoteAddr, watched.refusal)
			}
			q.count.WithLabelValues(labels...).Inc()
			q.seconds.WithLabelValues(labels...).Observe((clock.Monotonic() - begun).Seconds())
		}()
		next.ServeHTTP(watched, r)
	})
}

// methodOf returns the request's method as a Prometheus label. Unknown methods share one value, so that clients cannot
// create an unbounded number of series.
func methodOf(r *http.Request) string {
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodPut, http.MethodDelete, http.MethodPost, http.MethodPatch:
		return r.Method
	}
	return other
}

// routeOf returns the request's route pattern, in OpenAPI's notation, as a Prometheus label. Unknown paths share one
// value, so that clients cannot create an unbounded number of series.
func routeOf(mux *http.ServeMux, r *http.Request) string {
	if route := httpapi.RouteOf(r); route != "" {
		return route
	}
	if _, pattern := mux.Handler(r); pattern != "/" && pattern != "" {
		return pattern
	}
	return other
}

// statusWriter records the status of the answer.
type statusWriter struct {
	http.ResponseWriter
	status  int
	written bool
	refusal *katakv.Error
}

// NoteRefusal is called by [httpapi.NoteRefusal].
func (w *statusWriter) NoteRefusal(err *katakv.Error) { w.refusal = err }

// WriteHeader records the first status that is not merely informational.
func (w *statusWriter) WriteHeader(status int) {
	if !w.written && status >= http.StatusOK {
		w.status, w.written = status, true
	}
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap gives http.ResponseController access to the connection.
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
