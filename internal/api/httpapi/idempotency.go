package httpapi

import (
	"net/http"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// headerRequestID is the header for a request id. Its name is from a draft of the IETF's HTTPAPI working group
// (draft-ietf-httpapi-idempotency-key-header).
const headerRequestID = "Idempotency-Key"

// requestIDOf returns the request id in the headers of a write; nil: there is none. The IETF draft of Idempotency-Key
// defines it as a structured-field string (RFC 9651), which has quotes: "8e03978e". Most programs leave them out; both
// forms are the same id.
func requestIDOf(h http.Header) (*command.Idempotent, *katakv.Error) {
	lines := h.Values(headerRequestID)
	if len(lines) == 0 {
		return nil, nil
	}
	if len(lines) > 1 {
		return nil, katakv.Errorf(katakv.CodeInvalid, "%s is given %d times: send one", headerRequestID, len(lines))
	}
	id := lines[0]
	if strings.HasPrefix(id, `"`) {
		var ok bool
		if id, ok = unquote(id); !ok {
			return nil, katakv.Errorf(katakv.CodeInvalid,
				`%s %.40q is not a valid quoted string: write "id", with the escapes \" and \\`,
				headerRequestID, id)
		}
	}
	idempotent, err := command.NewIdempotent([]byte(id))
	if err != nil {
		return nil, katakv.Errorf(err.Code, "%s: %s", headerRequestID, err.Message)
	}
	return idempotent, nil
}

// unquote decodes a quoted header value, a structured-field string of RFC 9651: printable ASCII with the escapes \" and
// \\. text must begin with a quote. If it is not valid, unquote returns it unchanged, and false.
func unquote(text string) (string, bool) {
	var out strings.Builder
	for i := 1; i < len(text); i++ {
		c := text[i]
		switch {
		case c == '"':
			if i == len(text)-1 {
				return out.String(), true
			}
			return text, false
		case c == '\\':
			i++
			if i == len(text) || text[i] != '"' && text[i] != '\\' {
				return text, false
			}
			c = text[i]
		case c < ' ' || c > '~':
			return text, false
		}
		out.WriteByte(c)
	}
	return text, false
}
