package watching

import (
	"iter"
	"slices"
)

// index finds the topics that contain a key. It takes one lookup for each distinct length of their prefixes, so a write
// that nobody watches costs the same with ten topics and with ten thousand.
type index struct {
	byPrefix map[string][]*topic
	// lengths are those of the prefixes, ascending. counts has the number of topics for each.
	lengths []int
	counts  map[int]int
}

func newIndex() index { return index{byPrefix: map[string][]*topic{}, counts: map[int]int{}} }

func (x *index) add(t *topic) {
	prefix := string(t.query.CommonPrefix())
	x.byPrefix[prefix] = append(x.byPrefix[prefix], t)
	x.counts[len(prefix)]++
	at, found := slices.BinarySearch(x.lengths, len(prefix))
	if !found {
		x.lengths = slices.Insert(x.lengths, at, len(prefix))
	}
}

func (x *index) remove(t *topic) {
	prefix := string(t.query.CommonPrefix())
	x.byPrefix[prefix] = slices.DeleteFunc(x.byPrefix[prefix], func(other *topic) bool { return other == t })
	if len(x.byPrefix[prefix]) == 0 {
		delete(x.byPrefix, prefix)
	}
	x.counts[len(prefix)]--
	if x.counts[len(prefix)] == 0 {
		delete(x.counts, len(prefix))
		x.lengths = slices.DeleteFunc(x.lengths, func(length int) bool { return length == len(prefix) })
	}
}

// containing yields the topics of all databases whose range contains a key.
func (x *index) containing(key []byte) iter.Seq[*topic] {
	return func(yield func(*topic) bool) {
		for _, length := range x.lengths {
			if length > len(key) {
				return
			}
			for _, t := range x.byPrefix[string(key[:length])] {
				if t.bounds.Contains(key) && !yield(t) {
					return
				}
			}
		}
	}
}
