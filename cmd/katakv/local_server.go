package main

import (
	"cmp"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/contact"
	"github.com/katakv/katakv/cmd/katakv/daemon"
)

// redisCLIVariable has the password for redis-cli.
const redisCLIVariable = "REDISCLI_AUTH"

// useLocalServer fills in what the user has not given from the container's redis-server, if the command is for that
// server. A command with an address of its own never gets the server's password.
func (a *access) useLocalServer(cmd *cobra.Command) error {
	if addr := cmd.Flag("addr"); addr == nil || addr.Changed || os.Getenv(config.EnvName(addrVariable)) != "" ||
		!config.IsRedisImage(os.LookupEnv) {
		return nil
	}
	server := contact.Find(daemon.Instance())
	if server == nil || a.tls != nil && !server.TLS {
		return nil
	}
	a.password = cmp.Or(a.password, string(server.Password), os.Getenv(redisCLIVariable))
	if a.tls == nil && server.CertFile != "" {
		if configuredHTTPAddress() != "" { // that port has no TLS, and one command cannot mix both
			return nil
		}
		var err error
		if a.tls, err = server.ClientTLS(); err != nil {
			return fmt.Errorf("%w: pass --tls-ca, --tls-cert and --tls-key, or give the server a unixsocket", err)
		}
	}
	a.localServer = server.Address
	return nil
}
