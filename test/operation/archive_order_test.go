package operation

import (
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// mockBucket is an S3 bucket in memory. It lists its objects in the order of their creation while unsorted is set.
type mockBucket struct {
	unsorted atomic.Bool

	mu      sync.Mutex
	names   []string
	objects map[string][]byte
}

func (b *mockBucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	name := strings.TrimPrefix(r.URL.Path, "/bucket/")
	b.mu.Lock()
	defer b.mu.Unlock()
	object, exists := b.objects[name]
	w.Header().Set("ETag", `"0"`)
	w.Header().Set("Last-Modified", time.Unix(1, 0).UTC().Format(http.TimeFormat))
	switch {
	case r.Method == http.MethodPut:
		if !exists {
			b.names = append(b.names, name)
		}
		b.objects[name] = body
	case r.Method == http.MethodDelete:
		delete(b.objects, name)
		b.names = slices.DeleteFunc(b.names, func(other string) bool { return other == name })
		w.WriteHeader(http.StatusNoContent)
	case name == "":
		b.list(w, r.URL.Query().Get("prefix"))
	case exists:
		_, _ = w.Write(object)
	default:
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
	}
}

func (b *mockBucket) list(w io.Writer, prefix string) {
	names := slices.Clone(b.names)
	if !b.unsorted.Load() {
		slices.Sort(names)
	}
	listing := ""
	for _, name := range names {
		if strings.HasPrefix(name, prefix) {
			listing += fmt.Sprintf("<Contents><Key>%s</Key><Size>%d</Size></Contents>", name, len(b.objects[name]))
		}
	}
	_, _ = fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", listing)
}

// A restore needs sorted listings, which S3 directory buckets do not have.
func TestArchiveWithUnsortedListings(t *testing.T) {
	t.Parallel()
	const refusal = "does not list objects in sorted order"
	bucket := &mockBucket{objects: map[string][]byte{}}
	// With TLS the client sends plain bodies, and not signed chunks.
	server := httptest.NewTLSServer(bucket)
	t.Cleanup(server.Close)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(ca, certificate, 0o600); err != nil {
		t.Fatal(err)
	}
	c := harness.Start(t, localcluster.Options{Nodes: 1, Wrap: func(_ *localcluster.Node, cmd *exec.Cmd) error {
		cmd.Env = append(cmd.Environ(), "AWS_ACCESS_KEY_ID=me", "AWS_SECRET_ACCESS_KEY=secret", "SSL_CERT_FILE="+ca)
		return nil
	}})
	node, setting := c.Nodes[0], "archive=s3://bucket?style=path&endpoint="+server.URL

	bucket.unsorted.Store(true)
	harness.WantFailure(t, 1, refusal, "set", setting, "--addr", node.HTTP)
	bucket.mu.Lock()
	remaining := slices.Clone(bucket.names)
	bucket.mu.Unlock()
	if len(remaining) > 0 {
		t.Fatalf("objects remain: %q", remaining)
	}

	// The status reports such a store if it is the archive already.
	bucket.unsorted.Store(false)
	harness.Change(t, c, "set", setting)
	harness.KillAll(t, c)
	bucket.unsorted.Store(true)
	harness.StartAll(t, c)
	harness.Eventually(t, func() error {
		status := harness.RunKatakv(t, "status", "--addr", node.HTTP)
		if !strings.Contains(strings.Join(strings.Fields(status.Stdout), " "), refusal) {
			return fmt.Errorf("the status is %+v", status)
		}
		return nil
	})
}
