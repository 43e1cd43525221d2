package tlsconfig

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"github.com/katakv/katakv/internal/base/textfile"
)

// ReadClientConfig reads a client's TLS files. Without a CA file it trusts the system's CAs. Errors name the flags
// ca, cert and key with the given prefix.
func ReadClientConfig(files Files, prefix string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if files.CA != "" {
		authorities, err := textfile.Read(files.CA)
		if err != nil {
			return nil, fmt.Errorf("%sca: %w", prefix, err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(authorities) {
			return nil, fmt.Errorf("%sca: %s contains no certificate", prefix, files.CA)
		}
	}
	if files.Cert != "" || files.Key != "" {
		cert, certErr := textfile.Read(files.Cert)
		key, keyErr := textfile.Read(files.Key)
		pair, err := tls.X509KeyPair(cert, key)
		if err := cmp.Or(certErr, keyErr, err); err != nil {
			return nil, fmt.Errorf("%scert and %skey: %w", prefix, prefix, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// ReadPassword reads a password from the file that a flag names, without trailing newlines.
func ReadPassword(flag, file string) (string, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	return string(bytes.TrimRight(text, "\r\n")), nil
}

// ReadNewPassword reads a password that is to be set from the file that a flag names. Without a file it returns "".
func ReadNewPassword(flag, file string) (string, error) {
	if file == "" {
		return "", nil
	}
	password, err := ReadPassword(flag, file)
	if err == nil && password == "" {
		err = fmt.Errorf("%s: %s contains no password", flag, file)
	}
	return password, err
}
