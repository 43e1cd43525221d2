package simcheck

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/lab/check"
)

// Document is the value of a key. The zero value means that the key is absent, or of a type that no index covers.
type Document struct {
	// Version is positive, and is written to a key at most once.
	Version int
	JSON    bool
	// Tag is empty once its hash field has expired.
	Tag string
}

// DocumentWrite replaces the value of a key. Writes that are known to have failed are not recorded.
type DocumentWrite struct {
	// Key is empty for a flush, which deletes all keys.
	Key   string
	Value Document
	// Return is [check.Never] if the outcome is unknown.
	Call, Return time.Duration
	Expiry       *DocumentExpiry
}

// DocumentExpiry turns a value into Rest at some time between Earliest and Latest.
type DocumentExpiry struct {
	Earliest, Latest time.Duration
	Rest             Document
}

// Search is a successful search.
type Search struct {
	// Command describes it in findings.
	Command      string
	Call, Return time.Duration
	// Matches is the query. It is not called for the zero Document.
	Matches func(Document) bool
	// Key, if set, is the only key that can match. This records an ordinary read.
	Key string
	// Limit is the size of the page. A page that leaves out matches has those with the highest versions.
	Limit, Total int
	Hits         []Hit
}

// Hit is a document that a search has returned.
type Hit struct {
	Key string
	Document
}

// Searches is a history of writes and searches in one database, each in any order.
//
// A search counts as a read of every key. Each read must see a value that the key may have had during the search, and
// none that an earlier search has shown to be replaced or expired. The reads need not form one snapshot.
type Searches struct {
	Writes   []DocumentWrite
	Searches []Search
}

// Rewind continues the history on a copy of the database that has at least the writes acknowledged before a time.
func (h *Searches) Rewind(to time.Duration) {
	h.Searches = slices.DeleteFunc(h.Searches, func(s Search) bool { return s.Return >= to })
	for i := range h.Writes {
		if w := &h.Writes[i]; w.Return >= to {
			w.Return = check.Never
		}
	}
}

// Keys returns the keys that were written, sorted.
func (h *Searches) Keys() []string {
	keys := make(map[string]bool)
	for _, w := range h.Writes {
		keys[w.Key] = true
	}
	delete(keys, "")
	return slices.Sorted(maps.Keys(keys))
}

// Check returns the violations.
func (h *Searches) Check() error {
	slices.SortStableFunc(h.Writes, func(a, b DocumentWrite) int { return cmp.Compare(a.Call, b.Call) })
	slices.SortStableFunc(h.Searches, func(a, b Search) int { return cmp.Compare(a.Call, b.Call) })
	keys, byKey := h.Keys(), make(map[string]*candidates)
	for _, key := range keys {
		byKey[key] = &candidates{future: []*DocumentWrite{{Call: -1, Return: -1}}} // initially absent
	}
	for i := range h.Writes {
		for _, key := range oneOrAll(h.Writes[i].Key, keys) {
			byKey[key].future = append(byKey[key].future, &h.Writes[i])
		}
	}
	var findings check.Findings
	for i := range h.Searches {
		s := &h.Searches[i]
		if err := s.check(oneOrAll(s.Key, keys), byKey); err != nil {
			findings.Add("%s, from %v to %v: %v", s.Command, s.Call, s.Return, err)
		}
	}
	return findings.Err()
}

func oneOrAll(key string, all []string) []string {
	if key == "" {
		return all
	}
	return []string{key}
}

func (s *Search) matches(d Document) bool { return d != Document{} && s.Matches(d) }

// page checks what needs no knowledge of times, and returns the hits by key.
func (s *Search) page(byKey map[string]*candidates) (map[string]Document, error) {
	hits := make(map[string]Document, len(s.Hits))
	for _, hit := range s.Hits {
		switch _, twice := hits[hit.Key]; {
		case twice:
			return nil, fmt.Errorf("%s is returned twice", hit.Key)
		case byKey[hit.Key] == nil:
			return nil, fmt.Errorf("%s was never written", hit.Key)
		case !s.matches(hit.Document):
			return nil, fmt.Errorf("%s does not match the query: %+v", hit.Key, hit.Document)
		}
		hits[hit.Key] = hit.Document
	}
	if len(hits) != min(s.Limit, s.Total) {
		return nil, fmt.Errorf("the total is %d, but %d documents are returned", s.Total, len(hits))
	}
	return hits, nil
}

// mayOmit reports whether the search is right not to return a value.
func (s *Search) mayOmit(d Document) bool {
	return !s.matches(d) ||
		s.Total > s.Limit && !slices.ContainsFunc(s.Hits, func(hit Hit) bool { return hit.Version < d.Version })
}

func (s *Search) check(keys []string, byKey map[string]*candidates) error {
	hits, err := s.page(byKey)
	if err != nil {
		return err
	}
	least, most := 0, 0
	for _, key := range keys {
		c := byKey[key]
		if c == nil {
			continue // an ordinary read of a key that was never written
		}
		hit, returned := hits[key]
		c.advance(s)
		values := c.observe(s, func(d Document) bool { return returned && d == hit || !returned && s.mayOmit(d) })
		switch {
		case len(values) == 0 && returned:
			return fmt.Errorf("%s is returned as %+v, but can only be %v", key, hit, c.current)
		case len(values) == 0:
			return fmt.Errorf("%s is missing, but can only be %v", key, c.current)
		case !slices.ContainsFunc(values, func(d Document) bool { return !s.matches(d) }):
			least, most = least+1, most+1
		case slices.ContainsFunc(values, s.matches):
			most++
		}
	}
	if s.Total < least || s.Total > most {
		return fmt.Errorf("the total is %d, want %d to %d", s.Total, least, most)
	}
	return nil
}

// candidates are the writes of one key that searches may still see. Searches must come in the order of their calls.
type candidates struct {
	current []*candidate
	future  []*DocumentWrite // sent after all searches so far
}

// candidate is a write with what searches have shown about it.
type candidate struct {
	*DocumentWrite
	// appliedBy is a time by which it has taken effect. Its Value is gone after valueUntil, and what remains after
	// its expiry is gone after restUntil.
	appliedBy, valueUntil, restUntil time.Duration
}

// String describes the write in findings.
func (c *candidate) String() string {
	text := fmt.Sprintf("(%+v sent at %v", c.Value, c.Call)
	if c.Value == (Document{}) {
		text = fmt.Sprintf("(deleted at %v", max(c.Call, 0))
	}
	if c.appliedBy != check.Never {
		text += fmt.Sprintf(", applied by %v", max(c.appliedBy, 0))
	}
	if c.valueUntil != check.Never {
		text += fmt.Sprintf(", gone by %v", c.valueUntil)
	}
	return text + ")"
}

// advance adds the writes that were sent before a search returned, and drops those replaced before it began.
func (c *candidates) advance(s *Search) {
	for ; len(c.future) > 0 && c.future[0].Call <= s.Return; c.future = c.future[1:] {
		w := &candidate{c.future[0], c.future[0].Return, check.Never, check.Never}
		if w.Expiry != nil {
			w.valueUntil = w.Expiry.Latest
		}
		c.current = append(c.current, w)
	}
	lastCall := time.Duration(-1)
	for _, w := range c.current {
		if w.appliedBy < s.Call {
			lastCall = max(lastCall, w.Call)
		}
	}
	c.current = slices.DeleteFunc(c.current, func(w *candidate) bool { return w.appliedBy < lastCall })
}

// observe returns the possible values that fit the result of a search, and records what follows for later searches.
func (c *candidates) observe(s *Search, fits func(Document) bool) (values []Document) {
	var seen []*candidate
	for _, w := range c.current {
		if w.Call > s.Return {
			break
		}
		value := s.Call <= w.valueUntil && fits(w.Value)
		rest := w.Expiry != nil && w.Expiry.Earliest <= s.Return && s.Call <= w.restUntil && fits(w.Expiry.Rest)
		if value {
			values = append(values, w.Value)
		}
		if rest {
			values = append(values, w.Expiry.Rest)
		}
		if value || rest {
			seen = append(seen, w)
		}
	}
	if len(seen) == 0 {
		return nil // a wrong result proves nothing
	}
	for _, w := range c.current {
		switch certain := len(seen) == 1 && seen[0] == w; {
		case !certain && w.appliedBy >= s.Call: // it may yet take effect
		case !slices.Contains(seen, w):
			w.valueUntil, w.restUntil = min(w.valueUntil, s.Return), min(w.restUntil, s.Return)
		default:
			if w.appliedBy = min(w.appliedBy, s.Return); !fits(w.Value) {
				w.valueUntil = min(w.valueUntil, s.Return)
			}
		}
	}
	return values
}
