package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/base/authority"
	"github.com/katakv/katakv/internal/base/textfile"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/store/disk"
)

// caName is the name of the certificate authority's files.
const caName = "ca"

// errCertName rejects a subject whose name is reserved, or is not a plain file name.
var errCertName = errors.New("is not a valid certificate name: use a plain file name other than ca")

// certDir is the path of a directory with a certificate authority and the certificates that it has issued.
type certDir string

// Files returns the paths of the named certificate, its key, and the CA certificate.
func (d certDir) Files(name string) tlsconfig.Files {
	path := filepath.Join(string(d), name)
	return tlsconfig.Files{Cert: path + ".crt", Key: path + ".key", CA: filepath.Join(string(d), caName+".crt")}
}

// loopbackNames are in the certificate of every node, so that commands on its own machine can connect.
var loopbackNames = []string{"localhost", "127.0.0.1", "::1"}

// CreateCA creates a certificate authority. It never replaces one, since all certificates that the old
// authority has issued would become invalid.
func (d certDir) CreateCA() error {
	ca := d.Files(caName)
	for _, path := range []string{ca.Cert, ca.Key} {
		if _, err := os.Lstat(path); err == nil {
			return fmt.Errorf("%s exists: move it away to create a new CA", path)
		}
	}
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return fmt.Errorf("create a directory for certificates: %w", err)
	}
	host, _ := os.Hostname() // time and host in the name distinguish authorities
	now := time.Now()
	name := strings.TrimSpace("KataKV authority " + now.UTC().Format("2006-01-02 15:04:05") + " " + host)
	root, err := authority.New(name, now)
	if err != nil {
		return err
	}
	return writePair(ca, root)
}

// Issue writes a new certificate and key, signed by the directory's CA, and replaces any of the same name. The
// subject's name becomes the file name, so it must neither leave the directory nor overwrite the CA's own files.
func (d certDir) Issue(subject authority.Subject) error {
	if subject.Name == caName || subject.Name == "" ||
		subject.Name != filepath.Base(subject.Name) || strings.HasPrefix(subject.Name, ".") {
		return fmt.Errorf("%q %w", subject.Name, errCertName)
	}
	if subject.Node {
		subject.Hosts = slices.Concat(loopbackNames, subject.Hosts)
	}
	ca := d.Files(caName)
	cert, err := textfile.Read(ca.Cert)
	key, failed := textfile.Read(ca.Key)
	if err = errors.Join(err, failed); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("no CA found in %s: create one with katakv cert ca --dir %s", d, d)
	} else if err != nil {
		return fmt.Errorf("read the CA: %w", err)
	}
	issued, err := authority.Pair{Cert: cert, Key: key}.Issue(subject, time.Now())
	if err != nil {
		return err
	}
	return writePair(d.Files(subject.Name), issued)
}

// writePair writes a certificate and its private key, which only the owner of the file may read.
func writePair(files tlsconfig.Files, pair authority.Pair) error {
	err := disk.Replace(files.Key, pair.Key, 0o600)
	if err == nil {
		err = disk.Replace(files.Cert, pair.Cert, 0o644)
	}
	if err != nil {
		return fmt.Errorf("write a certificate: %w", err)
	}
	return nil
}
