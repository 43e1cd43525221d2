package httpapi

import (
	"errors"
	"io"
	"mime"
	"net/http"
	"regexp"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/command"
)

// readValue is readBody for the value of a key. A small node accepts less than its cluster may.
func (x *exchange) readValue(held *share) ([]byte, *Problem) {
	limit, fitting := x.limits().MaxValueBytes, x.api.config.MaxCommandBytes
	value, problem := x.readBody(min(limit, fitting), held)
	if problem != nil && problem.Status == http.StatusRequestEntityTooLarge && fitting < limit {
		problem = problemOf(command.TooLargeForMemory("the value", fitting))
	}
	return value, problem
}

// stringified matches the start of what JavaScript's JSON.stringify makes of a value that was meant to be sent raw: a
// string, a Blob or ArrayBuffer (whose bytes are lost), a typed array, and a Buffer of Node.js.
var stringified = regexp.MustCompile(`^("|\{\}$|\{"0":\d+(\}$|,"1":\d)|\{"type":"Buffer","data":\[)`)

// readRawValue is readValue for a value that is stored as it is. Some clients encode every body as JSON by default, and
// label it as JSON, or with the wildcard from an OpenAPI description. Storing that would silently alter the value, and
// decoding it would alter one that was meant as JSON text, so such a body is refused.
func (x *exchange) readRawValue(held *share) ([]byte, *Problem) {
	value, problem := x.readValue(held)
	if problem != nil {
		return nil, problem
	}
	kind, _, _ := mime.ParseMediaType(x.r.Header.Get("Content-Type"))
	mayBeEncoded := kind == "application/json" || kind == "*/*"
	if mayBeEncoded && stringified.Match(value) {
		return nil, problemOf(katakv.Errorf(katakv.CodeInvalid,
			"the body looks like a string or binary data that the client has encoded as JSON: send the raw value "+
				"with Content-Type: application/octet-stream "+
				"(in openapi-fetch, also set bodySerializer: body => body)"))
	}
	return value, nil
}

// readBody reads a value of at most limit bytes. It believes Content-Length only once a chunk has arrived, but
// refuses at once if that is over the limit. The memory is added to held, the request's share of the memory budget,
// which the caller must release when the value is no longer needed.
func (x *exchange) readBody(limit int, held *share) ([]byte, *Problem) {
	a, w, r := x.api, x.w, x.r
	if problem := RefuseForm(r); problem != nil {
		return nil, problem
	}
	if problem := refuseEncoding(w, r); problem != nil {
		return nil, problem
	}
	declared := limit
	if r.ContentLength >= 0 {
		if r.ContentLength > int64(limit) {
			return nil, problemOf(command.ValueTooLarge(int(r.ContentLength), limit))
		}
		declared = int(r.ContentLength)
		held.bodyBytes = declared
	}
	x.turn.Yield()
	body := http.MaxBytesReader(w, r.Body, int64(limit))
	connection := http.NewResponseController(w)
	var value []byte
	due := 0 // length at which the read deadline is extended next
	for {
		if len(value) == cap(value) {
			capacity := max(2*cap(value), chunkBytes)
			// If many uploads each held a part of their memory, only one at a time could continue.
			isUnderWay := len(value) > 0 && r.ContentLength >= 0
			if capacity >= declared || isUnderWay {
				capacity = declared + 1 // one byte more, to see the end
			}
			if !held.holdInput(r.Context(), capacity) {
				return nil, problemOf(errNoMemory)
			}
			value = append(make([]byte, 0, capacity), value...)
		}
		// Extend the deadline per chunk, not per read, so that a client cannot hold memory by trickling bytes.
		if len(value) >= due {
			_ = connection.SetReadDeadline(a.readDeadline(true))
			due = len(value) + chunkBytes
		}
		n, err := body.Read(value[len(value):min(cap(value), len(value)+chunkBytes)])
		value = value[:len(value)+n]
		if err == io.EOF {
			_ = connection.SetReadDeadline(a.readDeadline(false))
			return value, nil
		}
		if err != nil {
			w.Header().Set("Connection", "close") // the rest of the body is not read
			return nil, bodyFailed(err, limit)
		}
	}
}

// RefuseForm refuses multipart forms, as browsers and 'curl -F' send them. The file would be stored with the form's
// separators around it.
func RefuseForm(r *http.Request) *Problem {
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if kind != "multipart/form-data" {
		return nil
	}
	return problemOf(katakv.Errorf(katakv.CodeInvalid,
		"multipart bodies are not supported (%s): send the raw file, "+
			"with curl's -T FILE or --data-binary @FILE instead of -F", kind))
}

// refuseEncoding refuses a body that has a content coding, such as gzip. "identity" means that it has none.
func refuseEncoding(w http.ResponseWriter, r *http.Request) *Problem {
	for coding := range strings.SplitSeq(strings.Join(r.Header.Values("Content-Encoding"), ","), ",") {
		coding = strings.TrimSpace(coding)
		if coding != "" && !strings.EqualFold(coding, "identity") {
			w.Header().Set("Accept-Encoding", "identity")
			return NewProblem(http.StatusUnsupportedMediaType, katakv.CodeUnsupported.String(),
				"Content-Encoding is not supported: send the body without encoding")
		}
	}
	return nil
}

// bodyFailed converts an error from reading a request body into the response: too large, timed out, or invalid.
func bodyFailed(err error, limit int) *Problem {
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		return problemOf(katakv.Errorf(katakv.CodeTooLarge,
			"the value is over the limit of %d bytes (setting max-value-bytes): %s",
			limit, command.ValueLimitAdvice(limit+1)))
	case isTimeout(err):
		p := problemOf(katakv.Exhaustedf("timed out reading the body; nothing was changed: retry the request"))
		p.Status, p.Code = http.StatusRequestTimeout, codeTimeout
		return p
	default:
		return problemOf(katakv.Errorf(katakv.CodeInvalid, "read the body: %v; nothing was changed", err))
	}
}

func isTimeout(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.As(err, &timeout) && timeout.Timeout()
}

var errStalledReader = katakv.Exhaustedf("closed a client that does not read: read responses without long pauses")

// connectionWriter writes the body of an answer in chunks, each with its own deadline: a large body may take long, but
// not a client that has stopped reading.
type connectionWriter struct{ *exchange }

// Write sends data in chunks, and renews the write deadline for each. A slow client can thus receive a large value,
// while one that has stopped reading times out.
func (c connectionWriter) Write(data []byte) (int, error) {
	c.turn.Yield()
	connection := http.NewResponseController(c.w)
	written := 0
	for written < len(data) {
		_ = connection.SetWriteDeadline(clock.Wall().Add(c.api.config.Stall))
		n, err := c.w.Write(data[written:min(len(data), written+writeChunkBytes)])
		written += n
		if err != nil {
			if isTimeout(err) {
				NoteRefusal(c.w, errStalledReader)
			}
			return written, err
		}
	}
	return written, nil
}
