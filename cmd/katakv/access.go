package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/raft/transport"
)

// accessFlags are the flags for TLS and authentication. The password has no flag, only a variable or a file: every user
// of the machine can read the arguments of a process.
type accessFlags struct {
	files        tlsconfig.Files
	user         string
	passwordFile string
}

// access is what accessFlags.read makes of the flags. [accessOf] returns it from a command's context.
type access struct {
	tls            *tls.Config // nil without TLS
	files          tlsconfig.Files
	user, password string
	// localServer is the address of the container's redis-server, if the command is for that server.
	localServer string
}

type accessKey struct{}

// addAccess adds the TLS and authentication flags to a command. It wraps the command's RunE, which must be set already,
// so that the certificate and password files are read first. The result is stored in the command's context, where
// [accessOf] and the requests of package adminapi find it.
func addAccess(cmd *cobra.Command) {
	f := &accessFlags{}
	addVariable(cmd, &f.files.CA, "tls-ca", "CA certificate file; enables TLS")
	addVariable(cmd, &f.files.Cert, "tls-cert", "client certificate file, if the nodes require one")
	addVariable(cmd, &f.files.Key, "tls-key", "private key file for --tls-cert")
	f.addUser(cmd)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		a, err := f.read()
		if err != nil {
			return &usageError{err}
		}
		if err := a.useLocalServer(cmd); err != nil {
			return err
		}
		ctx := context.WithValue(cmd.Context(), accessKey{}, a)
		options := adminapi.ClientOptions{
			TLS: a.tls, User: a.user, Password: a.password, RedisPassword: os.Getenv(redisCLIVariable),
		}
		cmd.SetContext(adminapi.WithClientOptions(ctx, options))
		return run(cmd, args)
	}
}

// addUser adds the flags with which a command authenticates.
func (f *accessFlags) addUser(cmd *cobra.Command) {
	addVariable(cmd, &f.user, userVariable,
		"user to authenticate as, with the password from $"+config.EnvName(passwordVariable))
	addVariable(cmd, &f.passwordFile, passwordFileVariable, "read the password from this file")
}

// addVariable adds a flag whose default is the value of an environment variable.
func addVariable(cmd *cobra.Command, into *string, name, usage string) {
	env := config.EnvName(name)
	cmd.Flags().StringVar(into, name, os.Getenv(env), usage+" [$"+env+"]")
	cmd.Flags().Lookup(name).DefValue = "" // the help must not depend on the environment
}

// passwordHint returns advice on the authentication flags, to append to an error message, if err says that a password
// is missing or wrong. It recognizes the errors of both the HTTP port and the Redis ports. Otherwise it returns "".
func passwordHint(err error) string {
	reply, ok := errors.AsType[*client.ReplyError](err)
	if _, wanted := adminapi.Refused(err); !wanted && (!ok || reply.Prefix != "NOAUTH" && reply.Prefix != "WRONGPASS") {
		return ""
	}
	return fmt.Sprintf("\nPass the password with --%s or $%s. For a user other than default, add --%s.",
		passwordFileVariable, config.EnvName(passwordVariable), userVariable)
}

// read loads the password and the TLS configuration that the flags name, and rejects incomplete combinations. A
// password file overrides the environment variable. Only --tls-ca enables TLS.
func (f *accessFlags) read() (*access, error) {
	a := &access{files: f.files, user: f.user, password: os.Getenv(config.EnvName(passwordVariable))}
	if f.passwordFile != "" {
		var err error
		if a.password, err = tlsconfig.ReadPassword(passwordFileVariable, f.passwordFile); err != nil {
			return nil, err
		}
	}
	if a.user != "" && a.password == "" {
		return nil, fmt.Errorf("no password for user %s: set $%s or pass --%s",
			a.user, config.EnvName(passwordVariable), passwordFileVariable)
	}
	if f.files.CA == "" {
		if f.files != (tlsconfig.Files{}) {
			return nil, errors.New("--tls-cert and --tls-key require --tls-ca")
		}
		return a, nil
	}
	var err error
	a.tls, err = tlsconfig.ReadClientConfig(f.files, "tls-")
	return a, err
}

// accessOf returns what the command's accessFlags say. For commands without these flags that is no TLS and no user.
func accessOf(ctx context.Context) *access {
	if a, ok := ctx.Value(accessKey{}).(*access); ok {
		return a
	}
	return &access{}
}

// clientOptions returns the options for connections to Redis ports.
func clientOptions(ctx context.Context, timeout time.Duration) client.Options {
	a := accessOf(ctx)
	return client.Options{Timeout: timeout, TLS: a.tls, User: a.user, Password: a.password}
}

// addNodeAccess is [addAccess] for commands that use [nodeDialer].
func addNodeAccess(cmd *cobra.Command) {
	addVariable(cmd, new(string), config.SecretFileSetting,
		"read the cluster secret from this file instead of $"+config.EnvName(config.SecretVariable))
	addAccess(cmd)
}

// nodeDialer returns the dial function for peer ports, for commands that talk to nodes as another node would. It uses
// the cluster secret if there is one. Otherwise TLS requires a node's certificate in --tls-cert.
func nodeDialer(cmd *cobra.Command) (transport.DialFunc, error) {
	secret, err := config.LoadSecret(cmd.Flag(config.SecretFileSetting).Value.String(), os.LookupEnv)
	if err != nil {
		return nil, &usageError{err}
	}
	if secret != nil {
		return func(ctx context.Context, address string) (net.Conn, error) {
			return secret.Dial(ctx, address, transport.DialTCP, nil)
		}, nil
	}
	files := accessOf(cmd.Context()).files
	if files == (tlsconfig.Files{}) {
		return transport.DialTCP, nil
	}
	if files.Cert == "" {
		return nil, usagef("peer ports require a node certificate or the cluster secret: " +
			"pass --tls-cert and --tls-key, or --cluster-secret-file")
	}
	keeper, err := tlsconfig.Open(files, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, address string) (net.Conn, error) {
		return keeper.Dial(ctx, tlsconfig.Require, address, transport.DialTCP)
	}, nil
}
