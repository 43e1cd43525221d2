package adminapi_test

import (
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/ops/backup"
)

// TestExtrasRefused asks nodes that do not know the paths of users and scripts, or refuse them to the user.
func TestExtrasRefused(t *testing.T) {
	for _, tt := range []struct {
		status int
		want   string // what is left out, empty: the request fails
	}{
		{http.StatusForbidden, "users and scripts: no permission"},
		{http.StatusUnauthorized, ""},
		{http.StatusServiceUnavailable, ""},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(tt.status)
			_, _ = w.Write([]byte(`{"message": "no permission"}`))
		}))
		client := adminapi.BackupClient{Address: server.Listener.Addr().String(), Timeout: time.Minute}
		extras, err := client.Extras(t.Context())
		written, err2 := client.WriteExtras(t.Context(), &backup.Extras{})
		server.Close()
		if tt.want == "" {
			if err == nil || err2 == nil {
				t.Errorf("%d: got %v and %v, want errors", tt.status, err, err2)
			}
			continue
		}
		want := []string{tt.want}
		if err != nil || err2 != nil || !reflect.DeepEqual(extras.LeftOut, want) ||
			!reflect.DeepEqual(written.LeftOut, want) {
			t.Errorf("%d: got %+v, %v and %+v, %v, want %q", tt.status, extras, err, written, err2, want)
		}
	}
}
