package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"
)

const (
	// rootLife is how long an authority is valid. A new authority means new files on every node.
	rootLife = 10 * 365 * 24 * time.Hour

	// DefaultLife is how long a certificate is valid by default.
	DefaultLife = 365 * 24 * time.Hour

	// slack makes certificates valid a little earlier, so that they can be used at once although clocks differ.
	slack = 5 * time.Minute
)

// Pair is a certificate and its private key, both in PEM.
type Pair struct{ Cert, Key []byte }

// Subject describes the node or client that gets a certificate.
type Subject struct {
	// Name is the certificate's common name.
	Name string
	// Hosts are the names and IP addresses under which a node is reached.
	Hosts []string
	// Node makes it the certificate of a node. Without it the certificate is that of a client, and nodes do not accept
	// its owner as a node.
	Node bool
	// Life is how long the certificate is valid; zero means DefaultLife.
	Life time.Duration
}

// New creates a self-signed certificate authority (CA) for a cluster's TLS. It can sign certificates of nodes and
// clients, but no intermediate CAs.
func New(name string, now time.Time) (Pair, error) {
	return create(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-slack), NotAfter: now.Add(rootLife),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, nil, nil)
}

// Issue creates a key and a TLS certificate for a node or a client, signed by the CA p. It fails if the certificate
// would outlive the CA. Every certificate allows client authentication, since nodes also dial each other. Only a node's
// allows server authentication, which distinguishes nodes from clients.
func (p Pair) Issue(s Subject, now time.Time) (Pair, error) {
	parent, key, err := p.parse()
	if err != nil {
		return Pair{}, err
	}
	if s.Life == 0 {
		s.Life = DefaultLife
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: s.Name}, NotBefore: now.Add(-slack), NotAfter: now.Add(s.Life),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if template.NotAfter.After(parent.NotAfter) {
		return Pair{}, fmt.Errorf("the CA expires at %v, before the certificate would: "+
			"shorten --valid-for or create a new CA", parent.NotAfter)
	}
	if s.Node {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, host := range s.Hosts {
		if ip, err := netip.ParseAddr(host); err == nil {
			template.IPAddresses = append(template.IPAddresses, ip.Unmap().AsSlice())
		} else if host == "" || strings.ContainsAny(host, ":/ @") {
			return Pair{}, fmt.Errorf("%q is neither a name nor an IP address: leave the port out", host)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return create(template, parent, key)
}

// create generates an ECDSA key and a certificate for it from the template, signed by the CA parent with its key
// signer, and returns both in PEM. If parent is nil, the certificate is self-signed, as that of a new CA is.
func create(template, parent *x509.Certificate, signer *ecdsa.PrivateKey) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, fmt.Errorf("generate a key: %w", err)
	}
	if parent == nil {
		parent, signer = template, key
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	if err != nil {
		return Pair{}, fmt.Errorf("create a certificate: %w", err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, fmt.Errorf("encode a key: %w", err)
	}
	return Pair{
		Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		Key:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}, nil
}

// parse decodes the certificate and private key of a CA that New has created, so that Issue can sign with them. It
// rejects a certificate that is not a CA's, and a key that does not belong to the certificate.
func (p Pair) parse() (*x509.Certificate, *ecdsa.PrivateKey, error) {
	cert, _ := pem.Decode(p.Cert)
	key, _ := pem.Decode(p.Key)
	if cert == nil || key == nil {
		return nil, nil, errors.New("the CA certificate or key is not in PEM format")
	}
	parent, err := x509.ParseCertificate(cert.Bytes)
	if err != nil {
		return nil, nil, fmt.Errorf("parse the CA certificate: %w", err)
	}
	private, err := x509.ParsePKCS8PrivateKey(key.Bytes)
	if err != nil {
		return nil, nil, fmt.Errorf("parse the CA key: %w", err)
	}
	signer, ok := private.(*ecdsa.PrivateKey)
	if !ok || !parent.IsCA || !signer.PublicKey.Equal(parent.PublicKey) {
		return nil, nil, errors.New("the certificate and key are not a CA from 'katakv cert ca'")
	}
	return parent, signer, nil
}
