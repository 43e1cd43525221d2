package admin

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/ops/standby/link"
)

// serveRole returns the HTTP handler for a call that reads or changes the cluster's role as primary or standby, such as
// a promotion. The JSON body is the call's request, and may be empty. User names are removed from the response unless
// the caller may run ACL LIST.
func serveRole[Request, Answer any](
	backend Backend, call func(*link.Replicator, context.Context, Request) (Answer, error),
) http.HandlerFunc {
	return asJSON(func(w http.ResponseWriter, r *http.Request) (any, error) {
		var request Request
		decoder := json.NewDecoder(r.Body)
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(&request); err != nil && !errors.Is(err, io.EOF) {
			return nil, katakv.Errorf(katakv.CodeInvalid, "decode the request: %v", err)
		}
		if backend.Topology().Map == nil {
			return nil, router.ErrNoCluster
		}
		clearDeadlines(w)
		answer, err := call(backend.Replicator(), r.Context(), request)
		if err != nil {
			return nil, err
		}
		if !auth.UserOf(r.Context()).MayRun("acl|list") {
			hideUsers(&answer)
		}
		return answer, nil
	})
}

// withTimeout bounds a handler by the query parameter timeout.
func withTimeout(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if text := r.URL.Query().Get("timeout"); text != "" {
			timeout, err := time.ParseDuration(text)
			if err != nil || timeout <= 0 {
				writeCode(w, katakv.CodeInvalid, "timeout must be a positive duration, such as 15s")
				return
			}
			ctx, cancel := context.WithTimeout(r.Context(), timeout)
			defer cancel()
			r = r.WithContext(ctx)
		}
		next(w, r)
	}
}

// hideUsers removes the user names from a response about the cluster's replication role, for callers who may not run
// ACL LIST. answer must be a pointer.
func hideUsers(answer any) {
	switch a := answer.(type) {
	case *standby.Role:
		a.Users, a.OwnUsers = nil, nil
	case *standby.Demoted:
		hideUsers(&a.Primary)
	}
}

// withoutRequest adapts a call without parameters for serveRole.
func withoutRequest[Answer any](
	call func(*link.Replicator, context.Context) (Answer, error),
) func(*link.Replicator, context.Context, struct{}) (Answer, error) {
	return func(r *link.Replicator, ctx context.Context, _ struct{}) (Answer, error) { return call(r, ctx) }
}
