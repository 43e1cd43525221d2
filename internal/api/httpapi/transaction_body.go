package httpapi

import (
	"bufio"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/strictjson"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// transactionBody is the body of a transaction:
//
//	{"if": [{"key": "a", "revision": "12-0"}, {"key": "b", "absent": true}, {"key": "c", "atLeast": 3}],
//	 "do": [{"put": {"key": "a", "value": "1", "ttl": "30s"}}, {"get": {"key": "b"}},
//	        {"run": ["HSET", "h", "field", {"base64": "AP8="}]}]}
//
// Keys and values that are not text are base64, in fields with other names, as in a listing.
type transactionBody struct {
	If []conditionBody              `json:"if"`
	Do []map[string]json.RawMessage `json:"do"` // each with the name of one of the verbs
}

type conditionBody struct {
	keyBody
	valueBody
	Revision       string  `json:"revision"`
	Absent         bool    `json:"absent"`
	Present        bool    `json:"present"`
	NotValue       *text   `json:"notValue"`
	NotValueBase64 *[]byte `json:"notValueBase64"`
	AtLeast        *int64  `json:"atLeast"`
	AtMost         *int64  `json:"atMost"`
}

// step is an operation, and how its result is written.
type step struct {
	op          command.Operation
	writeResult resultWriter
}

// parseTransaction parses the JSON body of POST /v1/kv. Its conditions ("if") become watched keys, and its operations
// ("do") the commands. Each step says how to write the result of one command.
func parseTransaction(data []byte) (*txn.Transaction, []step, *katakv.Error) {
	if !utf8.Valid(data) {
		return nil, nil, katakv.Errorf(katakv.CodeInvalid,
			"the body is not valid UTF-8: send binary data as keyBase64 and valueBase64")
	}
	var body transactionBody
	if err := strictjson.Decode(data, &body); err != nil {
		return nil, nil, katakv.Errorf(katakv.CodeInvalid, "the body is not a valid transaction: %.200v", err)
	}
	if len(body.If)+len(body.Do) == 0 {
		return nil, nil, katakv.Errorf(katakv.CodeInvalid, `the transaction is empty: write its operations under "do"`)
	}
	t, steps := &txn.Transaction{}, make([]step, len(body.Do))
	for i := range body.If {
		watched, err := body.If[i].watched()
		if err != nil {
			return nil, nil, katakv.Errorf(err.Code, "condition %d: %s", i+1, err.Message)
		}
		t.Watched = append(t.Watched, watched)
	}
	for i := range body.Do {
		var err *katakv.Error
		if steps[i], err = parseStep(body.Do[i]); err != nil {
			return nil, nil, katakv.Errorf(err.Code, "operation %d: %s", i+1, err.Message)
		}
		body.Do[i] = nil // to free its memory
		t.Commands = append(t.Commands, steps[i].op)
	}
	return t, steps, nil
}

var errCondition = katakv.Errorf(katakv.CodeInvalid,
	`give one of revision, "absent": true, "present": true, value, notValue, atLeast and atMost`)

// watched converts a condition of an HTTP transaction into a watched key. The condition must make exactly one
// comparison. "absent" is revision zero.
func (c *conditionBody) watched() (w txn.Watched, err *katakv.Error) {
	if w.Key, err = c.keyBytes(); err != nil {
		return w, err
	}
	comparisons := 0
	compare := func(operator string, operand []byte) {
		comparisons++
		w.Predicate, err = txn.Compare(operator, operand)
	}
	if c.Revision != "" {
		comparisons++
		w.Revision, err = txn.ParseWatchRevision([]byte(c.Revision))
	}
	if c.Absent {
		comparisons++
	}
	if c.Present {
		comparisons++
		w.Predicate = txn.Present
	}
	if c.Value != nil {
		compare(txn.Equal, *c.Value)
	}
	if c.ValueBase64 != nil {
		compare(txn.Equal, *c.ValueBase64)
	}
	if c.NotValue != nil {
		compare(txn.NotEqual, *c.NotValue)
	}
	if c.NotValueBase64 != nil {
		compare(txn.NotEqual, *c.NotValueBase64)
	}
	if c.AtLeast != nil {
		compare(txn.AtLeast, strconv.AppendInt(nil, *c.AtLeast, 10))
	}
	if c.AtMost != nil {
		compare(txn.AtMost, strconv.AppendInt(nil, *c.AtMost, 10))
	}
	if comparisons != 1 {
		return w, errCondition
	}
	return w, err
}

// parseStep parses one operation of an HTTP transaction, such as {"get": {"key": "a"}}. The object must have exactly
// one member, whose name is the verb.
func parseStep(body map[string]json.RawMessage) (step, *katakv.Error) {
	// Some programs write null for what they leave out.
	maps.DeleteFunc(body, func(_ string, fields json.RawMessage) bool { return string(fields) == "null" })
	for name, fields := range body {
		i := slices.IndexFunc(verbs, func(v verb) bool { return strings.EqualFold(v.name, name) })
		if i < 0 || len(body) > 1 {
			break
		}
		op, err := verbs[i].parse(fields)
		return step{op, verbs[i].writeResult}, err
	}
	return step{}, errVerb
}

// write writes the result of one operation of a transaction as JSON, or its error. Only a reply that was stored below
// [feature.Rollbacks] can have one, and is repeated as it was.
func (s *step) write(out *bufio.Writer, reply *command.Reply) {
	failure := reply.Err
	if reply.Kind != command.ReplyError {
		err := s.writeResult(out, &s.op, reply)
		if err == nil {
			return
		}
		failure = katakv.Errorf(katakv.CodeInternal, "%v", err)
	}
	_, _ = out.Write(encode(map[string]*Problem{"error": WriteProblemOf(failure)}))
}
