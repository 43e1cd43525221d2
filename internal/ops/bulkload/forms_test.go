package bulkload_test

import (
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"

	"github.com/katakv/katakv/internal/ops/bulkload"
)

// utf16Text returns a text as Windows writes it, or with the bytes of each character the other way round.
func utf16Text(text string, order binary.AppendByteOrder) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

// writeText writes a text of any form to a cluster of one, and returns what is stored then.
func writeText(t *testing.T, text io.Reader, config bulkload.Config) (map[string]string, bulkload.Progress, error) {
	t.Helper()
	s, addrs := startNodes(t, 1)
	config.Addrs, config.Connections = addrs, 2
	in, converted, err := bulkload.Text(text, config.Encoding)
	if err != nil {
		return nil, bulkload.Progress{}, err
	}
	config.Converted = converted
	progress, err := bulkload.Write(t.Context(), in, config)
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.data), progress, err
}

// TestFormsOfAFile saves the same records as people, Windows and other programs do.
func TestFormsOfAFile(t *testing.T) {
	const a, b = `{"name":"a","text":"é😀 [x], {\"y\\"}`, `{"name":"b","list":[1,{"c":"]"}]}`
	const lines = a + "\n" + b + "\n"
	const mark = "\ufeff"
	pretty := "{\n  \"name\": \"a\",\n  \"text\": \"é😀 [x], {\\\"y\\\\\"\n}\n{\n  \"name\": \"b\",\n  \"list\": [1, {\"c\": \"]\"}]\n}\n"
	for name, text := range map[string]string{
		"lines":                      lines,
		"no last line end":           a + "\n" + b,
		"Windows line ends":          a + "\r\n" + b + "\r\n",
		"blank lines":                "\n" + a + "\n   \n\t\r\n" + b + "\n \n",
		"a byte-order mark":          mark + lines,
		"joined files with marks":    mark + a + "\n" + mark + b + "\n",
		"UTF-16 of Windows":          utf16Text(mark+lines, binary.LittleEndian),
		"UTF-16, big-endian":         utf16Text(mark+lines, binary.BigEndian),
		"a list on one line":         "[" + a + "," + b + "]",
		"a list, a record a line":    "[\n" + a + ",\n" + b + "\n]\n",
		"a list with a last comma":   " [" + a + " ,\n" + b + ",\n]",
		"two lists":                  "[" + a + "]\n[" + b + "]\n",
		"records over several lines": pretty,
		"a list of such":             "[" + strings.Replace(pretty, "}\n{", "},\n{", 1) + "]",
		"such a list in UTF-16":      utf16Text(mark+"["+strings.Replace(pretty, "}\n{", "},\n{", 1)+"]", binary.LittleEndian),
	} {
		t.Run(name, func(t *testing.T) {
			for _, in := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))} {
				data, progress, err := writeText(t, in, bulkload.Config{Key: "name"})
				if err != nil || len(data) != 2 || data["a"] != a || data["b"] != b || progress.Bad != 0 {
					t.Errorf("got %q, %+v, %v", data, progress, err)
				}
			}
		})
	}
}

func TestUTF16WithoutMarkNeedsEncoding(t *testing.T) {
	const record = `{"name":"a","text":"é😀"}`
	for encoding, order := range map[string]binary.AppendByteOrder{
		"utf-16le": binary.LittleEndian, "utf-16be": binary.BigEndian,
	} {
		text := utf16Text(record+"\n", order)
		for _, wrong := range []string{"", "windows-1252"} {
			_, _, err := writeText(t, strings.NewReader(text), bulkload.Config{Key: "name", Encoding: wrong, SkipBad: true})
			if err == nil || !strings.Contains(err.Error(), "needs --encoding utf-16le or utf-16be") {
				t.Errorf("%s as %q: got %v", encoding, wrong, err)
			}
		}
		data, _, err := writeText(t, strings.NewReader(text), bulkload.Config{Key: "name", Encoding: encoding})
		if err != nil || data["a"] != record {
			t.Errorf("%s: got %q, %v", encoding, data, err)
		}
	}
}

// TestFormsThatAreRefused names the cause and the line.
func TestFormsThatAreRefused(t *testing.T) {
	const good = `{"name":"a"}` + "\n"
	for name, test := range map[string]struct {
		text, words string
		line        int64
	}{
		"a code page":               {good + `{"name":"b","text":"caf` + "\xe9\"}\n", "byte 24 of the record is 0xe9", 2},
		"half a pair in UTF-16":     {"\xff\xfe" + utf16Text(good, binary.LittleEndian) + "\x00\xd8" + utf16Text(good, binary.LittleEndian), "not valid UTF-16", 2},
		"half a character":          {"\xff\xfe" + utf16Text(good+good, binary.LittleEndian) + "{", "not valid UTF-16", 3},
		"a number in a list":        {"[\n" + good + ",\n17\n]", "not a JSON object", 4},
		"a record without its end":  {"[\n" + good + `,{"name":`, "unexpected end", 3},
		"a list without its end":    {"[\n" + good + ",\n", `"]" is missing`, 0},
		"a record without the key":  {"{\n\"title\":1\n}\n", `no field "name"`, 1},
		"line ends of old Macs":     {strings.ReplaceAll(good+good, "\n", "\r"), "CR alone", 1},
		"a compressed file":         {"\x1f\x8b\x08\x00", "zcat", 0},
		"a spreadsheet":             {"PK\x03\x04\x14\x00", "save the sheet as CSV", 0},
		"a list in another's place": {good + "[" + good + "]", "not a JSON object", 2},
	} {
		_, _, err := writeText(t, strings.NewReader(test.text), bulkload.Config{Key: "name"})
		var at *bulkload.LineError
		if err == nil || !strings.Contains(err.Error(), test.words) || errors.As(err, &at) != (test.line > 0) || at != nil && at.Line != test.line {
			t.Errorf("%s: got %v, want %q in line %d", name, err, test.words, test.line)
		}
	}
	data, progress, err := writeText(t, strings.NewReader("[17,\n"+good+", nonsense ,{\"name\":\"b\"}"), bulkload.Config{Key: "name", SkipBad: true})
	if err != nil || len(data) != 2 || progress.Records != 2 || progress.Bad != 3 { // with the end that is missing
		t.Errorf("skipping what is bad: got %q, %+v, %v", data, progress, err)
	}
}

const listingEnd = `{"end":true,"level":"strong","ageMs":0,"session":"AeQy0N7AD_A1AAEwMAsvCy4L"}` + "\n"

func TestListingIsLoadedBack(t *testing.T) {
	const records = `{"keyBase64":"dXNlcjr/","revision":"12-0","valueBase64":"AP8="}` + "\n" +
		`{"key":"user:101","revision":"13-0","value":"{\"name\":\"B\u0000b\"}"}` + "\n" +
		`{"key":"","revision":"14-1048575","value":""}` + "\n"
	want := map[string]string{"user:\xff": "\x00\xff", "user:101": "{\"name\":\"B\x00b\"}", "": ""}
	for _, key := range []string{"", "key"} {
		data, progress, err := writeText(t, strings.NewReader(records+listingEnd), bulkload.Config{Key: key})
		if err != nil || !maps.Equal(data, want) || progress.Records != 3 || progress.Lines != 4 {
			t.Errorf("key %q: got %q, %+v, %v", key, data, progress, err)
		}
	}
	for name, test := range map[string]struct{ text, words string }{
		"nothing was found": {listingEnd, ""},
		"two in one file":   {records + listingEnd + records + listingEnd, ""},
		"a limit":           {records + `{"end":false,"next":"/v1/kv?limit=3&start=user"}`, ""},
		"cut off":           {records, "line 3 is the last"},
		"an empty file":     {"", "it is empty"},
		"ended early": {
			records + `{"end":false,"next":"/v1/kv?start=x","error":{"code":"cluster-down","message":"no leader","outcome":"not-applied"}}`,
			"/v1/kv?start=x",
		},
	} {
		data, _, err := writeText(t, strings.NewReader(test.text), bulkload.Config{})
		if errors.Is(err, bulkload.ErrIncomplete) != (test.words != "") || err != nil && !strings.Contains(err.Error(), test.words) {
			t.Errorf("%s: got %v, want %q", name, err, test.words)
		}
		if strings.HasPrefix(test.text, records) && !maps.Equal(data, want) {
			t.Errorf("%s: got %q", name, data)
		}
	}
}

// A record that expires does so where it is loaded as well, and may be gone by the time it is verified.
func TestRecordsThatExpire(t *testing.T) {
	const text = `{"key":"a","revision":"12-0","expires":"2001-09-09T01:46:40.250Z","value":"x"}` + "\n" + listingEnd
	data, _, err := writeText(t, strings.NewReader(text), bulkload.Config{})
	if err != nil || data["a"] != "x PXAT 1000000000250" {
		t.Errorf("got %q, %v", data, err)
	}
	_, addrs := startNodes(t, 1)
	report, err := bulkload.Verify(t.Context(), strings.NewReader(text), bulkload.Config{Addrs: addrs})
	if err != nil || report.Missing != 0 {
		t.Errorf("got %+v, %v", report, err)
	}
	report, err = bulkload.Verify(t.Context(), strings.NewReader(strings.Replace(text, "2001", "2999", 1)), bulkload.Config{Addrs: addrs})
	if err != nil || report.Missing != 1 {
		t.Errorf("of one that is to be there: got %+v, %v", report, err)
	}
}

// TestListingWithCollections loads what a listing holds, and says what it does not.
func TestListingWithCollections(t *testing.T) {
	const text = `{"key":"cart","revision":"12-0","type":"hash","elements":2}` + "\n" + `{"key":"a","revision":"13-0","value":"1"}` + "\n" + `{"end":true}` + "\n"
	if _, _, err := writeText(t, strings.NewReader(text), bulkload.Config{}); err == nil || !strings.Contains(err.Error(), "'katakv backup'") {
		t.Errorf("got %v", err)
	}
	got, progress, err := writeText(t, strings.NewReader(text), bulkload.Config{SkipBad: true})
	if err != nil || len(got) != 1 || got["a"] != "1" || progress.Bad != 1 {
		t.Errorf("got %q, %+v, %v", got, progress, err)
	}
}

// TestWhatIsNoListing has records that resemble one: they are stored as they are.
func TestWhatIsNoListing(t *testing.T) {
	for _, line := range []string{
		`{"key":"a","value":"x"}`, `{"key":"a","revision":"7","value":"x"}`, `{"key":"a","revision":"7-0","value":"x","more":1}`,
		`{"key":"a","revision":"7-0","value":{"x":1}}`,
	} {
		data, _, err := writeText(t, strings.NewReader(line), bulkload.Config{Key: "key"})
		if err != nil || data["a"] != line {
			t.Errorf("%s: got %q, %v", line, data, err)
		}
		if _, _, err := writeText(t, strings.NewReader(line), bulkload.Config{}); !errors.Is(err, bulkload.ErrNoKey) {
			t.Errorf("%s without a key: got %v", line, err)
		}
	}
	mixed := `{"key":"a","revision":"7-0","value":"x"}` + "\n" + `{"key":"b"}`
	var at *bulkload.LineError
	if _, _, err := writeText(t, strings.NewReader(mixed), bulkload.Config{}); !errors.As(err, &at) || at.Line != 2 {
		t.Errorf("a listing with another line: got %v", err)
	}
}

// TestGoingOnInAList begins behind each record of a list.
func TestGoingOnInAList(t *testing.T) {
	const text = "[{\"name\":\"a\"},{\"name\":\"b\"},\n  {\"name\":\"c\"} ,\n{\"name\":\"d\"}]\n"
	for _, from := range []bulkload.Position{{Bytes: 14}, {Bytes: 28, Lines: 1}, {Bytes: 45, Lines: 2}, {Bytes: 57, Lines: 2}} {
		data, progress, err := writeText(t, strings.NewReader(text), bulkload.Config{Key: "name", From: from})
		if want := strings.Count(text[from.Bytes:], "name"); err != nil || len(data) != want || progress.Bytes < from.Bytes {
			t.Errorf("from %+v: got %q, %+v, %v, want %d records", from, data, progress, err, want)
		}
	}
}
