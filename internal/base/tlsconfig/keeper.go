package tlsconfig

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/textfile"
)

// expiryNotice is how long before a certificate expires the log begins to warn.
const expiryNotice = 14 * 24 * time.Hour

// Files name the PEM files of a node.
type Files struct {
	Cert string // the certificate, followed by any intermediate ones
	Key  string // its private key
	CA   string // the certificates of the authority, with which those of others are checked
}

// Keeper holds the certificate, key and authority of a node, and reads them again after a change.
type Keeper struct {
	files   Files
	server  *ServerOptions // nil for a node's certificate
	log     *slog.Logger
	current atomic.Pointer[material]

	mu struct {
		sync.Mutex
		read     [sha256.Size]byte // hash of the files when they were last read
		checked  bool              // two reads in a row had that hash, and it was applied or reported
		notified time.Time         // time of the last warning about the certificate's expiry
	}
}

// material is the content of the files, ready to use.
type material struct {
	cert    tls.Certificate
	pool    *x509.CertPool
	expires time.Time

	// Configurations for connections from nodes, from clients, and from clients that need a certificate.
	nodes, clients, knownClients *tls.Config
}

// Open reads the files, for a node or for a program that connects to nodes. The error names the files.
func Open(files Files, log *slog.Logger) (*Keeper, error) {
	return open(&Keeper{files: files, log: log})
}

// open loads a new Keeper's TLS files for the first time. Unlike [Keeper.Refresh] it fails if they are unusable, since
// there are no earlier ones to keep.
func open(k *Keeper) (*Keeper, error) {
	m, sum, err := k.load()
	if err != nil {
		return nil, err
	}
	k.current.Store(m)
	// The contents count as applied, so that Refresh does not report them as a change.
	k.mu.read, k.mu.checked = sum, true
	k.warnOfExpiry()
	return k, nil
}

// ClientConfig returns a configuration for clients that trusts the nodes of the authority. The caller may change it.
func (k *Keeper) ClientConfig() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: k.current.Load().pool}
}

// Expiry returns when the current certificate expires, or a CA certificate that it depends on if that is earlier.
func (k *Keeper) Expiry() time.Time { return k.current.Load().expires }

// Refresh is called periodically to rotate certificates without a restart. It reads the TLS files again and applies
// them if they have changed. If they are unusable, it logs that once and keeps the previous ones.
func (k *Keeper) Refresh() {
	k.mu.Lock()
	defer k.mu.Unlock()
	m, sum, err := k.load()
	// Certificate, key and CA are replaced one after the other, so a single read may find a mix of old and new files.
	// New contents are applied or reported only when the next call finds them unchanged.
	if sum != k.mu.read {
		k.mu.read, k.mu.checked = sum, false
		return
	}
	if !k.mu.checked {
		k.mu.checked = true
		if err != nil {
			k.log.Error("failed to reload the TLS files: using the previous ones until they are corrected",
				"error", err)
			return
		}
		k.current.Store(m)
		k.mu.notified = time.Time{} // the new certificate may need its own warning of expiry
		k.log.Info("reloaded the TLS files", "cert", k.files.Cert, "until", m.expires)
	}
	k.warnOfExpiry()
}

// warnOfExpiry logs a warning once a day if the certificate expires within expiryNotice.
func (k *Keeper) warnOfExpiry() {
	now, expires := clock.Wall(), k.current.Load().expires
	if expires.Sub(now) < expiryNotice && now.Sub(k.mu.notified) > 24*time.Hour {
		k.mu.notified = now
		k.log.Warn("the TLS certificate expires soon: replace its files, which needs no restart", "cert", k.files.Cert,
			"until", expires)
	}
}

// load reads and parses the certificate, key and CA files. sum is a hash of their contents, by which [Keeper.Refresh]
// detects changes. It is also returned with an error. If k.server is set, the files are those of a port that serves
// only clients; otherwise they are a node's.
func (k *Keeper) load() (m *material, sum [sha256.Size]byte, err error) {
	var parts [3][]byte
	for i, path := range []string{k.files.Cert, k.files.Key, k.files.CA} {
		read := textfile.Read
		if i == len(parts)-1 && k.server != nil {
			read = k.server.readCAs
		}
		data, failed := read(path)
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("TLS: %w", failed))
			// The error takes the file's place in the hash, so that each different failure is reported once.
			data = []byte(failed.Error())
		}
		parts[i] = data
	}
	sum = sha256.Sum256(bytes.Join(parts[:], []byte{0}))
	if err != nil {
		return nil, sum, err
	}
	if k.server != nil {
		m, err = k.server.parse(parts[0], parts[1], parts[2])
	} else {
		m, err = parse(parts[0], parts[1], parts[2])
	}
	if err != nil {
		err = fmt.Errorf("TLS files %s, %s and %s: %w", k.files.Cert, k.files.Key, k.files.CA, err)
	}
	return m, sum, err
}

// parse builds a node's TLS configurations from PEM data: one for connections from other nodes, one for clients, and
// one for clients that must present a certificate. It first verifies the node's own certificate as other nodes will, so
// that a wrong one is rejected when it is loaded.
func parse(cert, key, ca []byte) (*material, error) {
	m := &material{pool: x509.NewCertPool()}
	if !m.pool.AppendCertsFromPEM(ca) {
		return nil, errors.New("the CA file contains no certificate")
	}
	var err error
	if m.cert, err = tls.X509KeyPair(cert, key); err != nil {
		return nil, err
	}
	if m.expires, err = m.checkNode(m.cert.Leaf, m.cert.Certificate[1:]); err != nil {
		return nil, fmt.Errorf("invalid node certificate for this CA: %w", Explain(err))
	}
	base := tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{m.cert}, ClientCAs: m.pool}
	m.clients, m.knownClients, m.nodes = base.Clone(), base.Clone(), base.Clone()
	m.knownClients.ClientAuth = tls.RequireAndVerifyClientCert
	m.nodes.ClientAuth = tls.RequireAndVerifyClientCert
	m.nodes.SessionTicketsDisabled = true // check the certificate each time; connections are rare, since they last
	// crypto/tls checks only for client authentication, which the certificate of an ordinary client passes too. A
	// node's certificate must also allow server authentication.
	m.nodes.VerifyConnection = func(state tls.ConnectionState) error {
		var between [][]byte
		for _, c := range state.PeerCertificates[1:] {
			between = append(between, c.Raw)
		}
		_, err := m.checkNode(state.PeerCertificates[0], between)
		return err
	}
	return m, nil
}

// checkNode verifies that leaf is a node's certificate: signed by the CA, and valid for both server and client
// authentication. between are the intermediate certificates. It returns when the longest-lived chain expires; a chain
// expires with its earliest certificate.
func (m *material) checkNode(leaf *x509.Certificate, between [][]byte) (expires time.Time, _ error) {
	others := x509.NewCertPool()
	for _, raw := range between {
		if c, err := x509.ParseCertificate(raw); err == nil {
			others.AddCert(c)
		}
	}
	// Verify accepts a chain that allows any one of KeyUsages, so each usage needs a call of its own.
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		options := x509.VerifyOptions{
			Roots: m.pool, Intermediates: others, CurrentTime: clock.Wall(),
			KeyUsages: []x509.ExtKeyUsage{usage},
		}
		chains, err := leaf.Verify(options)
		if err != nil {
			return time.Time{}, err
		}
		for _, chain := range chains {
			first := slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
			if first.NotAfter.After(expires) {
				expires = first.NotAfter
			}
		}
	}
	return expires, nil
}
