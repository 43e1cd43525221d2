package contact

import (
	"crypto/tls"
	"fmt"

	"github.com/katakv/katakv/internal/base/tlsconfig"
)

// Details say how to connect to a server's plain port.
type Details struct {
	// Address is HOST:PORT, or the absolute path of a Unix socket. TLS says whether it accepts TLS.
	Address string
	TLS     bool
	// Password is that of the default user, if the configuration has it.
	Password []byte
	// CertFile and KeyFile are set if Address is Redis's tls-port.
	CertFile, KeyFile string
	// NeedsClientCert says that the tls-port requires a client certificate.
	NeedsClientCert bool
}

// ClientTLS returns the configuration for Redis's tls-port. It trusts only the server's own certificate, which rarely
// names a loopback address. Like a replica of Redis, it presents that same certificate if the port requires one.
func (d *Details) ClientTLS() (*tls.Config, error) {
	config, err := tlsconfig.ReadClientConfig(tlsconfig.Files{Cert: d.CertFile, Key: d.KeyFile}, "the server's tls-")
	if err != nil {
		return nil, err
	}
	own := config.Certificates[0].Leaf
	if !d.NeedsClientCert {
		config.Certificates = nil
	}
	config.InsecureSkipVerify = true // VerifyConnection replaces the checks of issuer and name
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if !state.PeerCertificates[0].Equal(own) {
			return fmt.Errorf("the server's certificate is not the one in %s", d.CertFile)
		}
		return nil
	}
	return config, nil
}
