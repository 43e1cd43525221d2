package admin

import (
	"net"
	"net/http"
	"strings"

	"github.com/katakv/katakv/internal/placement"
)

// codeForeign is the error code for requests that another site's web page sent.
const codeForeign = "foreign-page"

// rejectForeignPages refuses requests that web pages of other sites make through a browser. Without users, everybody
// who reaches the port may do anything, and each page that an operator opens can reach the loopback address through the
// browser, with its login. There are two ways to do that:
//
//   - The page sends a request to another origin. Browsers allow simple requests, like those of a form, and mark them
//     with Sec-Fetch-Site or Origin. Reads may pass: the browser does not show the answer to the page.
//   - The name of the page's own host is made to point to loopback (DNS rebinding), so the browser sees one origin. But
//     the Host header then has a name that is not this node's.
//
// Programs other than browsers are not affected, unless they connect over loopback by a name that the node does not
// have.
func rejectForeignPages(backend Backend, next http.Handler) http.Handler {
	origins := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !knownHost(r, backend):
			writeError(w, http.StatusForbidden, codeForeign,
				"the Host header does not name this node: use its address, or localhost")
		case origins.Check(r) != nil:
			writeError(w, http.StatusForbidden, codeForeign, "cross-origin request rejected: "+
				"send changes from the console or a client other than a browser")
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// knownHost reports whether the Host header may belong to this node, as a defense against DNS rebinding: a web page
// that points its own domain at 127.0.0.1 still sends that domain. Only requests over loopback are checked. It accepts
// IP addresses, names that no attacker can register (without a dot, or under .localhost), and the hosts in the cluster
// map.
func knownHost(r *http.Request, backend Backend) bool {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if local == nil || !local.IP.IsLoopback() {
		return true
	}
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
