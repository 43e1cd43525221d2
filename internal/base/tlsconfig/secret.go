package tlsconfig

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
	"unicode"
)

const (
	// minSecretBytes is the length of 128 bits in hexadecimal. Whoever reaches a peer port gets a certificate, and can
	// test guesses against it offline.
	minSecretBytes = 32
	// maxSecrets bounds the certificates in a handshake. A rotation needs two.
	maxSecrets = 4
)

// These names are part of the peer protocol: nodes that differ in them cannot connect.
const (
	secretKeyInfo = "katakv cluster secret CA v1"
	secretCAName  = "KataKV cluster secret"
	// secretHost replaces the host name in certificates and in SNI, because a node may not know its own.
	secretHost = "peer.katakv.invalid"
)

// Secret has the TLS credentials that are derived from one or more cluster secrets. Two processes accept each other if
// they have any secret in common, so that secrets can be replaced node by node.
//
// Each secret determines the key of a root CA. All these CAs sign the same intermediate CA, which is random for each
// process and signs its certificate. Ordinary chain verification thus finds a path to any root that the peer has.
type Secret struct {
	server, client *tls.Config
	hashes         []string
}

// ParseSecret derives the credentials from secrets that are separated by commas or white space. Neither the result nor
// the error contains any part of text.
func ParseSecret(text string) (*Secret, error) {
	secrets := strings.FieldsFunc(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
	if err := checkSecrets(secrets); err != nil {
		return nil, fmt.Errorf("%w: generate one with 'openssl rand -hex 32'", err)
	}
	if len(secrets) > maxSecrets {
		return nil, fmt.Errorf("%d secrets exceed the limit of %d: remove the old ones", len(secrets), maxSecrets)
	}
	cert, roots, err := deriveCertificate(secrets)
	if err != nil {
		return nil, fmt.Errorf("derive a certificate: %w", err)
	}
	certs := []tls.Certificate{cert}
	s := &Secret{
		client: &tls.Config{MinVersion: tls.VersionTLS13, Certificates: certs, RootCAs: roots, ServerName: secretHost},
		server: &tls.Config{
			MinVersion: tls.VersionTLS13, Certificates: certs, ClientCAs: roots,
			ClientAuth: tls.RequireAndVerifyClientCert, SessionTicketsDisabled: true,
		},
	}
	for _, secret := range secrets {
		s.hashes = append(s.hashes, fmt.Sprintf("%x", sha256.Sum256([]byte(secret))))
	}
	return s, nil
}

// KeySecret derives the credentials from a cluster key, which is random.
func KeySecret(key []byte) (*Secret, error) { return ParseSecret(hex.EncodeToString(key)) }

// ID identifies the first secret. It allows guesses offline, as the certificates do.
func (s *Secret) ID() string { return s.hashes[0] }

// Client begins a TLS session on an open connection. Its first read or write performs the handshake.
func (s *Secret) Client(conn net.Conn) net.Conn { return tls.Client(conn, s.client) }

// Server is the other side of [Secret.Client].
func (s *Secret) Server(conn net.Conn) net.Conn { return tls.Server(conn, s.server) }

// Matches reports whether one of the secrets has this hexadecimal SHA-256 hash, the form of stored passwords.
func (s *Secret) Matches(hash string) bool { return slices.Contains(s.hashes, hash) }

// serverConfig returns the configuration of a peer port. other, unless nil, is for nodes that do not use a secret.
func (s *Secret) serverConfig(other *tls.Config) *tls.Config {
	if other == nil {
		return s.server
	}
	return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if hello.ServerName == secretHost {
			return s.server, nil
		}
		return other, nil
	}}
}

func checkSecrets(secrets []string) error {
	if len(secrets) == 0 {
		return errors.New("the secret is empty")
	}
	for i, secret := range secrets {
		name := "the secret"
		if len(secrets) > 1 {
			name = fmt.Sprintf("commas and white space separate secrets, and secret %d of %d", i+1, len(secrets))
		}
		switch {
		case strings.ContainsFunc(secret, func(r rune) bool { return r < '!' || r > '~' }):
			return fmt.Errorf("%s is not printable ASCII", name)
		case len(secret) < minSecretBytes:
			return fmt.Errorf("%s is shorter than %d characters", name, minSecretBytes)
		}
	}
	return nil
}

// deriveCertificate returns a new certificate that chains to the root CA of each secret, and those roots.
func deriveCertificate(secrets []string) (tls.Certificate, *x509.CertPool, error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	leaf, intermediate := timeless(secretHost, false), timeless("KataKV node", true)
	leaf.DNSNames = []string{secretHost}
	der, err := x509.CreateCertificate(rand.Reader, leaf, intermediate, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	chain, roots := [][]byte{der}, x509.NewCertPool()
	for _, secret := range secrets {
		root, rootKey, err := deriveRoot(secret)
		if err == nil {
			der, err = x509.CreateCertificate(rand.Reader, intermediate, root, key.Public(), rootKey)
		}
		if err != nil {
			return tls.Certificate{}, nil, err
		}
		chain = append(chain, der)
		roots.AddCert(root)
	}
	return tls.Certificate{Certificate: chain, PrivateKey: key}, roots, nil
}

// deriveRoot returns the root CA of a secret. Its name and key are the same in every process.
func deriveRoot(secret string) (*x509.Certificate, ed25519.PrivateKey, error) {
	seed, err := hkdf.Key(sha256.New, []byte(secret), nil, secretKeyInfo, ed25519.SeedSize)
	if err != nil {
		return nil, nil, err
	}
	key, template := ed25519.NewKeyFromSeed(seed), timeless(secretCAName, true)
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, nil, err
	}
	root, err := x509.ParseCertificate(der)
	return root, key, err
}

// timeless returns the template of a certificate that is valid whatever the clocks say. Expiry would protect nothing,
// because whoever has the secret can issue another certificate.
func timeless(name string, isCA bool) *x509.Certificate {
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: isCA, BasicConstraintsValid: true,
		NotBefore: time.Date(1900, time.January, 1, 0, 0, 0, 0, time.UTC),
		NotAfter:  time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC),
	}
}
