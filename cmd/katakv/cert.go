package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/base/authority"
)

const defaultCertDir = "certs"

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
			ca := certDir(dir).Files(caName)
			if err := certDir(dir).CreateCA(); err != nil {
				return err
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "Copy %s to every node and client. Keep %s secret.\nNext: "+
				"katakv cert node NAME HOST... --dir %s\n", ca.Cert, ca.Key, dir)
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
			return f.issue(cmd, authority.Subject{Name: args[0], Hosts: args[1:], Node: true})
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

// issue runs 'katakv cert node' and 'katakv cert client': it writes a certificate and key for subject, signed by the CA
// in --dir, and prints their paths and expiry. An invalid name is reported as a usage error.
func (f *certFlags) issue(cmd *cobra.Command, subject authority.Subject) error {
	if f.life <= 0 {
		return usagef("valid-for: %v is not a positive duration", f.life)
	}
	subject.Life = f.life
	if err := certDir(f.dir).Issue(subject); errors.Is(err, errCertName) {
		return &usageError{err}
	} else if err != nil {
		return err
	}
	files := certDir(f.dir).Files(subject.Name)
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s and %s are valid until %s.\n", files.Cert, files.Key,
		time.Now().Add(f.life).Format(time.DateOnly))
	return err
}
