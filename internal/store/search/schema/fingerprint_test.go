package schema_test

import (
	"bytes"
	"testing"

	"github.com/katakv/katakv/internal/store/search/schema"
)

func TestFingerprintCoversExactlyTheIndexedValues(t *testing.T) {
	// Only the first two contents of each index are equal for it.
	for definition, contents := range map[string][]string{
		"i LANGUAGE_FIELD l SCORE_FIELD s SCHEMA a TAG b TAG": {"a x", "other 1 a x", "a y", "b x", "a x l german", "a x s 0.5"},
		"i ON JSON LANGUAGE_FIELD $.l SCORE_FIELD $.s SCHEMA $.a TAG $.b TAG": {
			`{"a":"x"}`, `{"other":1,"a":"x"}`, `{"a":"y"}`, `{"b":"x"}`, `{"a":"x","b":null}`, `{"a":"x","l":"german"}`, `{"a":"x","s":0.5}`,
		},
	} {
		ix, err := schema.Parse(bytes.Fields([]byte(definition)))
		if err != nil {
			t.Fatal(err)
		}
		seen := map[uint64]bool{}
		for i, text := range contents {
			c := schema.Content{JSON: []byte(text)}
			if ix.On == schema.Hash {
				c = schema.Content{Pairs: bytes.Fields(c.JSON)}
			}
			sum := schema.NewAnalyzer(ix).Fingerprint(c)
			if seen[sum] != (i == 1) {
				t.Errorf("%s: got a known fingerprint: %v", text, seen[sum])
			}
			seen[sum] = true
		}
	}
}
