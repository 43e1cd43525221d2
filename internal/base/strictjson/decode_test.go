package strictjson_test

import (
	"net/netip"
	"testing"

	"github.com/katakv/katakv/internal/base/strictjson"
)

type embedded struct {
	Name *string `json:"name"`
	Raw  *[]byte `json:"raw"`
}

type body struct {
	Do []struct {
		Put *struct {
			embedded
			Count int            `json:"count"`
			Size  uint8          `json:"size"`
			Host  netip.Addr     `json:"host"`
			Flag  bool           `json:"flag"`
			More  map[string]any `json:"more"`
		} `json:"put"`
	} `json:"do"`
}

func TestDecode(t *testing.T) {
	for text, want := range map[string]string{
		`{"do":[{"put":{"name":"a","raw":"AP8=","count":-1,"size":7,"host":"::1","flag":true}}]} `: "",
		``:                                 "it is empty",
		`{"do":`:                           "it is truncated",
		`{} {}`:                            "unexpected data after the JSON value",
		`{"do":[x]}`:                       "invalid character 'x' looking for beginning of value (byte 8)",
		`{"do":[],"do":[]}`:                "an object has a field twice",
		`{"did":[]}`:                       `unknown field "did"`,
		`[]`:                               "found an array, expected an object (byte 1)",
		`7`:                                "found a number, expected an object (byte 1)",
		`{"do":{}}`:                        `found an object in "do", expected an array (byte 7)`,
		`{"do":["put"]}`:                   `found a string in "do", expected an object (byte 12)`,
		`{"do":[{"put":{"name":1}}]}`:      `found a number in "name", expected a string (byte 23)`,
		`{"do":[{"put":{"raw":true}}]}`:    `found true or false in "raw", expected a string (byte 25)`,
		`{"do":[{"put":{"count":1.5}}]}`:   `found the number 1.5 in "count", expected an integer (byte 26)`,
		`{"do":[{"put":{"size":-1}}]}`:     `found the number -1 in "size", expected a non-negative integer (byte 24)`,
		`{"do":[{"put":{"host":1}}]}`:      `found a number in "host", expected a string (byte 23)`,
		`{"do":[{"put":{"flag":"yes"}}]}`:  `found a string in "flag", expected true or false (byte 27)`,
		`{"do":[{"put":{"more":"much"}}]}`: `found a string in "more", expected an object (byte 28)`,
	} {
		err := strictjson.Decode([]byte(text), &body{})
		if got := ""; err != nil || want != "" {
			if err != nil {
				got = err.Error()
			}
			if got != want {
				t.Errorf("%s: got %q, want %q", text, got, want)
			}
		}
	}
}
