package config

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/katakv/katakv/internal/base/textfile"
	"github.com/katakv/katakv/internal/base/tlsconfig"
)

const (
	// SecretVariable has the cluster secret. Like PasswordVariable, it has no flag.
	SecretVariable = "cluster-secret"
	// SecretFileSetting names a file with the cluster secret. It overrides SecretVariable.
	SecretFileSetting = "cluster-secret-file"

	// maxSecretFileBytes is ample for all secrets of a rotation, and ends the read of a device such as /dev/urandom.
	maxSecretFileBytes = 16 << 10
)

// PeersAuthenticate reports whether the peer port accepts only processes with the cluster secret or a node certificate.
func (c *Config) PeersAuthenticate() bool {
	return c.hasSecret() && c.SecretMode == tlsconfig.Require || c.Secured() && c.TLSMode == tlsconfig.Require
}

func (c *Config) hasSecret() bool { return c.Secret != nil || c.SecretFile != "" }

// LoadSecret returns the cluster secret from file or, if that is "", from the environment. It is nil without either.
func LoadSecret(file string, lookup func(string) (string, bool)) (*tlsconfig.Secret, error) {
	c := Config{SecretFile: file}
	err := errors.Join(c.applySecretVariable(lookup), c.ReadSecretFile())
	return c.Secret, err
}

// applySecretVariable sets Secret from the environment, unless a file overrides that.
func (c *Config) applySecretVariable(lookup func(string) (string, bool)) (err error) {
	text, set := lookup(EnvName(SecretVariable))
	if !set || text == "" || c.SecretFile != "" {
		return nil
	}
	if c.Secret, err = tlsconfig.ParseSecret(text); err != nil {
		return fmt.Errorf("$%s: %w", EnvName(SecretVariable), err)
	}
	return nil
}

// ReadSecretFile sets Secret from SecretFile, if there is one. [Values.Load] leaves that to the server, because
// commands that only look for its addresses may not be allowed to read the file.
func (c *Config) ReadSecretFile() error {
	if c.SecretFile == "" {
		return nil
	}
	text, err := readSecretText(c.SecretFile)
	if err == nil {
		c.Secret, err = tlsconfig.ParseSecret(text)
	}
	// The path is omitted, since it may be the secret itself in the wrong variable.
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		err = fmt.Errorf("cannot read the file: %w", failed.Err)
	}
	if err != nil {
		return invalid(SecretFileSetting, "%w", err)
	}
	return nil
}

func readSecretText(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxSecretFileBytes+1))
	if len(data) > maxSecretFileBytes {
		return "", fmt.Errorf("the file is larger than %d bytes", maxSecretFileBytes)
	}
	return string(textfile.Decode(data)), err
}
