package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"

	"github.com/katakv/katakv/internal/base/textfile"
)

// ServerOptions describe a port that serves only clients. Unlike a node's certificate, its certificate may come from
// any CA, since the CA files only verify clients.
type ServerOptions struct {
	// CADir has CA certificates in addition to those of [Files.CA]. Either may be empty.
	CADir                  string
	ClientAuth             tls.ClientAuthType
	MinVersion, MaxVersion uint16
	Ciphers                []uint16
}

// OpenServer is [Open] for a port that serves only clients.
func OpenServer(files Files, options ServerOptions, log *slog.Logger) (*Keeper, error) {
	return open(&Keeper{files: files, server: &options, log: log})
}

// hashedName matches the links that `openssl rehash` creates. OpenSSL trusts no other files of a CA directory.
var hashedName = regexp.MustCompile(`^[0-9a-f]{8}\.[0-9]+$`)

// readCAs returns the CA certificates that verify clients, as concatenated PEM: the CA file, and the files in CADir
// that have OpenSSL's hashed names. Both sources are optional.
func (o *ServerOptions) readCAs(file string) (all []byte, err error) {
	if file != "" {
		if all, err = textfile.Read(file); err != nil {
			return nil, err
		}
	}
	if o.CADir == "" {
		return all, nil
	}
	entries, err := os.ReadDir(o.CADir)
	for _, entry := range entries {
		if hashedName.MatchString(entry.Name()) {
			data, _ := textfile.Read(filepath.Join(o.CADir, entry.Name())) // a dangling link adds no CA
			all = append(append(all, '\n'), data...)
		}
	}
	return all, err
}

// parse builds the TLS configuration of a port that serves only clients, from PEM data. Unlike a node's certificate,
// the port's certificate is not verified against the CAs: those only verify clients, so they may be missing if clients
// present no certificates.
func (o *ServerOptions) parse(cert, key, ca []byte) (*material, error) {
	m := &material{pool: x509.NewCertPool()}
	if !m.pool.AppendCertsFromPEM(ca) && o.ClientAuth != tls.NoClientCert {
		return nil, errors.New("found no CA certificate with which to verify clients")
	}
	var err error
	if m.cert, err = tls.X509KeyPair(cert, key); err != nil {
		return nil, err
	}
	m.expires = m.cert.Leaf.NotAfter
	m.clients = &tls.Config{
		Certificates: []tls.Certificate{m.cert}, ClientCAs: m.pool, ClientAuth: o.ClientAuth,
		MinVersion: max(o.MinVersion, tls.VersionTLS12), MaxVersion: o.MaxVersion, CipherSuites: o.Ciphers,
	}
	return m, nil
}
