package spool

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/respreply"
)

// chunkBytes is how much of a reply is encoded before it goes to the spool. A shorter reply never does.
const chunkBytes = 32 << 10

// Writer spools the replies of one long read. It implements [kv.Spooler].
type Writer struct {
	spool   *Spool
	offered []command.SpoolID
	// The current reply is body followed by chunk. If elements were added, it lacks its header.
	body   *buffer
	chunk  *resp.Writer
	added  int
	failed bool
}

// NewWriter returns a writer, which must be closed.
func (s *Spool) NewWriter() *Writer {
	return &Writer{spool: s, body: s.newBuffer(), chunk: resp.NewWriter(nil, resp.Protocol2)}
}

// Begin implements [kv.Spooler].
func (w *Writer) Begin(e command.Encoding) {
	w.body.release()
	w.chunk.Reset()
	w.added, w.failed = 0, false
	respreply.SetEncoding(w.chunk, e)
}

// Add implements [kv.Spooler].
func (w *Writer) Add(kind command.ReplyKind, element command.Reply) bool {
	respreply.BeginElement(w.chunk, kind, w.added)
	w.added++
	w.encode(&element)
	return !w.failed
}

// Finish implements [kv.Spooler].
func (w *Writer) Finish(reply command.Reply) (command.Reply, bool) {
	header := resp.NewWriter(nil, w.chunk.Protocol())
	switch {
	case w.added > 0:
		respreply.Header(header, reply.Kind, w.added)
	case reply.Bytes() < chunkBytes:
		return reply, true
	default:
		w.encode(&reply)
	}
	if w.body.size == 0 {
		return command.Spooled{Head: slices.Concat(header.Bytes(), w.chunk.Bytes())}.Reply(), !w.failed
	}
	if w.flush(); w.failed {
		return command.Reply{}, false
	}
	spooled := command.Spooled{Head: header.Bytes(), Bytes: w.body.size, ID: w.spool.newID()}
	w.spool.offer(spooled.ID, w.body)
	w.offered, w.body = append(w.offered, spooled.ID), w.spool.newBuffer()
	return spooled.Reply(), true
}

// Close releases an unfinished reply. Unless the finished ones will be claimed, it releases those too.
func (w *Writer) Close(claimed bool) {
	if w.body.release(); !claimed {
		for _, id := range w.offered {
			w.spool.take(id).release()
		}
	}
}

// encode appends a reply, of which it copies at most two chunks at a time.
func (w *Writer) encode(reply *command.Reply) {
	switch reply = reply.In(w.chunk.ModuleProtocol()); {
	case len(reply.Array) > 0:
		respreply.Header(w.chunk, reply.Kind, len(reply.Array))
		for i := range reply.Array {
			respreply.BeginElement(w.chunk, reply.Kind, i)
			w.encode(&reply.Array[i])
		}
	case reply.Kind == command.ReplyBulk && len(reply.Bulk) > chunkBytes:
		w.chunk.BulkHeader(len(reply.Bulk))
		w.flush()
		w.write(reply.Bulk)
		w.chunk.Raw([]byte("\r\n"))
	default:
		respreply.Write(w.chunk, reply, func(err *katakv.Error) { w.chunk.Error(err.Error()) })
	}
	if w.chunk.Len() >= chunkBytes {
		w.flush()
	}
}

func (w *Writer) flush() {
	w.write(w.chunk.Bytes())
	w.chunk.Discard(w.chunk.Len())
}

func (w *Writer) write(data []byte) { w.failed = w.failed || w.body.write(data) != nil }
