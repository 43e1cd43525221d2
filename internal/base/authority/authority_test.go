package authority_test

import (
	"crypto/tls"
	"crypto/x509"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/authority"
)

func TestIssue(t *testing.T) {
	now := time.Now()
	root, err := authority.New("test", now)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(root.Cert)
	for _, c := range []struct {
		name    string
		subject authority.Subject
		host    string
		usage   x509.ExtKeyUsage
		want    string // part of what is wrong with it; empty if nothing is
	}{
		{"a node by name", authority.Subject{Hosts: []string{"db1.example", "::1"}, Node: true}, "db1.example", x509.ExtKeyUsageServerAuth, ""},
		{"a node by address", authority.Subject{Hosts: []string{"db1.example", "::1"}, Node: true}, "::1", x509.ExtKeyUsageClientAuth, ""},
		{"a node elsewhere", authority.Subject{Hosts: []string{"db1.example"}, Node: true}, "db2.example", x509.ExtKeyUsageServerAuth, "db1.example"},
		{"a client", authority.Subject{Name: "app"}, "", x509.ExtKeyUsageClientAuth, ""},
		{"a client as a node", authority.Subject{Name: "app"}, "", x509.ExtKeyUsageServerAuth, "incompatible key usage"},
		{"an address with a port", authority.Subject{Hosts: []string{"db1:7100"}}, "", x509.ExtKeyUsageAny, "leave the port out"},
		{"longer than the authority", authority.Subject{Life: 11 * 365 * 24 * time.Hour}, "", x509.ExtKeyUsageAny, "CA expires"},
	} {
		issued, err := root.Issue(c.subject, now)
		if err == nil {
			var pair tls.Certificate
			if pair, err = tls.X509KeyPair(issued.Cert, issued.Key); err != nil {
				t.Fatal(err)
			}
			_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: pool, DNSName: c.host, KeyUsages: []x509.ExtKeyUsage{c.usage}})
		}
		if err == nil && c.want != "" || err != nil && (c.want == "" || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
	mixed := authority.Pair{Cert: root.Cert, Key: []byte("no key")}
	if _, err := mixed.Issue(authority.Subject{}, now); err == nil {
		t.Error("issued without the authority's key")
	}
}
