package admin

import (
	"errors"
	"net"
	"net/http"
	"strings"

	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/placement"
)

// codeForeign is the error code for requests that another site's web page sent.
const codeForeign = "foreign-page"

// Each web page that an operator opens can reach this port through the browser, even on loopback, in two ways:
//
//   - The page sends a request to another origin. Browsers allow simple requests, like those of a form, and mark them
//     with Sec-Fetch-Site or Origin. Reads may pass: the browser does not show the answer to the page.
//   - The name of the page's own host is made to point to this machine (DNS rebinding), so the browser sees one origin.
//     The Host header then has a name that is not this node's, as it also has behind a proxy. But the page knows no
//     password, and the browser has no cookie for its name, so only requests without a credential are refused.

var errForeignHost = errors.New("the Host header does not name this node, so the request needs a password: " +
	"authenticate as a user who has one, or use the node's address or localhost")

// rejectCrossOrigin refuses changes that web pages of other origins request through a browser.
func rejectCrossOrigin(next http.Handler) http.Handler {
	origins := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if origins.Check(r) != nil {
			writeError(w, http.StatusForbidden, codeForeign, "cross-origin request rejected: "+
				"send changes from the console or a client other than a browser")
			return
		}
		next.ServeHTTP(w, r)
	})
}

// mayBeRebound reports whether a request without a password may come from a web page by DNS rebinding. Only local
// requests are suspected: remote clients use names that the node cannot know, such as that of a load balancer.
func (a *authorizer) mayBeRebound(r *http.Request) bool {
	at, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if at == nil || entranceOf(r).redisPort { // no web page can send KATA HTTP
		return false
	}
	trustedAsLocal := at.IP.IsLoopback() || a.protected && !auth.IsRemote(r.RemoteAddr, a.listenAddress)
	if !trustedAsLocal || knownHost(r, a.backend) {
		return false
	}
	state := tlsStateOf(r)
	hasCertificate := state != nil && len(state.VerifiedChains) > 0
	return !hasCertificate
}

// knownHost reports whether the Host header may belong to this node. It accepts IP addresses, names that no attacker
// can register (without a dot, or under .localhost), and the hosts in the cluster map.
func knownHost(r *http.Request, backend Backend) bool {
	host := hostOf(r.Host)
	if !strings.Contains(host, ".") || strings.HasSuffix(host, ".localhost") ||
		net.ParseIP(strings.Trim(host, "[]")) != nil {
		return true
	}
	m := backend.Topology().Map
	if m == nil {
		return false
	}
	for i := range m.Nodes {
		if hasHost(&m.Nodes[i].Addresses, host) {
			return true
		}
	}
	return false
}

func hasHost(a *placement.Addresses, host string) bool {
	return hostOf(a.HTTP) == host || hostOf(a.Peer) == host || hostOf(a.Cluster) == host || hostOf(a.Plain) == host
}

// hostOf returns the host of an address in lower case, without the port if there is one.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		address = host
	}
	return strings.ToLower(address)
}
