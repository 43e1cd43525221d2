package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/backend/meta"
	"github.com/versity/versitygw/backend/posix"
	"github.com/versity/versitygw/embedgw"

	"github.com/katakv/katakv/internal/base/freeport"
	"github.com/katakv/katakv/internal/ops/archive"
)

const (
	accessKey = "archivist"
	secretKey = "a secret for tests"
	bucket    = "backups"
)

// gateway is the address of the server that all tests share.
var gateway string

func TestMain(m *testing.M) {
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M) (code int, err error) {
	dir, err := os.MkdirTemp("", "katakv-s3-")
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	for _, name := range []string{"objects", "attributes"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			return 0, err
		}
	}
	attributes := filepath.Join(dir, "attributes") // not every file system has extended ones
	sidecar, err := meta.NewSideCar(attributes)
	if err != nil {
		return 0, err
	}
	backend, err := posix.New(filepath.Join(dir, "objects"), sidecar, posix.PosixOpts{SideCarDir: attributes, Concurrency: 100})
	if err != nil {
		return 0, err
	}
	var stop func()
	for range 5 { // until the port is still free when the server takes it
		if stop, err = serve(backend); err == nil {
			defer stop()
			return m.Run(), nil
		}
	}
	return 0, err
}

// serve starts the server with an empty bucket.
func serve(backend backend.Backend) (stop func(), err error) {
	free, err := freeport.Reserve(1)
	if err != nil {
		return nil, err
	}
	gateway = fmt.Sprint("127.0.0.1:", free[0])
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		err := embedgw.RunVersityGW(ctx, backend, &embedgw.Config{
			RootUserAccess: accessKey, RootUserSecret: secretKey, Ports: []string{gateway},
			MaxConnections: 100, MaxRequests: 100, MultipartMaxParts: 100, Quiet: true, KeepAlive: true,
		})
		cancel()
		ended <- err
	}()
	if err := makeBucket(ctx); err != nil {
		cancel()
		return nil, errors.Join(err, <-ended)
	}
	return func() { cancel(); <-ended }, nil
}

// makeBucket waits until the server answers, and creates the bucket.
func makeBucket(ctx context.Context) error {
	client, err := minio.New(gateway, &minio.Options{Creds: credentials.NewStaticV4(accessKey, secretKey, "")})
	if err != nil {
		return err
	}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) { // real time: retry backoff, before any test runs
		err = client.MakeBucket(ctx, bucket, minio.MakeBucketOptions{Region: "us-east-1"})
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}

// fault decides what becomes of a request: it may answer by itself, and then returns true.
type fault func(w http.ResponseWriter, r *http.Request) bool

// open returns the store at a prefix of its own, behind a proxy with a fault; nil: none.
func open(t *testing.T, broken *atomic.Pointer[fault]) archive.Store {
	t.Helper()
	t.Setenv("AWS_ACCESS_KEY_ID", accessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", secretKey)
	t.Setenv("AWS_SESSION_TOKEN", "")
	address := "http://" + gateway
	if broken != nil {
		proxy := &httputil.ReverseProxy{
			Rewrite: func(r *httputil.ProxyRequest) {
				r.SetURL(&url.URL{Scheme: "http", Host: gateway})
				r.Out.Host = r.In.Host // it is signed
			},
		}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if f := broken.Load(); f != nil && (*f)(w, r) {
				_, _ = io.Copy(io.Discard, r.Body)
				return
			}
			proxy.ServeHTTP(w, r)
		}))
		t.Cleanup(server.Close)
		address = server.URL
	}
	store, err := archive.OpenStore(fmt.Sprintf("s3://%s/%s?style=path&endpoint=%s", bucket, t.Name(), address))
	if err != nil {
		t.Fatal(err)
	}
	return store
}
