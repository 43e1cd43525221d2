package discovery

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// probeRequest has no Host header, which a Redis would log as an attack.
	probeRequest = "GET /healthz HTTP/1.0\r\n\r\n"

	// probeTimeout bounds the delay that a hung node adds to a command. It covers a TLS handshake across continents.
	probeTimeout = 3 * time.Second

	// maxProbeBytes bounds the response headers. Those of a node take less than 1 KiB.
	maxProbeBytes = 64 << 10

	// tlsRefusal is part of what every client port answers to a client without TLS, if it requires TLS.
	tlsRefusal = "speaks TLS only"
)

// Resolver finds ports of nodes.
type Resolver struct {
	// Accept lists the ports that the command can use. Addresses of other ports are resolved to the first one.
	Accept []Port
	// TLS is nil for connections without TLS.
	TLS *tls.Config
	// SameNode rejects the ports of other nodes of the cluster, to which a load balancer or port mapping may lead.
	SameNode bool
	// Tunnel says that the command can use a plain port if the HTTP port is closed or unreachable.
	Tunnel bool
}

// Result is the outcome of resolving one address.
type Result struct {
	// Address is the address to use. It is never empty if the given one was not.
	Address string
	// Answered is false if nothing accepted a connection at the given address, so a later attempt may find out more.
	Answered bool
	// Announced is true if a node has responded with its ports. A node that hangs only accepts the connection.
	Announced bool
	// Problem says why Address is probably unusable; nil if nothing suggests that.
	Problem error
	// Tunneled says that Address is a plain port, which must carry the HTTP requests.
	Tunneled bool
}

// ResolveAll probes the addresses that a user gave to a command, and replaces each by the port of the same node or
// cluster that the command needs. All are resolved to one kind of port. If they are already of one accepted kind, none
// is replaced.
func (r Resolver) ResolveAll(ctx context.Context, addresses []string) []Result {
	answers := make([]answer, len(addresses))
	each(addresses, func(i int) { answers[i] = r.probe(ctx, addresses[i]) })
	var kinds []Port
	for _, a := range answers {
		if a.announced && !slices.Contains(kinds, a.Port) {
			kinds = append(kinds, a.Port)
		}
	}
	want := r.Accept[0]
	if len(kinds) == 1 && slices.Contains(r.Accept, kinds[0]) {
		want = kinds[0]
	}
	results := make([]Result, len(addresses))
	each(addresses, func(i int) {
		results[i].Answered, results[i].Announced = answers[i].connected, answers[i].announced
		results[i].Address, results[i].Problem = r.resolve(ctx, addresses[i], answers[i], want)
		if r.Tunnel && answers[i].Tunnels && results[i].Problem != nil {
			results[i].Problem, results[i].Tunneled = nil, true
		}
	})
	return results
}

func each(addresses []string, do func(i int)) {
	var group sync.WaitGroup
	for i := range addresses {
		group.Go(func() { do(i) })
	}
	group.Wait()
}

// resolve returns the address of the wanted kind of port, given the answer a to a probe of the given address. An
// announced address is used only after it has answered as the same node or cluster: behind a port mapping it may belong
// to another server, which must not get passwords. Otherwise resolve returns the given address, with an error if that
// is probably unusable.
func (r Resolver) resolve(ctx context.Context, given string, a answer, want Port) (string, error) {
	switch {
	case a.needsTLS && a.speaksHTTP != (want == HTTP): // the command could not parse the refusal
		return given, fmt.Errorf("%s requires TLS: name the CA certificate with --tls-ca", given)
	case !a.announced || a.Port == want:
		return given, nil
	case a.SeparateDatabase0 && a.Port != HTTP && want != HTTP: // the other Redis port has other keys
		return given, nil
	}
	tried := candidates(given, a.Addresses[want])
	if len(tried) == 0 {
		return given, fmt.Errorf("%s is the %s port of a node whose %s port is closed: restart the node with "+
			"KATAKV_%s_LISTEN=HOST:PORT", given, a.Port, want, strings.ToUpper(string(want)))
	}
	for _, address := range tried {
		if b := r.probe(ctx, address); b.announced && b.Port == want && r.same(a.Announcement, b.Announcement) {
			return address, nil
		}
	}
	return given, fmt.Errorf("%s is the %s port of a node whose %s port is not reachable at %s: "+
		"give the address of the %[3]s port, and check that it listens beyond loopback (--%[3]s-listen)",
		given, a.Port, want, strings.Join(tried, " or "))
}

func (r Resolver) same(a, b Announcement) bool {
	return a.Process == b.Process || !r.SameNode && a.ClusterTag != "" && a.ClusterTag == b.ClusterTag
}

// candidates returns the addresses at which to look for a port that a node has announced: the announced port numbers on
// the given host, then the announced addresses themselves. The given host comes first, because it is known to be
// reachable and to match the node's certificate.
func candidates(given string, announced []string) []string {
	givenHost, _, _ := net.SplitHostPort(given) // empty for a Unix socket
	var near, far []string
	for _, address := range announced {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			continue
		}
		near = append(near, net.JoinHostPort(cmp.Or(givenHost, "127.0.0.1"), port))
		if host != "" && host != givenHost {
			far = append(far, address)
		}
	}
	return append(near, far...)
}

// answer is what a probe found at an address.
type answer struct {
	connected, speaksHTTP, needsTLS, announced bool
	Announcement
}

// probe sends an HTTP request to an address, and returns the list of client ports that a node announces in its
// response. Redis ports answer this request too. probe reports no errors: the command that uses the address will get
// and report them.
func (r Resolver) probe(ctx context.Context, address string) answer {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := Dial(ctx, address, r.TLS)
	if err != nil {
		failed, ok := errors.AsType[*net.OpError](err)
		return answer{connected: !ok || failed.Op != "dial"} // otherwise the TLS handshake failed
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	a := answer{connected: true}
	if _, err := io.WriteString(conn, probeRequest); err != nil {
		return a
	}
	// Keep the raw bytes: a Redis port that requires TLS says so in a reply that is not HTTP.
	var received strings.Builder
	in := bufio.NewReader(io.TeeReader(io.LimitReader(conn, maxProbeBytes), &received))
	response, err := http.ReadResponse(in, nil)
	a.needsTLS = r.TLS == nil && strings.Contains(received.String(), tlsRefusal)
	if err == nil {
		a.speaksHTTP = true
		a.Announcement, a.announced = decode(response.Header.Get(Header))
	}
	return a
}
