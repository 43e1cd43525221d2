package strictjson

import (
	"bytes"
	"encoding"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
)

// Decode decodes one JSON value that a user wrote. It rejects unknown and repeated fields, and any data after the
// value, so that a typo is reported instead of being ignored.
func Decode(data []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		return explain(err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return errors.New("unexpected data after the JSON value")
	}
	if !jsontext.Value(data).IsValid(jsontext.AllowInvalidUTF8(true)) { // the decoder has accepted all else
		return errors.New("an object has a field twice")
	}
	return nil
}

// explain rewrites an error of encoding/json for the user who wrote the JSON. The result names JSON's types, the field
// and the byte offset, instead of Go's types.
func explain(err error) error {
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		where := ""
		field := lastName(wrong.Field)
		if field != "" {
			where = fmt.Sprintf(" in %q", field)
		}
		return fmt.Errorf("found %s%s, expected %s (byte %d)", nameOf(wrong.Value), where, jsonKind(wrong.Type),
			wrong.Offset)
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("%w (byte %d)", syntax, syntax.Offset)
	}
	switch {
	case errors.Is(err, io.EOF):
		return errors.New("it is empty")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("it is truncated")
	case strings.HasPrefix(err.Error(), "json: "): // an unknown field
		return errors.New(strings.TrimPrefix(err.Error(), "json: "))
	}
	return err
}

// lastName returns the last part of a path such as "do.0" that is no index of an array, or "".
func lastName(path string) string {
	for _, part := range slices.Backward(strings.Split(path, ".")) {
		isIndex := strings.Trim(part, "0123456789") == ""
		if !isIndex {
			return part
		}
	}
	return ""
}

// nameOf turns the Value of a [json.UnmarshalTypeError] into words for an error message: "array" becomes "an array",
// and "number 1.5" becomes "the number 1.5".
func nameOf(value string) string {
	switch value {
	case "array", "object":
		return "an " + value
	case "bool":
		return "true or false"
	}
	if strings.HasPrefix(value, "number ") {
		return "the " + value
	}
	return "a " + value
}

var (
	textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()
	byteSlice       = reflect.TypeFor[[]byte]()
)

// jsonKind describes the JSON value that a Go type is decoded from, such as "an integer", for error messages to users.
func jsonKind(t reflect.Type) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	// encoding/json decodes these types from strings, whatever their Go kind is: a []byte from base64.
	if t == byteSlice || reflect.PointerTo(t).Implements(textUnmarshaler) {
		return "a string"
	}
	switch t.Kind() {
	case reflect.Bool:
		return "true or false"
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return "an integer"
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return "a non-negative integer"
	case reflect.Float32, reflect.Float64:
		return "a number"
	case reflect.Slice, reflect.Array:
		return "an array"
	case reflect.Struct, reflect.Map:
		return "an object"
	}
	return "a string"
}
