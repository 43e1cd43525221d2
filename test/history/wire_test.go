package history

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/test/harness"
)

// scriptSource runs one command for each argument, and returns their replies.
const scriptSource = `local replies = {}
for i, text in ipairs(ARGV) do
	local words = {}
	for word in string.gmatch(text, '%S+') do words[#words + 1] = word end
	replies[i] = redis.pcall(unpack(words))
end
return replies`

// wire returns the commands that a client sends for the operation.
func (op *operation) wire() []command {
	switch op.form {
	case single:
		return op.commands
	case multi:
		return slices.Concat([]command{{"MULTI"}}, op.commands, []command{{"EXEC"}})
	}
	var keys, args []string
	for _, c := range op.commands {
		args = append(args, c.String())
		keys = append(keys, c.keys()...)
	}
	switch op.form {
	case oneKeyScript:
		keys = keys[:min(1, len(keys))]
	case undeclaredScript:
		keys = nil
	}
	return []command{slices.Concat(command{"EVAL", scriptSource, strconv.Itoa(len(keys))}, keys, args)}
}

// succeed records a reply, which is nil, a string, a number, an error or a slice of those.
func (op *operation) succeed(reply any) {
	replies := []any{reply}
	if op.form != single {
		replies, _ = reply.([]any)
	}
	if len(replies) != len(op.commands) {
		op.fail(katakv.OutcomeUnknown, fmt.Errorf("got the reply %v", reply))
		return
	}
	op.outcome = katakv.OutcomeApplied
	for i, c := range op.commands {
		if keys, ok := replies[i].([]any); ok && c[0] == "KEYS" {
			slices.SortFunc(keys, func(a, b any) int { return strings.Compare(render(a), render(b)) })
		}
		op.replies = append(op.replies, render(replies[i]))
	}
}

func (op *operation) fail(outcome katakv.Outcome, err error) { op.outcome, op.err = outcome, err }

var entryID = regexp.MustCompile(`^\d+-\d+$`)

// render returns a reply in the notation of [database].
func render(reply any) string {
	switch reply := reply.(type) {
	case nil:
		return null
	case []any:
		elements := make([]string, len(reply))
		for i := range reply {
			elements[i] = render(reply[i])
		}
		return array(elements...)
	}
	text := fmt.Sprint(reply)
	if strings.Contains(text, "no such key") {
		return noSuchKey
	}
	return entryID.ReplaceAllString(text, anyID)
}

func fromRESP(v client.Value) any {
	switch v.Kind {
	case client.KindNull:
		return nil
	case client.KindArray:
		elements := make([]any, len(v.Elems))
		for i := range v.Elems {
			elements[i] = fromRESP(v.Elems[i])
		}
		return elements
	}
	return v.Text()
}

// send writes the operations as one pipeline. A failure closes the connection, and so shows in [operation.receive].
func send(ctx context.Context, conn *client.Conn, operations []*operation) {
	for _, op := range operations {
		for _, c := range op.wire() {
			_ = conn.SendBytes(bytesOf(c)...)
		}
	}
	_ = conn.Flush(ctx)
}

func bytesOf(c command) (words [][]byte) {
	for _, word := range c {
		words = append(words, []byte(word))
	}
	return words
}

// receive reads the operation's replies, and records the last one.
func (op *operation) receive(ctx context.Context, conn *client.Conn) {
	var value client.Value
	var err error
	for range op.wire() {
		value, err = conn.Receive(ctx)
	}
	switch {
	case err == nil:
		op.succeed(fromRESP(value))
	case op.form == single && render(err) == noSuchKey:
		op.succeed(err)
	default:
		op.fail(client.OutcomeOf(err), err)
	}
}

// fitsHTTP reports whether HTTP can express the operation. It cannot if a command may fail, as RENAME of an absent key
// does: HTTP would roll the others back, which the model does not.
func (op *operation) fitsHTTP() bool {
	isKeyless := func(c command) bool { return c.keys() == nil }
	mayFail := slices.ContainsFunc(op.commands, func(c command) bool { return c[0] == "RENAME" })
	switch op.form {
	case single:
		first := op.commands[0]
		return op.timeout == 0 && !mayFail && (first[0] == "KEYS" || !isKeyless(first))
	case multi:
		return !mayFail && !slices.ContainsFunc(op.commands, isKeyless)
	}
	return true
}

// httpError is a response that is not a result.
type httpError struct{ harness.HTTPAnswer }

func (e *httpError) Error() string { return fmt.Sprintf("%d %s", e.Status, bytes.TrimSpace(e.Body)) }

// overHTTP executes the operation at a node's HTTP port.
func (op *operation) overHTTP(addr string) {
	reply, err := op.requestHTTP(addr)
	if err == nil {
		op.succeed(reply)
		return
	}
	op.fail(katakv.OutcomeUnknown, err)
	if response, ok := errors.AsType[*httpError](err); ok {
		if _, outcome := response.Problem(); outcome == "not-applied" {
			op.outcome = katakv.OutcomeNotApplied
		}
	}
}

func (op *operation) requestHTTP(addr string) (any, error) {
	first := op.commands[0]
	switch {
	case op.form == multi:
		return transact(addr, op.commands)
	case op.form == single && first[0] == "KEYS":
		return list(addr)
	case op.form == single && first[0] == "SET":
		_, err := fetch(http.MethodPut, addr, harness.KeyPath(first[1]), []byte(first[2]))
		return "OK", err
	}
	replies, err := transact(addr, op.wire())
	if err != nil {
		return nil, err
	}
	return replies[0], nil
}

func fetch(method, addr, target string, body []byte) ([]byte, error) {
	answer, err := harness.HTTPDo(method, addr, target, body)
	if err == nil && answer.Status/100 != 2 {
		err = &httpError{answer}
	}
	return answer.Body, err
}

// transact returns one reply for each command.
func transact(addr string, commands []command) ([]any, error) {
	var steps []map[string]command
	for _, c := range commands {
		steps = append(steps, map[string]command{"run": c})
	}
	body, _ := json.Marshal(map[string]any{"do": steps}) // strings can always be encoded
	body, err := fetch(http.MethodPost, addr, "/v1/kv", body)
	if err != nil {
		return nil, err
	}
	var response struct{ Results []struct{ Reply any } }
	err = json.Unmarshal(body, &response)
	if err != nil || len(response.Results) != len(commands) {
		return nil, fmt.Errorf("got the results %s", body)
	}
	replies := make([]any, len(commands))
	for i, result := range response.Results {
		replies[i] = result.Reply
		if streams, ok := replies[i].([]any); ok && commands[i][0] == "XREAD" {
			replies[i] = pairs(streams)
		}
	}
	return replies, nil
}

// pairs converts a map over HTTP, which has keys and values in turn, to the pairs of RESP2.
func pairs(flat []any) (nested []any) {
	for pair := range slices.Chunk(flat, 2) {
		nested = append(nested, pair)
	}
	return nested
}

// list returns all keys.
func list(addr string) ([]any, error) {
	body, err := fetch(http.MethodGet, addr, "/v1/kv?values=false", nil)
	if err != nil {
		return nil, err
	}
	var keys []any
	for text := range bytes.Lines(body) {
		var line struct {
			Key string
			End bool
		}
		if err := json.Unmarshal(text, &line); err != nil {
			return nil, err
		}
		if line.End {
			return keys, nil
		}
		keys = append(keys, line.Key)
	}
	return nil, fmt.Errorf("got the incomplete listing %s", body)
}
