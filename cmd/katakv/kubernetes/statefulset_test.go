package kubernetes_test

import (
	"cmp"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/katakv/katakv/cmd/katakv/kubernetes"
)

// TestWantsPods uses a mock. The scenario Quorum in test/deploy uses the real API server.
func TestWantsPods(t *testing.T) {
	const deleting = `{"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}}`
	for name, test := range map[string]struct {
		set, namespace string
		status         int
		expiry         int64
		wants, fails   bool
	}{
		"update":              {wants: true},
		"scaled to zero":      {set: `{"spec": {"replicas": 0}}`},
		"foreground deletion": {set: deleting},
		"namespace deletion":  {namespace: deleting},
		"deleted":             {status: http.StatusNotFound},
		"account deleted":     {status: http.StatusUnauthorized},
		"token expired":       {status: http.StatusUnauthorized, expiry: 1, fails: true},
		"role deleted":        {status: http.StatusForbidden, fails: true},
		"server unavailable":  {status: http.StatusServiceUnavailable, fails: true},
		"truncated reply":     {set: `{"spec"`, fails: true},
	} {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(cmp.Or(test.status, http.StatusOK))
			_, _ = io.WriteString(w, map[string]string{
				"/apis/apps/v1/namespaces/shop/statefulsets/db": cmp.Or(test.set, `{"spec": {"replicas": 3}}`),
				"/api/v1/namespaces/shop":                       cmp.Or(test.namespace, "{}"),
			}[r.URL.Path])
		}))
		t.Cleanup(server.Close)
		set := kubernetes.StatefulSet{Name: "db", Server: server.Listener.Addr().String(), AccountDir: t.TempDir()}
		claims := fmt.Appendf(nil, `{"exp": %d}`, cmp.Or(test.expiry, 1<<40))
		for file, data := range map[string][]byte{
			"token":     []byte("header." + base64.RawURLEncoding.EncodeToString(claims) + ".signature"),
			"ca.crt":    pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
			"namespace": []byte("shop"),
		} {
			if err := os.WriteFile(filepath.Join(set.AccountDir, file), data, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if wants, err := set.WantsPods(t.Context()); wants != test.wants || (err != nil) != test.fails {
			t.Errorf("%s: got %v, %v, want %v, and an error: %v", name, wants, err, test.wants, test.fails)
		}
	}
}
