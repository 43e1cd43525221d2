package httpapi

import (
	"bufio"
	"encoding/base64"
	"strconv"
	"unicode/utf8"

	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
)

// writeRecord writes a record as JSON, on one line. Keys and values that are valid UTF-8 are written as text, others as
// base64 in a field with another name:
//
//	{"key":"user:1","revision":"4711-0","value":"Alice"}
//	{"keyBase64":"/w==","revision":"4712-0","expires":"2030-01-31T12:00:00.000Z","valueBase64":"AP8="}
//
// Values may be large and are not copied. Errors stay in out.
func writeRecord(out *bufio.Writer, r *kata.Record) {
	_ = out.WriteByte('{')
	writeAttributes(out, r)
	_ = out.WriteByte(',')
	writeField(out, "value", r.Value)
	_ = out.WriteByte('}')
}

// writeListed is writeRecord for a key of any type. A string without its value has its length, as in "valueBytes":5.
// Other types have their name and size, as in "type":"hash","elements":3, and a JSON document is in "document".
func writeListed(out *bufio.Writer, r *keyrange.Record) {
	_ = out.WriteByte('{')
	writeListedFields(out, r)
	_ = out.WriteByte('}')
}

// writeListedFields is writeListed without the braces.
func writeListedFields(out *bufio.Writer, r *keyrange.Record) {
	record := kata.Record{Key: r.Key, Revision: r.Revision, ExpireAt: r.ExpireAt, Elements: r.Size}
	if r.Type != "" {
		record.Type = command.TypeNamed(r.Type)
	}
	writeAttributes(out, &record)
	switch {
	case r.Type == "" && r.Value != nil:
		_ = out.WriteByte(',')
		writeField(out, "value", r.Value)
	case r.Type == "":
		_, _ = out.WriteString(`,"valueBytes":` + strconv.Itoa(r.Size))
	case r.Value != nil:
		_, _ = out.WriteString(`,"document":`)
		_, _ = out.Write(r.Value)
	}
}

// writeAttributes writes the fields of a record, without its value.
func writeAttributes(out *bufio.Writer, r *kata.Record) {
	writeField(out, "key", r.Key)
	_, _ = out.WriteString(`,"revision":"` + r.Revision.String() + `"`)
	if r.ExpireAt != 0 {
		_, _ = out.WriteString(`,"expires":"` + formatExpires(r.ExpireAt) + `"`)
	}
	if r.Type > command.TypeString {
		_, _ = out.WriteString(`,"type":"` + r.Type.String() + `","elements":` + strconv.Itoa(r.Elements))
	}
}

// writeField writes a JSON member with data as its string value. Data that is not valid UTF-8 cannot be a JSON string,
// so it is written in Base64, and the member's name gets the suffix "Base64".
func writeField(out *bufio.Writer, name string, data []byte) {
	if utf8.Valid(data) {
		_, _ = out.WriteString(`"` + name + `":"`)
		writeText(out, data)
	} else {
		_, _ = out.WriteString(`"` + name + `Base64":"`)
		writeBase64(out, data)
	}
	_ = out.WriteByte('"')
}

func writeBase64(out *bufio.Writer, data []byte) {
	encoder := base64.NewEncoder(base64.StdEncoding, out)
	_, _ = encoder.Write(data)
	_ = encoder.Close()
}

// writeText writes UTF-8 text with the escapes of a JSON string, without the enclosing quotes. Unlike encoding/json, it
// makes no copy of the text, which may be large.
func writeText(out *bufio.Writer, text []byte) {
	const hex = "0123456789abcdef"
	control := []byte(`\u00__`)
	clean := 0 // start of the text that was not written yet
	for i, c := range text {
		if c >= ' ' && c != '"' && c != '\\' {
			continue
		}
		_, _ = out.Write(text[clean:i])
		clean = i + 1
		if c >= ' ' {
			_ = out.WriteByte('\\')
			_ = out.WriteByte(c)
		} else {
			control[4], control[5] = hex[c>>4], hex[c&15]
			_, _ = out.Write(control)
		}
	}
	_, _ = out.Write(text[clean:])
}
