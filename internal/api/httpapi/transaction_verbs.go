package httpapi

import (
	"bufio"
	"bytes"
	"cmp"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/strictjson"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/syntax"
)

// verb is the name of an operation in a transaction. All commands on keys can be called by run; the other verbs name
// the arguments and the results of a few.
type verb struct {
	name string
	// parse returns the operation for the fields of the verb.
	parse       func(fields []byte) (command.Operation, *katakv.Error)
	writeResult resultWriter
}

// resultWriter writes the result of an operation as JSON.
type resultWriter func(out *bufio.Writer, op *command.Operation, reply *command.Reply) error

var verbs = []verb{
	{"get", fieldsOf(getRecord), recordResult},
	{"put", fieldsOf(putRecord), revisionResult},
	{"delete", fieldsOf(onKey("del")), boolResult("deleted")},
	{"append", fieldsOf(appendValue), numberResult("bytes")},
	{"add", fieldsOf(addNumber), numberResult("sum")},
	{"expire", fieldsOf(expireKey), boolResult("found")},
	{"persist", fieldsOf(onKey("persist")), boolResult("persisted")},
	{"run", fieldsOf(runCommand), replyResult},
}

var errVerb = func() *katakv.Error {
	names := make([]string, len(verbs))
	for i := range verbs {
		names[i] = verbs[i].name
	}
	last := len(names) - 1
	return katakv.Errorf(katakv.CodeInvalid, "name one of %s and %s, each in a separate JSON object",
		strings.Join(names[:last], ", "), names[last])
}()

// fieldsOf returns the parser for one verb of an HTTP transaction. The parser decodes the verb's JSON fields into an F,
// rejects unknown fields, and calls build to make the operation.
func fieldsOf[F any](
	build func(*F) (command.Operation, *katakv.Error),
) func([]byte) (command.Operation, *katakv.Error) {
	return func(data []byte) (command.Operation, *katakv.Error) {
		var fields F
		if err := strictjson.Decode(data, &fields); err != nil {
			return command.Operation{}, katakv.Errorf(katakv.CodeInvalid, "%.200v", err)
		}
		return build(&fields)
	}
}

// text is a JSON string. It is decoded without the second copy that a string would need.
type text []byte

// UnmarshalText implements [encoding.TextUnmarshaler].
func (t *text) UnmarshalText(data []byte) error {
	*t = bytes.Clone(data)
	return nil
}

type keyBody struct {
	Key       *text   `json:"key"`
	KeyBase64 *[]byte `json:"keyBase64"`
}

type valueBody struct {
	Value       *text   `json:"value"`
	ValueBase64 *[]byte `json:"valueBase64"`
}

type expiryBody struct {
	TTL     string `json:"ttl"`
	Expires string `json:"expires"`
}

// oneOf returns the bytes of a field that is given either as text or as base64.
func oneOf(name string, plain *text, binary *[]byte) ([]byte, *katakv.Error) {
	switch {
	case (plain == nil) == (binary == nil):
		return nil, katakv.Errorf(katakv.CodeInvalid, "give either %s or %sBase64", name, name)
	case plain != nil:
		return *plain, nil
	}
	return *binary, nil
}

func (k *keyBody) keyBytes() ([]byte, *katakv.Error) { return oneOf("key", k.Key, k.KeyBase64) }

func (v *valueBody) valueBytes() ([]byte, *katakv.Error) {
	return oneOf("value", v.Value, v.ValueBase64)
}

// expiry parses the field "ttl" or "expires" of an operation in an HTTP transaction. With neither, the result is zero.
func (e *expiryBody) expiry() (kata.Expiry, *katakv.Error) {
	switch {
	case e.TTL != "" && e.Expires != "":
		return kata.Expiry{}, katakv.Errorf(katakv.CodeInvalid, "give either %s or %s", paramTTL, paramExpires)
	case e.TTL == "" && e.Expires == "":
		return kata.Expiry{}, nil
	}
	return parseExpiry(e.TTL, e.Expires)
}

func getRecord(f *keyBody) (command.Operation, *katakv.Error) {
	key, err := f.keyBytes()
	return kata.GetRecord(key), err
}

// onKey returns a function for a command that has no argument but a key.
func onKey(name string) func(*keyBody) (command.Operation, *katakv.Error) {
	return func(f *keyBody) (command.Operation, *katakv.Error) {
		key, err := f.keyBytes()
		return command.New(name, key), err
	}
}

type putBody struct {
	keyBody
	valueBody
	expiryBody
}

func putRecord(f *putBody) (command.Operation, *katakv.Error) {
	key, keyErr := f.keyBytes()
	value, valueErr := f.valueBytes()
	expiry, expiryErr := f.expiry()
	return kata.SetRecord(key, value, kata.Condition{}, expiry), cmp.Or(keyErr, valueErr, expiryErr)
}

type appendBody struct {
	keyBody
	valueBody
}

func appendValue(f *appendBody) (command.Operation, *katakv.Error) {
	key, keyErr := f.keyBytes()
	value, valueErr := f.valueBytes()
	return command.New("append", key, value), cmp.Or(keyErr, valueErr)
}

type addBody struct {
	keyBody
	By *int64 `json:"by"`
}

// addNumber builds the operation for the verb "add" of an HTTP transaction: INCRBY, by 1 unless "by" is given.
func addNumber(f *addBody) (command.Operation, *katakv.Error) {
	key, err := f.keyBytes()
	by := int64(1)
	if f.By != nil {
		by = *f.By
	}
	return command.New("incrby", key, strconv.AppendInt(nil, by, 10)), err
}

type expireBody struct {
	keyBody
	expiryBody
}

// expireKey builds the operation for the verb "expire" of an HTTP transaction: PEXPIRE for a TTL, or PEXPIREAT for a
// time.
func expireKey(f *expireBody) (command.Operation, *katakv.Error) {
	key, keyErr := f.keyBytes()
	expiry, expiryErr := f.expiry()
	if err := cmp.Or(keyErr, expiryErr); err != nil {
		return command.Operation{}, err
	}
	switch {
	case expiry.In != 0:
		return command.New("pexpire", key, strconv.AppendInt(nil, syntax.Milliseconds(expiry.In), 10)), nil
	case !expiry.At.IsZero():
		return command.New("pexpireat", key, strconv.AppendInt(nil, expiry.At.UnixMilli(), 10)), nil
	}
	return command.Operation{}, katakv.Errorf(katakv.CodeInvalid,
		"the expiry is missing: give %s, such as 30s, or %s", paramTTL, paramExpires)
}

// recordResult writes the result of the verb "get" of an HTTP transaction: the record, or null if the key is absent.
// The reply does not repeat the key, so that is taken from the operation.
func recordResult(out *bufio.Writer, op *command.Operation, reply *command.Reply) error {
	record, found, err := kata.DecodeRecord(reply)
	switch {
	case err != nil:
		return err
	case !found:
		_, _ = out.WriteString("null")
		return nil
	}
	record.Key = op.Key(0)
	writeRecord(out, &record)
	return nil
}

// revisionResult writes the answer to a put.
func revisionResult(out *bufio.Writer, _ *command.Operation, reply *command.Reply) error {
	change, err := kata.DecodeChange(reply)
	if err == nil {
		_, _ = out.Write(revisionJSON(change))
	}
	return err
}

// numberResult returns a writer for the result of a verb of an HTTP transaction, which writes an integer reply as
// {"name":5}.
func numberResult(name string) resultWriter {
	return func(out *bufio.Writer, _ *command.Operation, reply *command.Reply) error {
		if reply.Kind != command.ReplyInt {
			return command.ErrMalformed
		}
		_, _ = out.WriteString(`{"` + name + `":` + strconv.FormatInt(reply.Int, 10) + "}")
		return nil
	}
}

// boolResult returns a writer for the result of a verb of an HTTP transaction, such as "delete", which writes an
// integer reply as {"name":true}, or as false for 0.
func boolResult(name string) resultWriter {
	return func(out *bufio.Writer, _ *command.Operation, reply *command.Reply) error {
		if reply.Kind != command.ReplyInt {
			return command.ErrMalformed
		}
		_, _ = out.WriteString(`{"` + name + `":` + strconv.FormatBool(reply.Int != 0) + "}")
		return nil
	}
}
