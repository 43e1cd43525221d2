package rdb_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/rdb"
)

// documentID returns the id of the module type ReJSON-RL.
func documentID(version byte) string {
	return "\x81\x45\xe2\x52\x38\xdf\x91\x2c" + string([]byte{version})
}

// saved returns a string as a module saves it.
func saved(text string) string {
	return "\x05\x80" + string(binary.BigEndian.AppendUint32(nil, uint32(len(text)))) + text
}

var encodedDocuments = []struct {
	version       byte
	data          string
	text, refusal string
}{
	{version: 3, data: saved(`{"b":1,"a":2}`), text: `{"b":1,"a":2}`},
	{version: 3, data: "\x05\xc0\x07", text: "7"},
	{version: 2, data: saved("[]") + "\x02\x00", text: "[]"},
	{version: 2, data: saved("[]") + "\x02\x01" + saved("key") + saved("index"), text: "[]"},
	{
		version: 0, text: `{"a\"":[null,true,-1,2.0,"\n"]}`,
		data: "\x02\x20\x02\x01\x02\x40\x80" + saved(`a"`) + "\x02\x40\x40\x02\x05" + "\x02\x01" + "\x02\x10\x05\xc0\x01" +
			"\x02\x08\x02\x81\xff\xff\xff\xff\xff\xff\xff\xff" + "\x02\x04\x04\x00\x00\x00\x00\x00\x00\x00\x40" + "\x02\x02" + saved("\n"),
	},
	{version: 4, data: saved("\xa2\x61b\x83\xf4\xf5\xf6\x62é\xa0"), text: `{"b":[false,true,null],"é":{}}`},
	{version: 4, data: saved("\x82\x1b\xff\xff\xff\xff\xff\xff\xff\xff\x3b\x7f\xff\xff\xff\xff\xff\xff\xff"), text: "[18446744073709551615,-9223372036854775808]"},
	{version: 4, data: saved("\x84\xf9\xc4\x00\xf9\x00\x01\xfa\x47\xc3\x50\x00\xfb\x3f\xf1\x99\x99\x99\x99\x99\x9a"), text: "[-4.0,5.960464477539063e-8,100000.0,1.1]"},
	{version: 4, data: saved("\x83\xd8\x40\x41\xff\xd8\x48\x41\xff\xd8\x4d\x44\x00\x80\x01\x00"), text: "[[255],[-1],[-32768,1]]"},
	{version: 4, data: saved("\x83\xd8\x54\x46\xcd\x34\x48\xc2\x00\x00\xda\x00\x01\x00\x00\x42\x9a\x3e\xd8\x55\x44\x9a\x99\x99\x3e"), text: "[[0.3,-3.14,0.0],[0.3],[0.3]]"},
	{version: 4, data: saved("\xd8\x55\x41\x00"), refusal: "JSON.GET"},
	{version: 4, data: saved("\x01\x02"), refusal: "JSON.GET"},
	{version: 4, data: saved("\x9b\xff\xff\xff\xff\xff\xff\xff\xff"), refusal: "JSON.GET"},
	{version: 4, data: saved(strings.Repeat("\x81", 2000) + "\x00"), refusal: "JSON.GET"},
	{version: 5, data: saved("\x00\x01"), refusal: "encoding version 5"},
	{version: 4, data: saved("\xd8\x40\x5a\x00\x10\x00\x00" + strings.Repeat("x", maxBytes)), refusal: "exceeds"},
	{version: 3, data: saved(strings.Repeat("1", maxBytes+1)), refusal: "exceeds"},
}

// TestDocuments decodes each encoding from a payload, and from a file with auxiliary data and a further key.
func TestDocuments(t *testing.T) {
	for _, test := range encodedDocuments {
		value, want := documentID(test.version)+test.data+"\x00", fmt.Sprintf(" = [%q]", test.text)
		v, err := rdb.Parse(rdb.Seal([]byte("\x07"+value), 12), maxBytes)
		switch {
		case err != nil && test.refusal != "" && strings.Contains(err.Message, test.refusal):
			want = ": " + err.Message
		case err != nil || v.ModuleVersion != 3 || string(v.Elements[0]) != test.text:
			t.Errorf("%.60q: got %.100q, %v, want %s%s", test.data, v.Elements, err, test.text, test.refusal)
		}
		aux := "\xf7" + documentID(test.version) + "\x02\x01\x02\x00\x00"
		if got := show(bytes.NewReader(file("REDIS0012", aux, "\x07\x01d"+value, "\x00\x01k\x01v", aux))); got != "0 d"+want+"\n0 k = \"v\"\nEOF" {
			t.Errorf("%.60q in a file: got %s", test.data, got)
		}
	}
}

// FuzzDocument checks that any payload is refused, or yields one text within the limit.
func FuzzDocument(f *testing.F) {
	for _, test := range encodedDocuments {
		f.Add(test.version, test.data[:min(len(test.data), 200)])
	}
	f.Fuzz(func(t *testing.T, version byte, data string) {
		for _, value := range []string{data, saved(data)} {
			v, err := rdb.Parse(rdb.Seal([]byte("\x07"+documentID(version%5)+value+"\x00"), 12), 100)
			if err == nil && (len(v.Elements) != 1 || len(v.Elements[0]) > 100) {
				t.Fatalf("got %q", v.Elements)
			}
		}
	})
}
