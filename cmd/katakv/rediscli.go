package main

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/rediscli"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/base/tlsconfig"
)

// redisCLIName is the name of a link to this program in the container images. Compose files that were written for Redis
// use it in their health checks.
const redisCLIName = "redis-cli"

// runRedisCLI runs the substitute for redis-cli and valkey-cli, and returns the exit code.
func runRedisCLI(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	setting := func(name string) string { return os.Getenv(config.EnvName(name)) }
	return rediscli.Run(ctx, rediscli.Process{
		Name: filepath.Base(os.Args[0]), Version: server.RedisVersion + " (KataKV " + version + ")",
		Stdin: os.Stdin, Stdout: stdout, Stderr: stderr,
		StdinIsTerminal: isTerminal(os.Stdin), StdoutIsTerminal: isTerminal(stdout),
		Getenv:  os.Getenv,
		NodeTLS: tlsconfig.Files{CA: setting("tls-ca"), Cert: setting("tls-cert"), Key: setting("tls-key")},

		FindNode: func() (port, password string) { return findClusterNode(ctx) },
	}, args)
}

// findClusterNode returns the plain port of a cluster's node that runs in this container of the katakv image, and the
// password that other commands would use. Both are empty if there is no such node, or if Redis's port is open.
func findClusterNode(ctx context.Context) (port, password string) {
	if !inImage() || isOpen(ctx, redisImageAddress) || !isOpen(ctx, serveAddresses.Plain) {
		return "", ""
	}
	_, port, _ = net.SplitHostPort(serveAddresses.Plain)
	flags := accessFlags{passwordFile: os.Getenv(config.EnvName(passwordFileVariable))}
	if a, err := flags.read(); err == nil { // otherwise the node answers NOAUTH
		password = a.password
	}
	return port, password
}
