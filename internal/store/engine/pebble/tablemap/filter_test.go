package tablemap

import (
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"github.com/katakv/katakv/internal/store/engine"
)

func TestFilters(t *testing.T) {
	const present, absent = 4000, 100_000
	for _, test := range []struct {
		name       string
		policy     pebble.FilterPolicy
		extended   bool
		mostPassed int
	}{
		{"of earlier releases", bloom.FilterPolicy(usualBits), false, absent / 50},
		{"usual", NewFilterPolicy(), true, absent / 50},
		{"precise", NewPreciseFilterPolicy(), true, absent / 2000},
	} {
		w := test.policy.NewWriter(pebble.TableFilter)
		for i := range present {
			w.AddKey(keyOf(i))
		}
		f := newFilter(w.Finish(nil), test.extended)
		for i := range present {
			prefix := engine.CollectionOf(keyOf(i))
			if !f.mayHaveKey(keyOf(i)) || prefix != nil && !f.mayHaveCollection(prefix) {
				t.Fatalf("%s: the filter lacks %q or its collection", test.name, keyOf(i))
			}
		}
		passed := 0
		for i := range absent {
			if f.mayHaveKey(keyOf(present + i)) {
				passed++
			}
		}
		if passed > test.mostPassed {
			t.Errorf("%s: %d of %d absent keys pass, want at most %d", test.name, passed, absent, test.mostPassed)
		}
	}
}
