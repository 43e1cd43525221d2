package server

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/node/router"
)

var (
	errCrossSlot = katakv.Errorf(katakv.CodeCrossSlot,
		"Keys in request don't hash to the same slot")
	errCrossSlotPlain = katakv.Errorf(katakv.CodeCrossSlot,
		"Keys in request don't hash to the same slot: give them one hash tag, as in {user1}:name and {user1}:mail, "+
			"or SELECT 1, a database with all keys in one slot")
)

// crossSlotError returns the error for keys in different slots. Cluster clients know Redis's sentence, so it stands
// alone there.
func crossSlotError(clustered bool) *katakv.Error {
	if clustered {
		return errCrossSlot
	}
	return errCrossSlotPlain
}

// httpAnswer returns the response to an HTTP request that arrived at a Redis port. Its text tells people where the HTTP
// port is, and its header announces the node's ports to the CLI (package discovery).
func (s *Server) httpAnswer(topology *router.Topology) []byte {
	text := "this port speaks the Redis protocol; HTTP is on another port of this node"
	if self := topology.Node(topology.Self); self != nil && self.Addresses.HTTP != "" {
		text = "this port speaks the Redis protocol; HTTP is at http://" + self.Addresses.HTTP
	} else if s.config.Directives != nil {
		text = "this port speaks the Redis protocol; set KATAKV_HTTP_LISTEN to open an HTTP port"
	}
	text += "\n"
	announcement := ""
	if s.config.Announce != nil {
		announcement = discovery.Header + ": " + s.config.Announce() + "\r\n"
	}
	return fmt.Appendf(nil, "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\n"+
		"%sContent-Length: %d\r\nConnection: close\r\n\r\n%s", announcement, len(text), text)
}
