package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/placement"
)

// serveAddresses are the default ports of 'katakv serve'.
var serveAddresses = placement.Addresses{Cluster: "127.0.0.1:7200", Plain: "127.0.0.1:7300", HTTP: "127.0.0.1:7400"}

// redisImageAddress is the default port of the katakv-redis image, in which it cannot belong to a Redis.
const redisImageAddress = "127.0.0.1:6379"

// localDialTimeout bounds the check whether a port of this machine is open.
const localDialTimeout = time.Second

// addressDefault is the end of the help of --addr.
const addressDefault = " (default: the local server, else 'katakv up')"

// addAddresses adds --addr for a list of nodes. Before the command runs, the addresses are resolved to one of the
// accepted ports, preferably the first. Call it before [addAccess], whose flags the resolver needs.
func addAddresses(cmd *cobra.Command, into *[]string, accept ...discovery.Port) {
	cmd.Flags().StringSliceVar(into, "addr", nil, "client ports of one or more nodes, HOST:PORT,..."+addressDefault)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		*into, _ = resolveAddresses(cmd.Context(), cmd.ErrOrStderr(), discovery.Resolver{Accept: accept}, *into)
		return run(cmd, args)
	}
}

// resolveAddresses translates the addresses that the user gave, which may be any client ports, into the kind of port
// that the command needs. Without any, it looks for a local node. It writes a warning for each address that is probably
// unusable. answered is false if some address accepted no connection, so that resolving it again later may give a
// better result.
func resolveAddresses(
	ctx context.Context, stderr io.Writer, resolver discovery.Resolver, given []string,
) (addresses []string, answered bool) {
	if local := accessOf(ctx).localServer; len(given) == 0 && local != "" {
		given = []string{local}
	} else if len(given) == 0 {
		given = []string{defaultAddress(ctx, resolver.Accept[0], serveAddresses, upAddresses())}
	}
	for _, address := range given {
		addresses = append(addresses, withoutScheme(strings.TrimSpace(address)))
	}
	resolver.TLS, answered = accessOf(ctx).tls, true
	for i, result := range resolver.ResolveAll(ctx, addresses) {
		addresses[i], answered = result.Address, answered && result.Answered
		// The local server does not announce its ports while it loads Redis's files.
		if result.Tunneled || resolver.Tunnel && !result.Announced && result.Address == accessOf(ctx).localServer {
			addresses[i] = adminapi.UseRedisPort(ctx, result.Address)
		}
		if result.Problem != nil {
			_, _ = fmt.Fprintf(stderr, "katakv: %v\n", result.Problem)
		}
	}
	return addresses, answered
}

// withoutScheme turns a URL such as http://HOST:PORT/ into HOST:PORT.
func withoutScheme(address string) string {
	for _, scheme := range []string{"http://", "https://", "redis://", "rediss://", "unix://"} {
		if rest, ok := strings.CutPrefix(address, scheme); ok {
			return strings.TrimSuffix(rest, "/")
		}
	}
	return address
}

// upAddresses returns where the nodes of 'katakv up' may be: those of the cluster in the current directory, then those
// with the default ports.
func upAddresses() []placement.Addresses {
	return append(localcluster.Addresses(defaultUpDir), localcluster.DefaultAddresses(defaultFirstPort)...)
}

// defaultAddress chooses the node for a command without --addr, by probing local ports. It prefers a running 'katakv
// serve', then $KATAKV_ADDR, then other ports of a local node, then the nodes of 'katakv up'. A user who has set
// $KATAKV_ADDR does not mean those nodes, so they are not tried then. If nothing is open, it returns the default port
// of serve.
func defaultAddress(
	ctx context.Context, port discovery.Port, serve placement.Addresses, up []placement.Addresses,
) string {
	if isOpen(ctx, port.In(serve)) {
		return port.In(serve)
	}
	if address := os.Getenv(config.EnvName(addrVariable)); address != "" {
		return address
	}
	// The resolver finds a single node's plain port through its HTTP port. Port 6379 is not tried, because it may
	// belong to a Redis.
	if isOpen(ctx, serve.HTTP) {
		return serve.HTTP
	}
	if address := configuredHTTPAddress(); address != "" && isOpen(ctx, address) {
		return address
	}
	if config.IsRedisImage(os.LookupEnv) && isOpen(ctx, redisImageAddress) {
		return redisImageAddress
	}
	for _, node := range up {
		if isOpen(ctx, port.In(node)) {
			return port.In(node)
		}
	}
	return port.In(serve)
}

// configuredHTTPAddress returns the address at which to reach the HTTP port of a node that was started with this
// process's environment, as for a container's health check. It looks where the node does, in the same order: the
// command line of the container's main process, the variable, then the configuration file. It returns "" if nothing
// configures that port.
func configuredHTTPAddress() string {
	const setting = "http-listen"
	listen := os.Getenv(config.EnvName(setting))
	if inImage() {
		listen = cmp.Or(containerFlag(setting), listen)
	}
	if file := os.Getenv(config.EnvName(configVariable)); listen == "" && file != "" {
		if cfg, err := config.NewValues().Load(file, os.LookupEnv); err == nil {
			listen = cfg.Listen.HTTP
		}
	}
	host, port, err := net.SplitHostPort(listen)
	if err != nil {
		return ""
	}
	// Listeners on all of these accept IPv4, even [::]. Certificates that pass the default health check name 127.0.0.1.
	if host == "" || host == "localhost" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}

func isOpen(ctx context.Context, address string) bool {
	conn, err := (&net.Dialer{Timeout: localDialTimeout}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// nodeAddress is the flag --addr of a command that talks to one node.
type nodeAddress struct {
	given    string
	resolver discovery.Resolver
	cmd      *cobra.Command

	resolved string
	answered bool
}

// add adds the flag to a command that needs the given port.
func (a *nodeAddress) add(cmd *cobra.Command, port discovery.Port) {
	a.cmd, a.resolver.Accept = cmd, []discovery.Port{port}
	cmd.Flags().StringVar(&a.given, "addr", "",
		"any client port of any node, HOST:PORT; with a list, the first node that responds"+addressDefault)
}

// get returns the address. The first call resolves it, so a command that needs no node contacts none.
func (a *nodeAddress) get() string {
	if a.resolved == "" {
		a.resolve(a.cmd.Context())
	}
	return a.resolved
}

// resolve picks one node from --addr, and finds the port of that node that the command needs. The result is cached once
// the node has accepted a connection. Until then each call tries again, since the node may still be starting.
func (a *nodeAddress) resolve(ctx context.Context) {
	if a.answered {
		return
	}
	given := a.list()
	if len(given) > 1 {
		given = []string{a.choose(ctx, given)}
	}
	addresses, answered := resolveAddresses(ctx, a.cmd.ErrOrStderr(), a.resolver, given)
	a.resolved, a.answered = addresses[0], answered
}

func (a *nodeAddress) list() []string {
	return strings.FieldsFunc(a.given, func(r rune) bool { return r == ',' || r == ' ' })
}

// forClient returns the addresses for a Go client: a cluster port stays one, so that the client finds the other nodes.
// So does the cluster on this machine, if there is no --addr. answered is false if no node is known to be there.
func (a *nodeAddress) forClient(ctx context.Context) (addresses []string, answered bool) {
	given, stderr := a.list(), a.cmd.ErrOrStderr()
	resolver := discovery.Resolver{Accept: []discovery.Port{discovery.Plain, discovery.Cluster}}
	if len(given) == 0 {
		given, stderr, resolver.Accept = []string{a.get()}, io.Discard, []discovery.Port{discovery.Cluster}
	}
	addresses, answered = resolveAddresses(ctx, stderr, resolver, given)
	return addresses, answered || len(given) > 1
}

// choose picks one of several addresses in --addr: the first at which a node responds with its ports. Failing that, it
// prefers one that accepts connections, as a proxy does. It probes beforehand because the
// command's own request is sent only once: that request may not be safe to repeat on another node.
func (a *nodeAddress) choose(ctx context.Context, given []string) string {
	resolver := a.resolver
	resolver.TLS = accessOf(ctx).tls
	var tunneled, open string
	for _, address := range given {
		result := resolver.ResolveAll(ctx, []string{withoutScheme(address)})[0]
		if result.Tunneled {
			tunneled = cmp.Or(tunneled, address)
		} else if result.Announced && result.Problem == nil {
			return address
		}
		if result.Answered && open == "" {
			open = address
		}
	}
	return cmp.Or(tunneled, open, given[0])
}
