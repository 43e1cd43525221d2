package httpapi

import (
	"bufio"
	"encoding/json"
	"strconv"
	"unicode/utf8"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// argument is an argument of a command: text, a number, or {"base64": ...} for other bytes.
type argument []byte

// MarshalJSON implements [json.Marshaler].
func (a argument) MarshalJSON() ([]byte, error) {
	if utf8.Valid(a) {
		return encode(string(a)), nil
	}
	return encode(map[string][]byte{"base64": a}), nil
}

// UnmarshalJSON decodes a command argument from a JSON string, a number, or {"base64": ...}. A number keeps its exact
// text, so that no precision is lost.
func (a *argument) UnmarshalJSON(data []byte) error {
	switch {
	case data[0] == '"':
		var text string
		err := json.Unmarshal(data, &text)
		*a = argument(text)
		return err
	case data[0] == '-' || data[0] >= '0' && data[0] <= '9':
		*a = append(argument{}, data...)
		return nil
	}
	var binary struct {
		Base64 *[]byte `json:"base64"`
	}
	if err := json.Unmarshal(data, &binary); err != nil || binary.Base64 == nil {
		return katakv.Errorf(katakv.CodeInvalid, `an argument is text, a number, or {"base64": "AP8="}`)
	}
	*a = *binary.Base64
	return nil
}

// runCommand builds the operation for the verb "run" of an HTTP transaction, from a Redis command and its arguments. It
// accepts only commands that have keys and are allowed in a transaction.
func runCommand(words *[]argument) (command.Operation, *katakv.Error) {
	if len(*words) == 0 {
		return command.Operation{}, katakv.Errorf(katakv.CodeInvalid,
			`run takes a command and its arguments, as in ["HSET", "cart", "apples", 3]`)
	}
	args := make([][]byte, len(*words))
	for i, word := range *words {
		args[i] = word
	}
	spec, err := command.Resolve(args)
	if err != nil {
		return command.Operation{}, err
	}
	if !spec.AllowedInTransaction() || !spec.HasKeys() {
		return command.Operation{}, katakv.Errorf(katakv.CodeInvalid,
			"run takes a command on keys, not %s", spec.FullName())
	}
	return spec.Operation(args)
}

func replyResult(out *bufio.Writer, _ *command.Operation, reply *command.Reply) error {
	_, _ = out.WriteString(`{"reply":`)
	writeReply(out, reply)
	_ = out.WriteByte('}')
	return nil
}

// writeReply writes a reply as JSON. Bytes that are not text are an object, as in [argument]. Maps are arrays of
// alternating names and values, as in RESP2.
func writeReply(out *bufio.Writer, r *command.Reply) {
	// Of a reply that has a form for each RESP version, that of RESP2 is written.
	switch r = r.In(2); r.Kind {
	case command.ReplyNil, command.ReplyNilArray:
		_, _ = out.WriteString("null")
	case command.ReplyOK:
		_, _ = out.WriteString(`"OK"`)
	case command.ReplyInt:
		_, _ = out.WriteString(strconv.FormatInt(r.Int, 10))
	case command.ReplyBool:
		_, _ = out.WriteString(strconv.FormatBool(r.Int != 0))
	case command.ReplyDouble:
		_, _ = out.WriteString(score(r.Bulk))
	case command.ReplyRevision:
		if r.Int == 0 { // there is no record
			_, _ = out.WriteString("null")
			return
		}
		_, _ = out.WriteString(strconv.Quote(katakv.Revision(r.Int).String()))
	case command.ReplyError:
		_, _ = out.Write(encode(map[string]*Problem{"error": WriteProblemOf(r.Err)}))
	case command.ReplyArray, command.ReplyMap, command.ReplySet, command.ReplyPairs,
		command.ReplyPairMap:
		_ = out.WriteByte('[')
		for i := range r.Array {
			if i > 0 {
				_ = out.WriteByte(',')
			}
			writeReply(out, &r.Array[i])
		}
		_ = out.WriteByte(']')
	default:
		writeBytes(out, r.Bulk)
	}
}

// writeBytes writes data as a JSON string if it is valid UTF-8, and otherwise as {"base64": ...}.
func writeBytes(out *bufio.Writer, data []byte) {
	if utf8.Valid(data) {
		_ = out.WriteByte('"')
		writeText(out, data)
		_ = out.WriteByte('"')
		return
	}
	_, _ = out.WriteString(`{"base64":"`)
	writeBase64(out, data)
	_, _ = out.WriteString(`"}`)
}
