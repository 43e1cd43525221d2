package admin

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

func TestTimeoutParameter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			query  string
			status int
			limit  time.Duration
		}{
			{"", http.StatusOK, 0},
			{"?timeout=7s", http.StatusOK, 7 * time.Second},
			{"?timeout=0s", http.StatusBadRequest, 0},
			{"?timeout=soon", http.StatusBadRequest, 0},
		} {
			var limit time.Duration
			w := httptest.NewRecorder()
			withTimeout(func(_ http.ResponseWriter, r *http.Request) {
				if deadline, ok := r.Context().Deadline(); ok {
					limit = time.Until(deadline)
				}
			})(w, httptest.NewRequest(http.MethodPost, "/"+c.query, nil))
			if w.Code != c.status || limit != c.limit {
				t.Errorf("%q: got status %d and limit %v, want %d and %v", c.query, w.Code, limit, c.status, c.limit)
			}
		}
	})
}
