package link

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
)

func TestOlderPrimaryIsRefused(t *testing.T) {
	for level, want := range map[katakv.FeatureLevel]string{
		katakv.MinFeatureLevel - 1: "upgrade the primary", katakv.MinFeatureLevel: "asked for changes",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/cluster" {
				_, _ = fmt.Fprintf(w, `{"featureLevel":%d}`, level)
				return
			}
			http.Error(w, `{"message":"asked for changes"}`, http.StatusConflict)
		}))
		p := newPrimary(t.Context(), placement.Followed{}, Access{})
		p.node.http = server.Listener.Addr().String()
		if err := p.Changes(&standby.Request{}, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("level %d: got %v, want %q", level, err, want)
		}
		server.Close()
	}
}
