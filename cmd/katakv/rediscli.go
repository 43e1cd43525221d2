package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/base/secure"
)

// redisCLIName is the name of a link to this program in the container image. Compose files that were written for Redis
// use it in their health checks.
const redisCLIName = "redis-cli"

// runRedisCLI sends one command, and returns the exit code. As with redis-cli, an error reply is a failure only with
// -e: health checks commonly omit the password.
func runRedisCLI(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := flag.NewFlagSet("KataKV's redis-cli, which sends one command", flag.ContinueOnError)
	flags.SetOutput(stderr)
	host, port := flags.String("h", "127.0.0.1", "host"), flags.String("p", "6379", "port")
	strict := flags.Bool("e", false, "exit with 1 after an error reply")
	var options client.Options
	flags.StringVar(&options.User, "user", "", "user")
	flags.StringVar(&options.Password, "a", "", "password [$REDISCLI_AUTH]")
	flags.StringVar(&options.Password, "pass", "", "same as -a")
	flags.Bool("raw", false, "no effect")
	flags.Bool("no-auth-warning", false, "no effect")
	options.Password = os.Getenv("REDISCLI_AUTH")
	if flags.Parse(args) != nil {
		return exitFailure
	}
	if flags.NArg() == 0 {
		flags.Usage()
		return exitFailure
	}
	var command []any
	for _, arg := range flags.Args() {
		command = append(command, arg)
	}
	var reply client.Value
	conn, err := dialWithNodeTLS(ctx, net.JoinHostPort(*host, *port), options)
	if err == nil {
		defer conn.Close()
		reply, err = conn.Do(ctx, command...)
	}
	if err == nil {
		printRaw(stdout, reply)
		return exitOK
	}
	_, _ = fmt.Fprintln(stderr, err)
	if _, replied := errors.AsType[*client.ReplyError](err); replied && !*strict {
		return exitOK
	}
	return exitFailure
}

// dialWithNodeTLS uses TLS if the environment configures it for the node, so enabling TLS breaks no health check.
func dialWithNodeTLS(ctx context.Context, address string, options client.Options) (conn *client.Conn, err error) {
	variable := func(name string) string { return os.Getenv(config.EnvName(name)) }
	files := secure.Files{CA: variable("tls-ca"), Cert: variable("tls-cert"), Key: variable("tls-key")}
	if files.CA != "" {
		if options.TLS, err = secure.ReadClientConfig(files, "tls-"); err != nil {
			return nil, err
		}
	}
	return client.Dial(ctx, address, options)
}

// printRaw writes each string or number of a reply on its own line.
func printRaw(w io.Writer, reply client.Value) {
	if len(reply.Elems) == 0 {
		_, _ = fmt.Fprintln(w, reply.Text())
	}
	for _, element := range reply.Elems {
		printRaw(w, element)
	}
}
