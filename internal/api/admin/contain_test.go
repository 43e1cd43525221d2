package admin

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/katakv/katakv/internal/base/panics"
)

func TestPanicsAreCountedButNotAborts(t *testing.T) {
	defer panics.Contain(slog.New(slog.DiscardHandler))()
	for want, cause := range []any{http.ErrAbortHandler, "planted"} {
		s := httptest.NewServer(reportingPanics(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(cause) })))
		_, err := s.Client().Get(s.URL)
		s.Close()
		if err == nil || panics.Count() != uint64(want) {
			t.Errorf("%v: got %v and %d panics, want a closed connection and %d", cause, err, panics.Count(), want)
		}
	}
}
