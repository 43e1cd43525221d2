package spool

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/respreply"
)

// Result spools the result of a script, which write produces, up to maxBytes. Scripts run on cores, so Result never
// waits: another goroutine stores the encoded chunks. If that fails, or write panics, the reply is lost.
func (s *Spool) Result(e command.Encoding, maxBytes int, write func(command.ResultWriter)) command.Reply {
	w := &resultWriter{
		chunk: resp.NewWriter(nil, resp.Protocol2), chunks: make(chan []byte, maxBytes/chunkBytes+1),
		maxBytes: maxBytes,
	}
	respreply.SetEncoding(w.chunk, e)
	id, body, stored := s.newID(), s.newBuffer(), make(chan struct{})
	complete := false // read only after chunks is closed
	defer close(w.chunks)
	started := s.cfg.Go(func() {
		defer close(stored)
		failed := false
		for chunk := range w.chunks {
			failed = failed || body.write(chunk) != nil
		}
		if failed || !complete {
			body.release()
		}
	})
	write(w)
	w.flush()
	if complete = true; started {
		body.stored = stored
		s.offer(id, body)
	}
	return command.Spooled{Bytes: w.size, ID: id}.Reply()
}

// resultWriter implements [command.ResultWriter].
type resultWriter struct {
	chunk *resp.Writer
	// chunks has capacity for a result of maxBytes.
	chunks         chan []byte
	size, maxBytes int
}

// Array implements [command.ResultWriter].
func (w *resultWriter) Array(n int) bool {
	w.chunk.ArrayHeader(n)
	return w.fits()
}

// String implements [command.ResultWriter].
func (w *resultWriter) String(text string) bool {
	w.chunk.BulkHeader(len(text))
	for ; len(text) > chunkBytes; text = text[chunkBytes:] {
		if w.chunk.Raw([]byte(text[:chunkBytes])); !w.fits() {
			return false
		}
	}
	w.chunk.Raw([]byte(text))
	w.chunk.Raw([]byte("\r\n"))
	return w.fits()
}

// Value implements [command.ResultWriter].
func (w *resultWriter) Value(reply command.Reply) bool {
	respreply.Write(w.chunk, &reply, func(err *katakv.Error) { w.chunk.Error(err.Error()) })
	return w.fits()
}

// fits reports whether the result is within its limit, and passes on a full chunk if so.
func (w *resultWriter) fits() bool {
	if w.size+w.chunk.Len() > w.maxBytes {
		return false
	}
	if w.chunk.Len() >= chunkBytes {
		w.flush()
	}
	return true
}

func (w *resultWriter) flush() {
	w.size += w.chunk.Len()
	w.chunks <- bytes.Clone(w.chunk.Bytes())
	w.chunk.Discard(w.chunk.Len())
}
