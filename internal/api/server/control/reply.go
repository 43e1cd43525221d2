package control

import (
	"fmt"
	"net"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/refusals"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// WriteReply encodes a command's reply for a client, in the RESP version of the writer. topology supplies the leader's
// address for MOVED errors. The reply must not be a [command.ReplyPublishing]: callers extract a script's pub/sub
// messages first.
func WriteReply(w *resp.Writer, topology *router.Topology, reply *command.Reply) {
	switch reply.Kind {
	case command.ReplyNil:
		w.Null()
	case command.ReplyNilArray:
		WriteNilArray(w)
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
		writeElements(w, topology, reply.Array)
	case command.ReplyMap:
		w.MapHeader(len(reply.Array) / 2)
		writeElements(w, topology, reply.Array)
	case command.ReplySet:
		w.SetHeader(len(reply.Array))
		writeElements(w, topology, reply.Array)
	case command.ReplyPairs:
		writePairs(w, topology, reply.Array, w.Protocol() == resp.Protocol3)
	case command.ReplyPairMap:
		if w.Protocol() == resp.Protocol3 {
			WriteReply(w, topology, &command.Reply{Kind: command.ReplyMap, Array: reply.Array})
		} else {
			writePairs(w, topology, reply.Array, true)
		}
	case command.ReplyByProtocol:
		WriteReply(w, topology, reply.In(w.ModuleProtocol()))
	case command.ReplyError:
		WriteError(w, topology, reply.Err)
	default:
		invariant.Check(false, "reply of kind %d", reply.Kind)
	}
}

func writeElements(w *resp.Writer, topology *router.Topology, array []command.Reply) {
	for i := range array {
		WriteReply(w, topology, &array[i])
	}
}

// writePairs writes an array whose elements form pairs, such as members and scores. If nested is set, each pair is an
// array of its own. Otherwise the reply is one flat array. Redis uses both shapes, depending on the command and the
// RESP version.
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
		WriteReply(w, topology, &array[i])
	}
}

// WriteNilArray writes a null array. RESP2 encodes it differently from a null string, while RESP3 has only one null.
func WriteNilArray(w *resp.Writer) {
	if w.Protocol() == resp.Protocol2 {
		w.Raw([]byte("*-1\r\n"))
	} else {
		w.Null()
	}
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
