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

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/base/authority"
	"github.com/katakv/katakv/internal/base/textfile"
	"github.com/katakv/katakv/internal/store/disk"
)

// File names in a directory of certificates.
const (
	defaultCertDir = "certs"
	authorityName  = "ca"
	certSuffix     = ".crt"
	keySuffix      = ".key"
)

// loopbackNames are in the certificate of every node, so that commands on its own machine can connect.
var loopbackNames = []string{"localhost", "127.0.0.1", "::1"}

type certFlags struct {
	dir  string
	life time.Duration
}

func newCertCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cert COMMAND",
		Short: "Create TLS certificates",
		Long: `Create a certificate authority (CA) and issue certificates for nodes and clients. Anyone with ca.key
can add nodes to the cluster, so do not store it on the nodes.

If you use your own CA, node certificates must allow both server and client authentication.`,
		Example: `  katakv cert ca
  katakv cert node n1 10.0.0.1 db1.example
  katakv cert client app
  katakv serve --data n1 --tls-cert certs/n1.crt --tls-key certs/n1.key --tls-ca certs/ca.crt`,
		RunE: group,
	}
	cmd.AddCommand(newCertCACommand(), newCertNodeCommand(), newCertClientCommand())
	return cmd
}

func newCertCACommand() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Create a certificate authority",
		Long: `Create a CA that is valid for ten years. Every node and client needs ca.crt. Only 'katakv cert'
needs ca.key.`,
		Example: `  katakv cert ca --dir certs`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := makeAuthority(dir); err != nil {
				return err
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s is for every node and client. Keep %s to yourself.\n"+
				"Next: katakv cert node NAME HOST... --dir %s\n",
				filepath.Join(dir, authorityName+certSuffix), filepath.Join(dir, authorityName+keySuffix), dir)
			return err
		},
	}
	cmd.Flags().StringVar(&dir, "dir", defaultCertDir, "output directory")
	return cmd
}

func newCertNodeCommand() *cobra.Command {
	var f certFlags
	cmd := &cobra.Command{
		Use:   "node NAME HOST...",
		Short: "Issue or renew a node certificate",
		Long: `Write NAME.crt and NAME.key. List every host name and IP address of the node, without ports. The
certificate always includes localhost. A running node reloads the files automatically.`,
		Example: `  katakv cert node n1 10.0.0.1 db1.example`,
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			hosts := slices.Concat(loopbackNames, args[1:])
			return f.issue(cmd, authority.Subject{Name: args[0], Hosts: hosts, Node: true})
		},
	}
	f.add(cmd)
	return cmd
}

func newCertClientCommand() *cobra.Command {
	var f certFlags
	cmd := &cobra.Command{
		Use:   "client NAME",
		Short: "Issue or renew a client certificate",
		Long: `Write NAME.crt and NAME.key for a client of nodes that run with --tls-auth-clients. A client
certificate cannot be used as a node certificate.`,
		Example: `  katakv cert client app`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.issue(cmd, authority.Subject{Name: args[0]})
		},
	}
	f.add(cmd)
	return cmd
}

func (f *certFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.dir, "dir", defaultCertDir, "directory that contains the CA and receives the new files")
	cmd.Flags().DurationVar(&f.life, "valid-for", authority.DefaultLife, "validity period")
}

func (f *certFlags) issue(cmd *cobra.Command, subject authority.Subject) error {
	if f.life <= 0 {
		return usagef("valid-for: a certificate lasts longer than %v", f.life)
	}
	subject.Life = f.life
	if err := issueCert(f.dir, subject); err != nil {
		return err
	}
	path := filepath.Join(f.dir, subject.Name)
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s and %s last until %s.\n", path+certSuffix, path+keySuffix,
		time.Now().Add(f.life).Format(time.DateOnly))
	return err
}

// makeAuthority creates a certificate authority in dir. It never replaces one, since all certificates that the old
// authority has issued would become invalid.
func makeAuthority(dir string) error {
	path := filepath.Join(dir, authorityName)
	for _, suffix := range []string{certSuffix, keySuffix} {
		if _, err := os.Lstat(path + suffix); err == nil {
			return fmt.Errorf("%s exists: move it away if you want another authority", path+suffix)
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("make a directory for certificates: %w", err)
	}
	host, _ := os.Hostname() // time and host in the name distinguish authorities
	now := time.Now()
	name := strings.TrimSpace("KataKV authority " + now.UTC().Format("2006-01-02 15:04:05") + " " + host)
	root, err := authority.New(name, now)
	if err != nil {
		return err
	}
	return writePair(path, root)
}

// issueCert issues a certificate with the authority in dir, and writes it there.
func issueCert(dir string, subject authority.Subject) error {
	if subject.Name == authorityName || subject.Name == "" ||
		subject.Name != filepath.Base(subject.Name) || strings.HasPrefix(subject.Name, ".") {
		return usagef("%q cannot be the name of a certificate's files", subject.Name)
	}
	path := filepath.Join(dir, authorityName)
	cert, err := textfile.Read(path + certSuffix)
	key, failed := textfile.Read(path + keySuffix)
	if err = errors.Join(err, failed); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("there is no authority in %s: make one with katakv cert ca --dir %s", dir, dir)
	} else if err != nil {
		return fmt.Errorf("read the authority: %w", err)
	}
	issued, err := authority.Pair{Cert: cert, Key: key}.Issue(subject, time.Now())
	if err != nil {
		return err
	}
	return writePair(filepath.Join(dir, subject.Name), issued)
}

// writePair writes a certificate and its private key, which only the owner of the file may read.
func writePair(path string, pair authority.Pair) error {
	err := disk.Replace(path+keySuffix, pair.Key, 0o600)
	if err == nil {
		err = disk.Replace(path+certSuffix, pair.Cert, 0o644)
	}
	if err != nil {
		return fmt.Errorf("write a certificate: %w", err)
	}
	return nil
}
