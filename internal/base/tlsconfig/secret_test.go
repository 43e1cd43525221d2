package tlsconfig_test

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/tlsconfig"
)

const (
	oldSecret   = "0123456789abcdef0123456789abcdef"
	newSecret   = "fedcba9876543210fedcba9876543210"
	thirdSecret = "00112233445566778899aabbccddeeff"
)

func parseSecret(t *testing.T, secrets ...string) *tlsconfig.Secret {
	t.Helper()
	secret, err := tlsconfig.ParseSecret(strings.Join(secrets, ","))
	if err != nil {
		t.Fatal(err)
	}
	return secret
}

// unverified dials as a client that accepts any server, so that only the server's checks count.
func unverified(serverName string, certs ...tls.Certificate) tlsconfig.Dialer {
	return func(ctx context.Context, address string) (net.Conn, error) {
		config := &tls.Config{InsecureSkipVerify: true, ServerName: serverName, Certificates: certs}
		return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address)
	}
}

// presented returns the chain that a port with the secret shows to anyone.
func presented(t *testing.T, secret *tlsconfig.Secret) []*x509.Certificate {
	t.Helper()
	address, _ := echo(t, tlsconfig.Port{Secret: secret})
	conn, err := unverified("")(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return conn.(*tls.Conn).ConnectionState().PeerCertificates
}

func TestSecretAdmission(t *testing.T) {
	keeper, secret := newKeeper(t, newAuthority(t, "ours")), parseSecret(t, oldSecret)
	certified := func(ctx context.Context, address string) (net.Conn, error) {
		return keeper.Dial(ctx, tlsconfig.Require, address, dialTCP)
	}
	with := func(fallback tlsconfig.Dialer, secrets ...string) tlsconfig.Dialer {
		secret := parseSecret(t, secrets...)
		return func(ctx context.Context, address string) (net.Conn, error) {
			return secret.Dial(ctx, address, dialTCP, fallback)
		}
	}
	chain := presented(t, secret)
	host := chain[0].DNSNames[0]
	foreign := parseSecret(t, newSecret).Certificate()
	copied := tls.Certificate{Certificate: [][]byte{chain[0].Raw, chain[1].Raw}, PrivateKey: foreign.PrivateKey}
	mixed := tls.Certificate{Certificate: [][]byte{foreign.Certificate[0], chain[1].Raw}, PrivateKey: foreign.PrivateKey}

	strict := tlsconfig.Port{Secret: secret}
	rotating := tlsconfig.Port{Secret: parseSecret(t, oldSecret, newSecret)}
	fromPlain := tlsconfig.Port{Secret: secret, Mode: tlsconfig.Prefer}
	fromCerts := tlsconfig.Port{Secret: secret, Keeper: keeper, Nodes: true}
	certsOnly := tlsconfig.Port{Keeper: keeper, Nodes: true}
	const different, missing = "different cluster secret", "has no cluster secret"
	for _, c := range []struct {
		name string
		port tlsconfig.Port
		dial tlsconfig.Dialer
		// The errors of both sides; empty if the connection works.
		dialer, listener string
	}{
		{"same secret", strict, with(nil, oldSecret), "", ""},
		{"dialer rotates", strict, with(nil, newSecret, oldSecret), "", ""},
		{"listener rotates", rotating, with(nil, oldSecret), "", ""},
		{"dialer has rotated", rotating, with(nil, newSecret), "", ""},
		{"one in common", rotating, with(nil, thirdSecret, newSecret), "", ""},
		{"repeated", rotating, with(nil, newSecret, newSecret, newSecret, oldSecret), "", ""},
		{"none in common", rotating, with(nil, thirdSecret), different, different},
		{"plaintext", strict, dialTCP, "", missing},
		{"node certificate", strict, certified, "requires the cluster secret", missing},
		{"no certificate", strict, unverified(host), "", "didn't provide a certificate"},
		{"foreign chain", strict, unverified(host, foreign), "", different},
		{"chain without its key", strict, unverified(host, copied), "", "invalid signature"},
		{"foreign leaf", strict, unverified(host, mixed), "", different},
		{"adoption, plaintext", fromPlain, dialTCP, "", ""},
		{"adoption, wrong secret", fromPlain, with(dialTCP, newSecret), different, different},
		{"adoption, certificate", fromCerts, certified, "", ""},
		{"adoption, secret", fromCerts, with(nil, oldSecret), "", ""},
		{"adoption, neither", fromCerts, unverified(""), "", "didn't provide a certificate"},
		{"adoption keeps TLS", fromCerts, dialTCP, "", "does not use TLS"},
		{"fallback", certsOnly, with(certified, oldSecret), "", ""},
		{"no fallback", certsOnly, with(nil, oldSecret), missing, "this port has none"},
	} {
		t.Run(c.name, func(t *testing.T) {
			address, ended := echo(t, c.port)
			heard, err := say(c.dial(t.Context(), address))
			if c.listener == "" {
				if heard != "hello" {
					t.Fatalf("got %q, %v", heard, err)
				}
				return
			}
			if heard != "" || err == nil || !strings.Contains(err.Error(), c.dialer) {
				t.Errorf("dialer: got %q, %v; want an error with %q", heard, err, c.dialer)
			}
			if err := <-ended; !strings.Contains(fmt.Sprint(err), c.listener) {
				t.Errorf("listener: got %v, want %q", err, c.listener)
			}
		})
	}
}

// TestSecretFormat pins what nodes of different releases must agree on. The seed was computed with `openssl kdf`.
func TestSecretFormat(t *testing.T) {
	seed, _ := hex.DecodeString("7343806302cd724259074733639d6680379a9839fc7428c2b4a18f2ca7af3add")
	root := ed25519.NewKeyFromSeed(seed).Public().(ed25519.PublicKey)
	chain := presented(t, parseSecret(t, oldSecret))
	if ca := chain[1]; !ed25519.Verify(root, ca.RawTBSCertificate, ca.Signature) ||
		ca.Issuer.String() != "CN=KataKV cluster secret" {
		t.Errorf("the key or the name of the root CA has changed: %v", ca.Issuer)
	}
	if err := chain[0].VerifyHostname("peer.katakv.invalid"); err != nil {
		t.Error(err)
	}
	for _, cert := range chain {
		if cert.NotBefore.Unix() >= 0 || cert.NotAfter.Year() != 9999 {
			t.Errorf("%v is valid only from %v to %v", cert.Subject, cert.NotBefore, cert.NotAfter)
		}
	}
}

func TestInvalidSecrets(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{" ,\r\n", "is empty"},
		{oldSecret[:31], "shorter than 32 characters: generate one with 'openssl rand -hex 32'"},
		{oldSecret + ",short", "secret 2 of 2 is shorter"},
		{"# a long comment must not become a secret\n" + oldSecret, "is shorter"},
		{oldSecret + "\xff", "not printable ASCII"},
		{strings.Repeat(oldSecret+"\n", 5), "limit of 4"},
	} {
		_, err := tlsconfig.ParseSecret(c.text)
		if got := fmt.Sprint(err); !strings.Contains(got, c.want) || strings.Contains(got, oldSecret[:8]) {
			t.Errorf("%q: got %v, want %q", c.text, err, c.want)
		}
	}
}
