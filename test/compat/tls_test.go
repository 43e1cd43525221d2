package compat

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"
)

// tls returns how the nodes are trusted; nil without TLS.
func (s setup) tls() (*tls.Config, error) {
	if s.CA == "" {
		return nil, nil
	}
	ca, err := os.ReadFile(s.CA)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	return config, nil
}

// TestClientsWithTLS lets some clients do the typical work with TLS and a password.
func TestClientsWithTLS(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	to, dir := startKatakv(t, "--tls")
	secured := setup{Nodes: to.plain[:1], Protocol: 2, CA: filepath.Join(dir, "tls", "ca.crt"), Password: "correct horse"}
	trusted, err := secured.tls()
	if err != nil {
		t.Fatal(err)
	}
	admin := redis.NewClient(&redis.Options{Addr: to.plain[0], TLSConfig: trusted})
	defer func() { _ = admin.Close() }()
	if err := admin.ConfigSet(t.Context(), "requirepass", secured.Password).Err(); err != nil {
		t.Fatal(err)
	}
	for _, c := range clients {
		if !slices.Contains([]string{"go-redis", "redis-py", "ioredis"}, c.name) {
			continue
		}
		for name, s := range map[string]setup{"plain": secured, "cluster": {Cluster: true, Nodes: to.cluster, Protocol: c.newest, CA: secured.CA, Password: secured.Password}} {
			t.Run(c.name+" "+name, func(t *testing.T) {
				if err := c.lacks(); err != nil {
					missing(t, err.Error())
				}
				a, err := c.open(t.Context(), s)
				if err != nil {
					t.Fatal(err)
				}
				typicalWork(t, a, newPrefix(t))
				if err := a.Close(); err != nil {
					t.Errorf("the client complains: %v", err)
				}
			})
		}
	}
	// Last, because from here on a failover closes connections.
	t.Run("go-redis through Sentinel", func(t *testing.T) {
		s := secured
		s.Sentinel, s.Nodes = true, sentinelsOf(to.nodes)
		a, err := newGoRedisApp(t.Context(), s)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = a.Close() }()
		waitUntil(t, "a write", func() bool { _, err := a.Count("counter"); return err == nil })
	})
}
