package client_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/authority"
	"github.com/katakv/katakv/internal/testbed/require"
)

// TestSignIn signs in to a real Redis with TLS.
func TestSignIn(t *testing.T) {
	dir := t.TempDir()
	root, err := authority.New("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	cert, err := root.Issue(authority.Subject{Hosts: []string{"127.0.0.1"}, Node: true}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{"ca": root.Cert, "crt": cert.Cert, "key": cert.Key} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(root.Cert)
	trusted := &tls.Config{RootCAs: pool}
	plain := require.Redis(t, "--requirepass", "secret 1", "--user", "app", "on", ">secret 2", "~*", "+@all")
	secured := require.RedisTLS(t, filepath.Join(dir, "crt"), filepath.Join(dir, "key"), filepath.Join(dir, "ca"), "--requirepass", "secret 1")
	for _, c := range []struct {
		name, addr string
		options    client.Options
		want       string // how it fails; empty if it does not
	}{
		{"the default user", plain, client.Options{Password: "secret 1"}, ""},
		{"the default user in RESP3", plain, client.Options{Password: "secret 1", Protocol: 3}, ""},
		{"a user", plain, client.Options{User: "app", Password: "secret 2"}, ""},
		{"a user in RESP3", plain, client.Options{User: "app", Password: "secret 2", Protocol: 3}, ""},
		{"nobody", plain, client.Options{}, "NOAUTH"},
		{"a wrong password", plain, client.Options{Password: "secret 2"}, "WRONGPASS"},
		{"another's password", plain, client.Options{User: "app", Password: "secret 1", Protocol: 3}, "WRONGPASS"},
		{"TLS", secured, client.Options{Password: "secret 1", TLS: trusted}, ""},
		{"a foreign certificate", secured, client.Options{Password: "secret 1", TLS: &tls.Config{RootCAs: x509.NewCertPool()}}, "unknown authority"},
	} {
		t.Run(c.name, func(t *testing.T) {
			conn, err := client.Dial(t.Context(), c.addr, c.options)
			if err == nil {
				defer conn.Close()
				_, err = conn.Do(t.Context(), "SET", "k", strings.Repeat("x", 10_000))
			}
			if err == nil && c.want != "" || err != nil && (c.want == "" || !strings.Contains(err.Error(), c.want)) {
				t.Fatalf("got %v, want %q", err, c.want)
			}
			if err != nil && strings.Contains(err.Error(), "secret") {
				t.Errorf("the error tells a password: %v", err)
			}
			if c.want == "" || c.want == "NOAUTH" { // of which Redis says first that it has no command KATA
				return
			}
			// An Open that retried would end with its deadline.
			_, err = client.Open(t.Context(), client.Config{
				Addresses: []string{c.addr}, TLS: c.options.TLS, User: c.options.User, Password: c.options.Password,
			})
			if err == nil || !strings.Contains(err.Error(), c.want) || errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("Open: %v", err)
			}
		})
	}
}
