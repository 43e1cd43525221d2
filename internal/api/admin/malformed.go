package admin

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/httpapi"
)

// textHeaders are the headers with which net/http itself answers requests that it cannot parse. These never reach a
// handler.
const textHeaders = "Content-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n"

var errLargeHeaders = katakv.Errorf(katakv.CodeTooLarge,
	"path and headers are larger than %d KiB: use a shorter key or fewer headers", maxHeaderBytes>>10)

// malformedAnswer converts the plain-text response that net/http itself writes for an unparsable request into the JSON
// format of all other errors. Such requests reach no handler, so data is the raw response on its way to the connection.
// It returns nil if data is anything else.
func (c *boundedConn) malformedAnswer(data []byte) []byte {
	head, text, found := bytes.Cut(data, []byte(textHeaders))
	line, _ := strings.CutSuffix(string(head), "\r\n")
	fields := strings.SplitN(line, " ", 3) // HTTP/1.1 400 Bad Request: malformed Host header
	if !found || len(fields) != 3 {
		return nil
	}
	status, err := strconv.Atoi(fields[1])
	if err != nil {
		return nil
	}
	code, message := katakv.CodeInvalid, "malformed request: in the path, encode % as %25 and a space as %20"
	switch _, reason, hasReason := strings.Cut(string(text), ": "); {
	case c.headerRefused.Load():
		status, code, message = errManyLargeHeaders.Status(), errManyLargeHeaders.Code, errManyLargeHeaders.Message
		c.recordRefusal(errManyLargeHeaders)
	case status == http.StatusRequestHeaderFieldsTooLarge:
		code, message = errLargeHeaders.Code, errLargeHeaders.Message
		c.recordRefusal(errLargeHeaders)
	case status == http.StatusNotImplemented:
		code, message = katakv.CodeUnsupported,
			"the body's Transfer-Encoding is not supported: send it chunked, or with its Content-Length"
	case hasReason:
		message = "malformed request: " + reason
	}
	body, err := json.Marshal(httpapi.NewProblem(status, code.String(), message))
	if err != nil {
		return nil
	}
	return fmt.Appendf(nil, "HTTP/1.1 %d %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n"+
		"Cache-Control: no-store\r\nConnection: close\r\n\r\n%s\n",
		status, http.StatusText(status), len(body)+1, body)
}
