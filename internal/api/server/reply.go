package server

import (
	"errors"
	"fmt"
	"net"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

var (
	errCrossSlot = katakv.Errorf(katakv.CodeCrossSlot,
		"Keys in request don't hash to the same slot")
	errCrossSlotPlain = katakv.Errorf(katakv.CodeCrossSlot,
		"Keys in request don't hash to the same slot: give them one hash tag, "+
			"as in {user1}:name and {user1}:mail, or SELECT 1, a database in which any keys go together")
)

// crossSlot returns the error for keys in different slots. Cluster clients know Redis's sentence, so it stands alone
// there.
func (c *conn) crossSlot() *katakv.Error {
	if c.server.clustered() {
		return errCrossSlot
	}
	return errCrossSlotPlain
}

// writeReply encodes a reply in the writer's protocol. It never gets a [command.ReplyPublishing]: its messages are
// taken out before.
func writeReply(w *resp.Writer, topology *router.Topology, reply *command.Reply) {
	switch reply.Kind {
	case command.ReplyNil:
		w.Null()
	case command.ReplyNilArray:
		writeNilArray(w)
	case command.ReplyOK:
		w.SimpleString("OK")
	case command.ReplyInt:
		w.Int(reply.Int)
	case command.ReplyBulk:
		w.Bulk(reply.Bulk)
	case command.ReplyDouble:
		w.DoubleText(string(reply.Bulk))
	case command.ReplyBool:
		w.Bool(reply.Int == 1)
	case command.ReplyStatus:
		w.SimpleString(string(reply.Bulk))
	case command.ReplyRevision:
		if reply.Int == 0 {
			w.Null()
		} else {
			w.BulkString(katakv.Revision(reply.Int).String())
		}
	case command.ReplyArray:
		w.ArrayHeader(len(reply.Array))
		for i := range reply.Array {
			writeReply(w, topology, &reply.Array[i])
		}
	case command.ReplyMap:
		w.MapHeader(len(reply.Array) / 2)
		for i := range reply.Array {
			writeReply(w, topology, &reply.Array[i])
		}
	case command.ReplySet:
		w.SetHeader(len(reply.Array))
		for i := range reply.Array {
			writeReply(w, topology, &reply.Array[i])
		}
	case command.ReplyPairs:
		writePairs(w, topology, reply.Array, w.Protocol() == resp.Protocol3)
	case command.ReplyPairMap:
		if w.Protocol() == resp.Protocol3 {
			writeReply(w, topology, &command.Reply{Kind: command.ReplyMap, Array: reply.Array})
		} else {
			writePairs(w, topology, reply.Array, true)
		}
	case command.ReplyError:
		writeError(w, topology, reply.Err)
	default:
		invariant.Check(false, "reply of kind %d", reply.Kind)
	}
}

// writePairs writes pairs: nested with an array for each pair, else as one flat array.
func writePairs(w *resp.Writer, topology *router.Topology, array []command.Reply, nested bool) {
	if nested {
		w.ArrayHeader(len(array) / 2)
	} else {
		w.ArrayHeader(len(array))
	}
	for i := range array {
		if nested && i%2 == 0 {
			w.ArrayHeader(2)
		}
		writeReply(w, topology, &array[i])
	}
}

func writeNilArray(w *resp.Writer) {
	if w.Protocol() == resp.Protocol2 {
		w.Raw([]byte("*-1\r\n"))
	} else {
		w.Null()
	}
}

// writeError writes an error with its Redis prefix. A redirect names the address of the leader.
func writeError(w *resp.Writer, topology *router.Topology, err *katakv.Error) {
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
	host, port := hostPort(node.Addresses.Cluster)
	w.Error(fmt.Sprintf("MOVED %d %s:%d", err.Slot, host, port))
}

// rejectInput answers input that is not RESP. The connection must end after it.
func (c *conn) rejectInput(w *workspace, topology *router.Topology, err error) {
	c.server.config.Logger.Debug("closing connection", "client", c.net.RemoteAddr().String(), "error", err)
	var foreign *resp.ForeignError
	if errors.As(err, &foreign) && foreign.Protocol == "HTTP" {
		w.writer.Raw(c.server.httpAnswer(topology))
		return
	}
	w.writer.Error("ERR " + err.Error())
}

// httpAnswer returns an HTTP response for browsers and curl that says where the HTTP port is.
func (s *Server) httpAnswer(topology *router.Topology) []byte {
	text := "this port speaks the Redis protocol; HTTP is on another port of this node"
	if self := topology.Node(topology.Self); self != nil && self.Addresses.HTTP != "" {
		text = "this port speaks the Redis protocol; HTTP is at http://" + self.Addresses.HTTP
	}
	text += "\n"
	announcement := ""
	if s.config.Announce != nil {
		announcement = discovery.Header + ": " + s.config.Announce() + "\r\n"
	}
	return fmt.Appendf(nil, "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\n"+
		"%sContent-Length: %d\r\nConnection: close\r\n\r\n%s", announcement, len(text), text)
}

// hostPort splits an advertised address. The cluster map holds valid ones only; for others the port is 0.
func hostPort(address string) (host string, port int) {
	host, digits, err := net.SplitHostPort(address)
	if err != nil {
		return address, 0
	}
	n, _ := syntax.ParseInt([]byte(digits))
	return host, int(n)
}
