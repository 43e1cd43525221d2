package httpapi

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/refusals"
)

// Problem is an error, and the body of the answer that reports it.
type Problem struct {
	Status int `json:"-"`
	// Code identifies the error for programs: that of a katakv.Code, or one of the codes below.
	Code    string `json:"code"`
	Message string `json:"message"`
	// Outcome says whether a write was applied: "not-applied" or "unknown". For reads it is "not-applied".
	Outcome string `json:"outcome"`
	// Revision is that of the existing record, if the error is a condition that does not hold.
	Revision string `json:"revision,omitempty"`
	// Condition or Operation is the position, from 1, of what has failed in a transaction. Key is its key, or KeyBase64
	// if that is not UTF-8.
	Condition int     `json:"condition,omitempty"`
	Operation int     `json:"operation,omitempty"`
	Key       *string `json:"key,omitempty"`
	KeyBase64 []byte  `json:"keyBase64,omitempty"`
	// Reason says why a position of the change feed is gone: [GoneTrimmed], [GoneAbandoned] or [GoneCluster].
	Reason string `json:"reason,omitempty"`
	// Detail refines Code in responses of the admin API: see adminapi.Detail.
	Detail string `json:"detail,omitempty"`

	cause *katakv.Error // nil for the codes below
}

// Codes of errors that only the HTTP API has.
const (
	codeNotFound        = "not-found"
	codeConditionFailed = "condition-failed"
	codeMethod          = "method"
	codeTimeout         = "timeout"
	codeGone            = "gone"
	codeNoFeed          = "no-feed"
)

const (
	notApplied = "not-applied"
	unknown    = "unknown"
)

// NewProblem returns an error for a request that has changed nothing.
func NewProblem(status int, code, message string) *Problem {
	return &Problem{Status: status, Code: code, Message: message, Outcome: notApplied}
}

// problemOf converts an error that came before anything was changed.
func problemOf(err *katakv.Error) *Problem {
	p := NewProblem(err.Status(), err.Code.String(), err.Message)
	p.cause = err
	return p
}

// WriteProblemOf converts the error of a write, which may have been applied.
func WriteProblemOf(err *katakv.Error) *Problem {
	p := problemOf(err)
	if err.Code.Outcome() == katakv.OutcomeUnknown {
		p.Outcome = unknown
	}
	return p
}

func wrongMethod(w http.ResponseWriter, allowed string) *Problem {
	w.Header().Set("Allow", allowed)
	return NewProblem(http.StatusMethodNotAllowed, codeMethod, "use one of "+allowed)
}

// Write sends the error as a JSON response. An ETag that the handler has already set is removed, or replaced by the
// key's current revision after a failed condition.
func (p *Problem) Write(w http.ResponseWriter) {
	NoteRefusal(w, p.cause)
	h := w.Header()
	h.Del("ETag")
	h.Del(headerRevision)
	if p.Revision != "" {
		setRevision(h, p.Revision)
	}
	if p.Status == http.StatusServiceUnavailable {
		h.Set("Retry-After", retryAfter)
	}
	writeJSON(w, p.Status, encode(p))
}

// NoteRefusal passes err to the port's writer if it is a refusal at a limit. The port records it under the request's
// route. err may be nil.
func NoteRefusal(w http.ResponseWriter, err *katakv.Error) {
	if port, ok := w.(interface{ NoteRefusal(*katakv.Error) }); ok && err != nil && refusals.Is(err) {
		port.NoteRefusal(err)
	}
}

// encode returns v as JSON, for types that always can be encoded. It does not escape "&" and the like, so that
// addresses can be copied from a terminal.
func encode(v any) []byte {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v)
	return bytes.TrimSuffix(out.Bytes(), []byte{'\n'})
}

func writeJSON(w http.ResponseWriter, status int, data []byte) {
	data = append(data, '\n')
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Content-Length", strconv.Itoa(len(data)))
	h.Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = w.Write(data) // an error means that the client has gone
}
