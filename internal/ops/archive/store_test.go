package archive_test

import (
	"bufio"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/archive/archivetest"
)

// bucket is a server that speaks as much of S3's protocol as an archive needs. It lists two objects a request.
type bucket struct {
	*archivetest.Memory
	key atomic.Pointer[string] // the only id of a key that it accepts
}

func (b *bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	fail := func(status int, code string) {
		w.WriteHeader(status)
		_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code><Message>no</Message></Error>", code)
	}
	name := strings.TrimPrefix(r.URL.Path, "/bucket/")
	switch {
	case !strings.Contains(r.Header.Get("Authorization"), "Credential="+*b.key.Load()+"/"):
		fail(http.StatusForbidden, "InvalidAccessKeyId")
	case r.Method == http.MethodGet && name == "":
		b.list(w, r)
	case r.Method == http.MethodPut:
		data, err := unchunk(r)
		if err == nil {
			err = b.Put(r.Context(), name, data)
		}
		if err != nil {
			fail(http.StatusBadRequest, "Refused")
			return
		}
		w.Header().Set("ETag", `"0"`)
	case r.Method == http.MethodGet:
		data, err := b.Get(r.Context(), name)
		if err != nil {
			fail(http.StatusNotFound, "NoSuchKey")
			return
		}
		w.Header().Set("Last-Modified", "Tue, 22 Dec 2026 12:00:00 GMT")
		_, _ = w.Write(data)
	case r.Method == http.MethodDelete:
		_ = b.Delete(r.Context(), name)
		w.WriteHeader(http.StatusNoContent)
	}
}

// unchunk reads the body of a request whose chunks are signed.
func unchunk(r *http.Request) ([]byte, error) {
	if !strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING-") {
		return io.ReadAll(r.Body)
	}
	var data []byte
	for in := bufio.NewReader(r.Body); ; {
		line, err := in.ReadString('\n')
		if err != nil {
			return nil, err
		}
		size := 0
		if _, err := fmt.Sscanf(line, "%x;", &size); err != nil || size == 0 {
			return data, err
		}
		chunk := make([]byte, size+2)
		if _, err := io.ReadFull(in, chunk); err != nil {
			return nil, err
		}
		data = append(data, chunk[:size]...)
	}
}

func (b *bucket) list(w http.ResponseWriter, r *http.Request) {
	type content struct {
		Key  string
		Size int64
	}
	var result struct {
		XMLName               xml.Name `xml:"ListBucketResult"`
		IsTruncated           bool
		NextContinuationToken string
		Contents              []content
	}
	query := r.URL.Query()
	after := cmp.Or(query.Get("continuation-token"), query.Get("start-after"))
	_ = b.List(r.Context(), query.Get("prefix"), after, func(name string, size int64) bool {
		if len(result.Contents) == 2 {
			result.IsTruncated, result.NextContinuationToken = true, result.Contents[1].Key
			return false
		}
		result.Contents = append(result.Contents, content{name, size})
		return true
	})
	_ = xml.NewEncoder(w).Encode(&result)
}

// openBucket returns the store at a server for this test, with right keys in the environment.
func openBucket(t *testing.T) (archive.Store, *bucket) {
	t.Helper()
	b := &bucket{Memory: archivetest.New()}
	b.key.Store(new("me"))
	server := httptest.NewServer(b)
	t.Cleanup(server.Close)
	t.Setenv("AWS_ACCESS_KEY_ID", "me")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_SESSION_TOKEN", "")
	store, err := archive.OpenStore("s3://bucket/a/prefix?style=path&endpoint=" + server.URL)
	must(t, err)
	return store, b
}

func TestStores(t *testing.T) {
	dir := t.TempDir()
	t.Run("directory", func(t *testing.T) { testStore(t, archive.NewDirectory(dir)) })
	if left, err := os.ReadDir(filepath.Join(dir, ".unfinished")); err != nil || len(left) != 0 {
		t.Errorf("files are left over: %v, %v", left, err)
	}
	t.Run("S3", func(t *testing.T) {
		store, _ := openBucket(t)
		testStore(t, store)
	})
}

func testStore(t *testing.T, s archive.Store) {
	ctx := context.Background()
	list := func(prefix, after string, most int) (names []string) {
		t.Helper()
		must(t, s.List(ctx, prefix, after, func(name string, _ int64) bool {
			names = append(names, name)
			return len(names) < most
		}))
		return names
	}
	if got := list("", "", 9); got != nil {
		t.Fatalf("a new store holds %v", got)
	}
	names := []string{"a-b/1", "a/1", "a/2/x", "a/2/y", "a/3", "a0", "b/1"} // '-' is before '/', and that before '0'
	for _, i := range []int{3, 0, 6, 2, 1, 5, 4} {
		must(t, s.Put(ctx, names[i], []byte("old")))
		must(t, s.Put(ctx, names[i], []byte(names[i])))
	}
	for _, name := range names {
		if data, err := s.Get(ctx, name); err != nil || string(data) != name {
			t.Errorf("%s: got %q, %v", name, data, err)
		}
	}
	for _, test := range []struct {
		prefix, after string
		most          int
		want          []string
	}{
		{"", "", 9, names},
		{"", "", 3, names[:3]},
		{"a/", "", 9, names[1:5]},
		{"a/2", "", 9, names[2:4]},
		{"a/", "a/1", 9, names[2:5]},
		{"a/", "a/2/x", 9, names[3:5]},
		{"a/", "a/2/xx", 9, names[3:5]},
		{"a/", "a/2", 1, names[2:3]},
		{"", "a0", 9, names[6:]},
		{"", "a/9", 9, names[5:]},
		{"c/", "", 9, nil},
	} {
		if got := list(test.prefix, test.after, test.most); !reflect.DeepEqual(got, test.want) {
			t.Errorf("%q after %q: got %v, want %v", test.prefix, test.after, got, test.want)
		}
	}
	must(t, s.Delete(ctx, "a/2/x"))
	must(t, s.Delete(ctx, "a/2/x"))
	for _, name := range []string{"a/2/x", "none/1"} {
		if _, err := s.Get(ctx, name); !errors.Is(err, archive.ErrNoObject) {
			t.Errorf("%s: got %v, want %v", name, err, archive.ErrNoObject)
		}
	}
	for _, name := range []string{"", "/a", "a/", "../a", "a/../../b", "a//b", ".hidden", `a\b`} {
		if err := s.Put(ctx, name, nil); err == nil {
			t.Errorf("an object has the name %q", name)
		}
	}
	ended, cancel := context.WithCancel(ctx)
	cancel()
	err := s.List(ended, "", "", func(string, int64) bool { return true })
	if !errors.Is(err, context.Canceled) {
		t.Errorf("a listing that was cut short: got %v", err)
	}
}

// A directory that is not there is not made: a network file system may not be mounted.
func TestDirectoryIsNotMade(t *testing.T) {
	s := archive.NewDirectory(filepath.Join(t.TempDir(), "share"))
	if err := s.Put(context.Background(), "a", nil); err == nil {
		t.Error("an object was stored")
	}
	if err := s.List(context.Background(), "", "", nil); err == nil {
		t.Error("a missing directory counts as an empty one")
	}
}

// TestCredentialsThatChange replaces the file of keys, as programs do that fetch keys for some hours.
func TestCredentialsThatChange(t *testing.T) {
	store, server := openBucket(t)
	path := filepath.Join(t.TempDir(), "credentials")
	write := func(key string) {
		must(t, os.WriteFile(path, []byte("[default]\naws_access_key_id="+key+"\naws_secret_access_key=x\n"), 0o600))
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_PROFILE", "")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", path)
	write("me")
	must(t, store.Put(context.Background(), "a", nil))
	write("you")
	server.key.Store(new("you"))
	must(t, store.Put(context.Background(), "b", nil))
	write("wrong")
	server.key.Store(new("another"))
	if err := store.Put(context.Background(), "c", nil); err == nil || !strings.Contains(err.Error(), "InvalidAccessKeyId") {
		t.Errorf("got %v", err)
	}
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", "")
	t.Setenv("HOME", t.TempDir())
	err := store.Put(context.Background(), "d", nil)
	if err == nil || !strings.Contains(err.Error(), "AWS_ACCESS_KEY_ID") {
		t.Errorf("without keys: got %v", err)
	}
}

func TestParseLocation(t *testing.T) {
	for text, want := range map[string]archive.Location{
		"/mnt/backups/":        {Directory: "/mnt/backups"},
		"file:///mnt/backups":  {Directory: "/mnt/backups"},
		"s3://bucket":          {Bucket: "bucket", Endpoint: "s3.amazonaws.com"},
		"s3://bucket/a/b/":     {Bucket: "bucket", Prefix: "a/b/", Endpoint: "s3.amazonaws.com"},
		"s3://b?region=eu-1":   {Bucket: "b", Region: "eu-1", Endpoint: "s3.amazonaws.com"},
		"s3://b?every=30s":     {Bucket: "b", Every: 30 * time.Second, Endpoint: "s3.amazonaws.com"},
		"s3://b?endpoint=h:90": {Bucket: "b", Endpoint: "h:90", ExplicitEndpoint: true},
		"s3://b?endpoint=http://127.0.0.1:90&style=path": {
			Bucket: "b", Endpoint: "127.0.0.1:90", Insecure: true, ExplicitEndpoint: true, Style: "path",
		},
	} {
		want.Every = max(want.Every, time.Second)
		if got, err := archive.ParseLocation(text); err != nil || got != want {
			t.Errorf("%s: got %+v, %v, want %+v", text, got, err, want)
		}
	}
	for _, text := range []string{
		"", "backups", "/", "file://host/x", "s3:", "s3:///x", "s3://b/../c", "s3://b/a//b", "s3://b?style=new", "s3://b#x",
		"https://b/c", "s3://b?bucket=c", "s3://b?endpoint=ftp://h", "s3://b?endpoint=h/path", "s3://b?endpoint=", "s3://b?every=1h", "s3://b?every=0s", "s3://b?every=5",
		"s3://id:secret@b", "s3://b?endpoint=https://id:secret@h", "s3://b?secret_key=secret", "s3://id:secret%@b",
		"s3:id:secret@b", "https://h/b?secret_key=secret",
	} {
		if l, err := archive.ParseLocation(text); err == nil {
			t.Errorf("%s: got %+v, want an error", text, l)
		} else if strings.Contains(text, "secret") && strings.Contains(err.Error(), "=secret") ||
			strings.Contains(err.Error(), ":secret") {
			t.Errorf("%s: the error repeats the secret: %v", text, err)
		}
	}
}
