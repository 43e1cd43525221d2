package simcheck_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/simcheck"
)

func TestCaches(t *testing.T) {
	var c simcheck.Caches
	c.Acknowledged("a", 2, 10)
	c.Acknowledged("a", 1, 20) // its answer took longer
	c.Acknowledged("a", 5, 30)
	for _, tt := range []struct {
		key   string
		count int64
		heard int
		wrong bool
	}{
		{"a", 0, 10, false}, {"a", 0, 11, true}, {"a", 2, 30, false}, {"a", 2, 31, true}, {"a", 6, 99, false}, {"b", 0, 99, false},
	} {
		if err := c.Read(tt.key, tt.count, time.Duration(tt.heard)); (err != nil) != tt.wrong {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
}
