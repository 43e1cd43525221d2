package session_test

import (
	"maps"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/session"
)

func TestPositionHoldsEveryShard(t *testing.T) {
	want := session.Position{1: {Next: 12}}
	for i := range 3 * session.MaxEntries {
		want[7+5*katakv.ShardID(i)] = session.Place{Next: 1 << (i % 60), Timeline: 1 << (i % 65)}
	}
	text := want.Text(cluster)
	if got, id, ok := session.ParsePosition(text); !ok || id != cluster || !maps.Equal(got, want) {
		t.Errorf("got %v of %v, %v", got, id, ok)
	}
	for _, wrong := range []string{"", "x", text[:len(text)-1], text[1:], full(3).Token(cluster), session.Position{}.Text(cluster)} {
		if got, _, ok := session.ParsePosition(wrong); ok {
			t.Errorf("%.20q is taken for %v", wrong, got)
		}
	}
}
