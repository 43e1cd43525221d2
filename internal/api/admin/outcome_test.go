package admin

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/katakv/katakv"
)

func TestOutcomeOfAFailedRequest(t *testing.T) {
	for _, c := range []struct {
		method string
		code   katakv.Code
		want   string
	}{
		{http.MethodPost, katakv.CodeUnknown, "unknown"},
		{http.MethodPost, katakv.CodeInvalid, "not-applied"},
		{http.MethodGet, katakv.CodeInternal, "not-applied"},
	} {
		w := httptest.NewRecorder()
		fail := func(http.ResponseWriter, *http.Request) (any, error) { return nil, &katakv.Error{Code: c.code} }
		asJSON(fail)(w, httptest.NewRequest(c.method, "/", nil))
		if !strings.Contains(w.Body.String(), `"outcome":"`+c.want+`"`) {
			t.Errorf("%s, %v: got %s, want the outcome %s", c.method, c.code, w.Body, c.want)
		}
	}
}
