package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/testbed/require"
)

// deafAddress returns an address that belongs to the test, and at which nobody listens.
func deafAddress(t *testing.T) string {
	t.Helper()
	require.Linux(t, "a bound port that refuses connections")
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	must(t, err)
	syscall.CloseOnExec(fd)
	t.Cleanup(func() { _ = syscall.Close(fd) })
	must(t, syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	name, err := syscall.Getsockname(fd)
	must(t, err)
	return fmt.Sprint("127.0.0.1:", name.(*syscall.SockaddrInet4).Port)
}

// TestTry tries stores as an operator may name them by mistake. The error says what is wrong, and names no object.
func TestTry(t *testing.T) {
	var broken atomic.Pointer[fault]
	good := open(t, &broken)
	must(t, archive.New(good, 7, nil).Try(t.Context(), 1))
	must(t, good.List(t.Context(), "", "", func(name string, _ int64) bool {
		t.Errorf("%s remains", name)
		return true
	}))
	tls := httptest.NewTLSServer(http.NotFoundHandler())
	defer tls.Close()
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	plainAddress := strings.TrimPrefix(plain.URL, "http://")
	deaf := deafAddress(t)
	try := func(url string) error {
		t.Helper()
		store, err := archive.OpenStore(url)
		must(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		return archive.New(store, 7, nil).Try(ctx, 1)
	}
	for _, c := range []struct{ url, want string }{
		{"s3://" + bucket + "?style=path&endpoint=http://" + deaf, "no server listens at " + deaf},
		{"s3://other?style=path&endpoint=http://" + gateway, gateway + ` has no bucket "other"`},
		{"s3://" + bucket + "?style=path&endpoint=" + plainAddress, plainAddress + " does not use TLS: for plain HTTP, write endpoint=http://" + plainAddress},
		{"s3://" + bucket + "?style=path&endpoint=" + tls.URL, "certificate"},
	} {
		if err := try(c.url); err == nil || !strings.Contains(archive.Cause(err), c.want) || strings.Contains(archive.Cause(err), "try/n1") {
			t.Errorf("%s: got %v, want %q", c.url, err, c.want)
		}
	}
	t.Setenv("AWS_SECRET_ACCESS_KEY", "another one")
	if err := try("s3://" + bucket + "?style=path&endpoint=http://" + gateway); err == nil || !strings.Contains(err.Error(), "SignatureDoesNotMatch") {
		t.Errorf("a wrong key: got %v", err)
	}
	portal := fault(func(w http.ResponseWriter, _ *http.Request) bool {
		_, _ = fmt.Fprint(w, "<html>Please sign in</html>")
		return true
	})
	broken.Store(&portal)
	if err := archive.New(good, 7, nil).Try(t.Context(), 1); err == nil || !strings.Contains(err.Error(), "returned no ETag") {
		t.Errorf("a page instead of an answer: got %v", err)
	}
	released := make(chan struct{})
	stall := fault(func(http.ResponseWriter, *http.Request) bool { <-released; return true })
	broken.Store(&stall)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := archive.New(good, 7, nil).Try(ctx, 1); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "does not answer") {
		t.Errorf("a server that stalls: got %v", err)
	}
	close(released)
}
