package main

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/katakv/katakv/internal/base/authority"
	"github.com/katakv/katakv/internal/base/tlsconfig"
)

// enableTLS sets up TLS for 'katakv up --tls': it issues one certificate that all local nodes share, adds it to their
// arguments, and returns the path of the CA certificate. The CA is kept in the cluster's directory and created only
// once, so that clients can keep trusting it.
func (f *upFlags) enableTLS() (ca string, err error) {
	path, err := filepath.Abs(filepath.Join(f.options.Dir, "tls"))
	if err != nil {
		return "", err
	}
	dir := certDir(path)
	files := dir.Files("node")
	if _, err := os.Stat(files.CA); errors.Is(err, fs.ErrNotExist) {
		if err := dir.CreateCA(); err != nil {
			return "", err
		}
	}
	// The certificate is renewed at each start, so that it does not expire.
	if err := dir.Issue(authority.Subject{Name: "node", Node: true}); err != nil {
		return "", err
	}
	if f.options.TLS, err = tlsconfig.Open(files, slog.New(slog.DiscardHandler)); err != nil {
		return "", err
	}
	f.options.ServeArgs = append(f.options.ServeArgs,
		"--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA)
	return files.CA, nil
}
