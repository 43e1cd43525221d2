package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"
)

// Error says why TLS with the other side failed. The text is the same for each repetition, so that a log can leave
// repetitions out.
type Error struct {
	text string
	err  error
}

var errNoTLS = NewError("it does not use TLS: enable TLS there, or use --tls-mode prefer")

// secretAdvice allows for a node of another deployment, which the same secret would let into this cluster.
const secretAdvice = ": if it belongs to this cluster, correct KATAKV_CLUSTER_SECRET; if it belongs to another " +
	"deployment, keep the secrets different, and give the nodes unique names"

var (
	errOtherSecret = NewError("it has a different cluster secret" + secretAdvice)
	errNoSecret    = NewError("it has no cluster secret" + secretAdvice)
	errNoHandshake = NewError("it did not answer the TLS handshake: it is stopping, or has no cluster secret")
)

// NewError returns an error that was found without package tls.
func NewError(text string) *Error { return &Error{text: text} }

// Error implements error.
func (e *Error) Error() string { return e.text }

// Unwrap returns the error of package tls, if there is one.
func (e *Error) Unwrap() error { return e.err }

// Explain turns a TLS handshake or certificate error into an [*Error] with advice for operators. In its texts, "it" is
// the peer. Explain returns other errors unchanged.
func Explain(err error) error {
	var (
		unknown x509.UnknownAuthorityError
		invalid x509.CertificateInvalidError
		verify  *tls.CertificateVerificationError
		host    x509.HostnameError
		record  tls.RecordHeaderError
		remote  *net.OpError
	)
	switch {
	case errors.As(err, &unknown):
		return &Error{"its certificate is not signed by a trusted CA: check --tls-ca", err}
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return &Error{"its certificate has expired or is not yet valid: renew it, or correct the clock", err}
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return &Error{
			"its certificate is not a node certificate: it must allow both server and client authentication",
			err,
		}
	case errors.As(err, &host) && isDerived(host.Certificate):
		return &Error{"it requires the cluster secret: set KATAKV_CLUSTER_SECRET", err}
	case errors.As(err, &host):
		return &Error{"its certificate is for other addresses: " + host.Error(), err}
	case errors.As(err, &verify):
		return &Error{"its certificate: " + verify.Err.Error(), err}
	case errors.As(err, &remote) && remote.Op == "remote error":
		return &Error{fmt.Sprintf("the peer rejected this certificate or the TLS handshake: %v", remote.Err), err}
	case errors.As(err, &record):
		return &Error{"it does not use TLS", err}
	}
	return err
}

// isDerived reports whether a certificate claims to come from a cluster secret.
func isDerived(cert *x509.Certificate) bool { return slices.Contains(cert.DNSNames, secretHost) }

// isNoTLS reports whether a handshake failed as it does if the other side does not support TLS.
func isNoTLS(err error) bool {
	var record tls.RecordHeaderError
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) ||
		errors.Is(err, syscall.EPIPE) || errors.As(err, &record)
}
