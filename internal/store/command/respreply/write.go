package respreply

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/command"
)

// Write encodes a reply in the RESP version of the writer, and leaves its errors to writeError. The reply must not be a
// [command.ReplyPublishing] or a [command.ReplySpooled].
func Write(w *resp.Writer, reply *command.Reply, writeError func(*katakv.Error)) {
	switch reply.Kind {
	case command.ReplyNil:
		w.Null()
	case command.ReplyNilArray:
		w.NullArray()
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
	case command.ReplyByProtocol:
		Write(w, reply.In(w.ModuleProtocol()), writeError)
	case command.ReplyError:
		writeError(reply.Err)
	default:
		Header(w, reply.Kind, len(reply.Array))
		for i := range reply.Array {
			BeginElement(w, reply.Kind, i)
			Write(w, &reply.Array[i], writeError)
		}
	}
}

// Header begins a reply that has n elements, where a pair counts as two.
func Header(w *resp.Writer, kind command.ReplyKind, n int) {
	switch {
	case nestsPairs(w, kind):
		w.ArrayHeader(n / 2)
	case kind == command.ReplyArray, kind == command.ReplyPairs:
		w.ArrayHeader(n)
	case kind == command.ReplyMap, kind == command.ReplyPairMap:
		w.MapHeader(n / 2)
	case kind == command.ReplySet:
		w.SetHeader(n)
	default:
		invariant.Check(false, "reply of kind %d", kind)
	}
}

// BeginElement writes what precedes the i-th element of a reply.
func BeginElement(w *resp.Writer, kind command.ReplyKind, i int) {
	if i%2 == 0 && nestsPairs(w, kind) {
		w.ArrayHeader(2)
	}
}

// nestsPairs reports whether each pair of a reply, such as a member and its score, is an array of its own.
func nestsPairs(w *resp.Writer, kind command.ReplyKind) bool {
	if w.Protocol() == resp.Protocol3 {
		return kind == command.ReplyPairs
	}
	return kind == command.ReplyPairMap
}

// SetEncoding makes w encode replies as a client wants them.
func SetEncoding(w *resp.Writer, e command.Encoding) {
	if w.SetProtocol(resp.Protocol3); e == command.RESP2 {
		w.SetProtocol(resp.Protocol2)
	}
	w.SetRESP2Modules(e == command.RESP3WithRESP2Modules)
}
