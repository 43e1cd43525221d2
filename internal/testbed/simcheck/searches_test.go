package simcheck_test

import (
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// searchHistory builds a history in which a has version 1 and b has version 2 by time 2. Searches take one unit of
// time, and ask for the tag red.
type searchHistory struct{ simcheck.Searches }

func newSearchHistory() *searchHistory {
	return new(searchHistory).write(1, 2, red("a", 1)).write(1, 2, red("b", 2))
}

func red(key string, version int) simcheck.Hit {
	return simcheck.Hit{Key: key, Document: simcheck.Document{Version: version, Tag: "red"}}
}

func (h *searchHistory) write(call, end time.Duration, v simcheck.Hit) *searchHistory {
	h.Writes = append(h.Writes, simcheck.DocumentWrite{Key: v.Key, Value: v.Document, Call: call, Return: end})
	return h
}

// expire lets b expire between the times 10 and 20.
func (h *searchHistory) expire(rest simcheck.Document) *searchHistory {
	h.Writes[1].Expiry = &simcheck.DocumentExpiry{Earliest: 10, Latest: 20, Rest: rest}
	return h
}

func (h *searchHistory) page(at time.Duration, limit, total int, hits ...simcheck.Hit) *searchHistory {
	h.Searches.Searches = append(h.Searches.Searches, simcheck.Search{
		Call: at, Return: at + 1, Limit: limit, Total: total, Hits: hits,
		Matches: func(d simcheck.Document) bool { return d.Tag == "red" },
	})
	return h
}

func (h *searchHistory) search(at time.Duration, hits ...simcheck.Hit) *searchHistory {
	return h.page(at, 10, len(hits), hits...)
}

func (h *searchHistory) read(at time.Duration, key string, hits ...simcheck.Hit) *searchHistory {
	all := h.search(at, hits...).Searches.Searches
	all[len(all)-1].Key = key
	return h
}

func (h *searchHistory) rewind(to time.Duration) *searchHistory {
	h.Rewind(to)
	return h
}

func TestSearches(t *testing.T) {
	h, a, b, newB := newSearchHistory, red("a", 1), red("b", 2), red("b", 3)
	blueB := simcheck.Hit{Key: "b", Document: simcheck.Document{Version: 3, Tag: "blue"}}
	noB, flush, nothing, untagged := simcheck.Hit{Key: "b"}, simcheck.Hit{}, simcheck.Document{}, simcheck.Document{Version: 2}
	const missing, stale = "b is missing", "b is returned as"
	for _, test := range []struct {
		name    string
		history *searchHistory
		want    string
	}{
		{"complete", h().search(5, b, a), ""},
		{"concurrent with the first writes", h().search(1, b), ""},
		{"lost write", h().search(5, a), missing},
		{"never written", h().search(5, a, b, red("c", 3)), "c was never written"},
		{"duplicate", h().search(5, a, b, b), "twice"},
		{"written later", h().search(5, a, newB).write(7, 8, newB), stale},
		{"overwritten", h().write(3, 4, newB).search(5, a, b), stale},
		{"missing during an update", h().write(3, 9, newB).search(5, a), missing},
		{"no longer a match", h().write(3, 4, blueB).search(5, a), ""},
		{"new content under an old posting", h().write(3, 9, blueB).search(5, a, blueB), "does not match"},
		{"deleted", h().write(3, 4, noB).search(5, a, b), stale},
		{"flushed", h().write(3, 4, flush).search(5, b), stale},
		{"written after a flush", h().write(3, 4, flush).write(5, 6, newB).search(7), missing},
		{"concurrent writes", h().write(1, 2, newB).search(5, a, b), ""},
		{"concurrent writes in both orders", h().write(1, 2, newB).search(5, a, b).search(7, a, newB), stale},
		{"overlapping searches disagree", h().write(3, 9, newB).search(5, a, newB).search(6, a, b), ""},

		{"unknown write applies late", h().write(0, check.Never, newB).search(5, a, b).search(7, a, newB), ""},
		{"unknown write is undone", h().write(3, check.Never, newB).search(5, a, newB).search(7, a, b), stale},
		{"unknown delete applies twice", h().write(3, check.Never, noB).search(5, a).write(7, 8, newB).search(9, a), missing},
		{"a read refutes an unknown flush", h().write(3, check.Never, flush).search(5, a).read(7, "b", b), stale},
		{"read of an unwritten key", h().read(5, "c"), ""},

		{"expires on time", h().expire(nothing).search(12, a, b).search(14, a).search(30, a), ""},
		{"expires early", h().expire(nothing).search(5, a), missing},
		{"expires late", h().expire(nothing).search(21, a, b), stale},
		{"returns after a read saw it expire", h().expire(nothing).read(12, "b").search(14, a, b), stale},
		{"expired field returns", h().expire(untagged).search(12, a).search(14, a, b), stale},
		{"expiry of a replaced value", h().expire(nothing).write(3, 4, newB).search(30, a), missing},

		{"count", h().write(3, 9, noB).page(4, 0, 2).page(6, 0, 1), ""},
		{"count too low", h().page(5, 0, 1), "want 2 to 2"},
		{"count too high", h().write(3, 9, noB).page(5, 0, 3), "want 1 to 2"},
		{"page", h().page(5, 1, 2, b), ""},
		{"page skips the best", h().page(5, 1, 2, a), missing},
		{"short page", h().page(5, 2, 2, b), "the total is 2, but 1"},

		{"a copy lacks a later write", h().write(4, 5, newB).search(6, a, newB).rewind(3).search(9, a, b), ""},
		{"a copy lacks an earlier write", h().rewind(3).search(9, a), missing},
	} {
		err := test.history.Check()
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", test.name, err, test.want)
		}
	}
}
