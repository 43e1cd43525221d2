package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/base/authority"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestImportSaysHowToSignInToTheRedis(t *testing.T) {
	addr := require.Redis(t, "--requirepass", "secret")
	look := func(want int, words string) {
		t.Helper()
		var stdout, stderr bytes.Buffer
		code := run(context.Background(), []string{"import", "redis://" + addr, "--look", "--addr", "127.0.0.1:1"},
			strings.NewReader(""), &stdout, &stderr)
		if out := stdout.String() + stderr.String(); code != want || !strings.Contains(out, words) {
			t.Errorf("got exit code %d and %q, want %d and %q", code, out, want, words)
		}
	}
	look(exitFailure, "$KATAKV_REDIS_PASSWORD")
	t.Setenv("KATAKV_REDIS_PASSWORD", "secret")
	look(exitOK, "0 keys")
}

func TestImportShowsACertificateToTheRedis(t *testing.T) {
	ca, err := authority.New("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Issue(authority.Subject{Name: "redis", Hosts: []string{"127.0.0.1"}, Node: true}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	file := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	authorities, cert, key := file("ca", ca.Cert), file("cert", pair.Cert), file("key", pair.Key)
	args := []string{
		"import", "rediss://" + require.RedisTLS(t, cert, key, authorities, "--tls-auth-clients", "yes"), "--look",
		"--addr", "127.0.0.1:1",
	}
	for _, test := range []struct {
		more []string
		want string
	}{
		{nil, "--redis-ca"},
		{[]string{"--redis-ca", authorities}, "--redis-cert and --redis-key"},
		{[]string{"--redis-ca", authorities, "--redis-cert", cert, "--redis-key", key}, "0 keys"},
	} {
		var stdout, stderr bytes.Buffer
		run(t.Context(), append(args, test.more...), strings.NewReader(""), &stdout, &stderr)
		if out := stdout.String() + stderr.String(); !strings.Contains(out, test.want) {
			t.Errorf("with %q: got %q, want %q", test.more, out, test.want)
		}
	}
}

func TestImportsOfTheSameProgressExcludeEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := importState{path: filepath.Join(t.TempDir(), "state")}
		release, err := state.lock()
		if err != nil {
			t.Fatal(err)
		}
		var stdout, stderr bytes.Buffer
		args := []string{"import", "redis://127.0.0.1:1", "--addr", "127.0.0.1:1", "--switch", "--state", state.path}
		code := run(t.Context(), args, strings.NewReader(""), &stdout, &stderr)
		if out := stderr.String(); code != exitFailure || !strings.Contains(out, "another import or export has locked") {
			t.Errorf("got exit code %d and %q", code, out)
		}
		release()
		if release, err = state.lock(); err != nil {
			t.Fatalf("after the other import has ended: %v", err)
		}
		release()
		run(t.Context(), args, strings.NewReader(""), &stdout, &stderr) // refused: nothing listens there
		if left, err := os.ReadDir(filepath.Dir(state.path)); err != nil || len(left) > 0 {
			t.Errorf("a refused import leaves %v, %v", left, err)
		}
	})
}

// A Redis that asks for a certificate may close the connection before its alert arrives.
func TestLostAlertOfARedis(t *testing.T) {
	closed := fmt.Errorf("ask the source for INFO: %w", &net.OpError{Op: "write", Net: "tcp", Err: syscall.ECONNRESET})
	without := remote.Server{TLS: &tls.Config{}}
	if err := explainRedis(closed, without, importRules); !strings.Contains(err.Error(), "--redis-cert and --redis-key") {
		t.Errorf("got %v", err)
	}
	if err := explainRedis(closed, remote.Server{}, importRules); strings.Contains(err.Error(), "--redis-cert") {
		t.Errorf("without TLS: got %v", err)
	}
}
