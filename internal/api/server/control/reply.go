package control

import (
	"fmt"
	"net"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/refusals"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/respreply"
	"github.com/katakv/katakv/internal/store/syntax"
)

// WriteReply encodes a command's reply for a client, in the RESP version of the writer. topology supplies the leader's
// address for MOVED errors. The reply must not be a [command.ReplyPublishing]: callers extract a script's pub/sub
// messages first.
func WriteReply(w *resp.Writer, topology *router.Topology, reply *command.Reply) {
	respreply.Write(w, reply, func(err *katakv.Error) { WriteError(w, topology, err) })
}

// WriteError writes an error with its Redis prefix. A redirect names the address of the leader. A refusal at a limit is
// noted in w, and the connection records it when the reply is complete.
func WriteError(w *resp.Writer, topology *router.Topology, err *katakv.Error) {
	if refusals.Is(err) {
		w.NoteRefusal(err)
	}
	if err.Code != katakv.CodeMoved {
		w.Error(err.Error())
		return
	}
	node := topology.Node(err.Leader)
	if node == nil {
		// Without an address the client could not follow the redirect. After this error it fetches the map again.
		w.Error("CLUSTERDOWN the leader of this slot is not known yet")
		return
	}
	host, port := HostPort(node.Addresses.Cluster)
	w.Error(fmt.Sprintf("MOVED %d %s:%d", err.Slot, host, port))
}

// HostPort splits an advertised address. The cluster map holds valid ones only; for others the port is 0.
func HostPort(address string) (host string, port int) {
	host, digits, err := net.SplitHostPort(address)
	if err != nil {
		return address, 0
	}
	n, _ := syntax.ParseInt([]byte(digits))
	return host, int(n)
}
