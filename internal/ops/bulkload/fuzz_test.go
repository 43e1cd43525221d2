package bulkload

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
)

// FuzzLines checks that lines put together again, with their ends, are the input, and that records keep their
// bytes.
func FuzzLines(f *testing.F) {
	f.Add([]byte("{\"name\":\"a\"}\n\r\n{\"name\":1}"))
	f.Add([]byte("\n\n"))
	f.Add(bytes.Repeat([]byte("x"), 100))
	f.Fuzz(func(t *testing.T, data []byte) {
		lines := &lineReader{in: bufio.NewReaderSize(bytes.NewReader(data), 16)}
		for {
			from := lines.position.Bytes
			line, _, err := lines.next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			whole := data[from:lines.position.Bytes]
			if !bytes.HasPrefix(whole, line) || len(bytes.Trim(whole[len(line):], "\r\n")) > 0 || len(whole)-len(line) > 2 {
				t.Fatalf("line %q of %q", line, whole)
			}
			if r, err := parseRecord(line, "name", "p:"); err == nil && (!bytes.Equal(r.value, line) || len(r.key) <= 2) {
				t.Fatalf("record %+v of %q", r, line)
			}
		}
		if lines.position.Bytes != int64(len(data)) {
			t.Fatalf("ended at %d of %d", lines.position.Bytes, len(data))
		}
	})
}

// TestLongestRecords has a line of a listing that is longer than its value, whose bytes are escaped.
func TestLongestRecords(t *testing.T) {
	longer := make([]byte, MaxLineBytes+1)
	if err := checkLength(longer); err == nil {
		t.Error("a line is longer than any value, and is read on")
	}
	if err := checkLength(append([]byte(`{"keyBase64":"`), longer...)); err != nil {
		t.Errorf("a line of a listing: %v", err)
	}
}

// FuzzDocument reads any bytes as a list. What encoding/json takes for one has the same elements.
func FuzzDocument(f *testing.F) {
	f.Add([]byte(`[{"name":"a"}, {"b":[1,"]",{"c":"\\\""}]},7,"x",null]`))
	f.Add([]byte("[\n{\n\"a\": 1\n},\n{}\n]\n"))
	f.Add([]byte(`{"a":1}{"b":2}]],[`))
	f.Add([]byte(`[1.5e3 , -2,"`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := &documentReader{in: bufio.NewReaderSize(bytes.NewReader(data), 16)}
		var texts [][]byte
		for {
			from := r.at()
			text, line, err := r.next()
			if errors.Is(err, io.EOF) || errors.Is(err, errUnclosed) {
				break
			}
			if err != nil || r.at().Bytes <= from.Bytes || line <= from.Lines || line > r.at().Lines+1 {
				t.Fatalf("%q at line %d: from %+v to %+v, %v", text, line, from, r.at(), err)
			}
			texts = append(texts, text)
		}
		if r.at() != (Position{int64(len(data)), int64(bytes.Count(data, []byte("\n")))}) {
			t.Fatalf("ended at %+v of %d bytes", r.at(), len(data))
		}
		var elements []json.RawMessage
		if !bytes.HasPrefix(data, []byte("[")) || json.Unmarshal(data, &elements) != nil {
			return
		}
		if len(elements) != len(texts) {
			t.Fatalf("%d elements, want %d of %q", len(texts), len(elements), data)
		}
		for i := range elements {
			if want := onOneLine(elements[i]); !bytes.Equal(texts[i], want) {
				t.Fatalf("element %d: got %q, want %q", i, texts[i], want)
			}
		}
	})
}

// FuzzText reads any bytes as text. What is UTF-16 becomes what the standard library makes of it.
func FuzzText(f *testing.F) {
	f.Add([]byte("\xff\xfe{\x00\"\x00\x3d\xd8\x00\xde"))
	f.Add([]byte("\xfe\xff\x00{\xd8"))
	f.Add([]byte("\xef\xbb\xbf{"))
	f.Fuzz(func(t *testing.T, data []byte) {
		in, converted, err := Text(iotest.HalfReader(bytes.NewReader(data)), "")
		if err != nil {
			return
		}
		text, err := io.ReadAll(in)
		if err != nil {
			t.Fatal(err)
		}
		if !converted {
			if !bytes.Equal(text, bytes.TrimPrefix(data, byteOrderMark)) {
				t.Fatalf("got %q of %q", text, data)
			}
			return
		}
		order := binary.ByteOrder(binary.LittleEndian)
		if data[0] == 0xfe {
			order = binary.BigEndian
		}
		var units []uint16
		for i := 0; i+1 < len(data); i += 2 {
			units = append(units, order.Uint16(data[i:]))
		}
		want := string(utf16.Decode(units[1:]))
		invalid := len(data)%2 == 1 || strings.Contains(want, "\ufffd")
		refused := checkEncoding(text, &Config{Converted: true}) != nil
		if refused != invalid || !invalid && string(text) != want {
			t.Fatalf("got %q, want %q", text, want)
		}
	})
}
