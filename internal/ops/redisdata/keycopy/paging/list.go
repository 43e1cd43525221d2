package paging

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

// maxListMargin bounds how many elements are read on both sides of a page of a list whose indexes shift quickly.
const maxListMargin = 16 * dump.PageElements

// listCollector is the [Collector] of a list. It has a cell for each element, which is nil until the element is known.
// Pushes and pops shift the cells as they shift the indexes at the source, and each page fills in more cells.
type listCollector struct {
	key    string
	buffer [][]byte // buffer[head:] are the cells; nil before the first page
	head   int
	known  int // the cells before this index are known
	// from is the index of the page that is being read. The page overlaps the known cells by a margin, so that pops in
	// the meantime leave no gap.
	from, margin int
}

func (l *listCollector) cells() [][]byte { return l.buffer[l.head:] }

func (l *listCollector) Next(n int) [][]any {
	margin := n/8 + l.margin
	l.from = max(l.known-margin, 0)
	return [][]any{{"LLEN", l.key}, {"LRANGE", l.key, l.from, l.known + n + l.margin - 1}}
}

// Take stores the replies to LLEN and LRANGE in the list's cells, and reports whether all elements are known. The
// changes so far have been applied to the cells, so another length means that one was missed, and gives ErrChanged.
func (l *listCollector) Take(replies []client.Value) (complete bool, err error) {
	if l.buffer == nil {
		l.buffer = make([][]byte, replies[0].Int)
	}
	cells, page := l.cells(), replies[1].Elems
	if int64(len(cells)) != replies[0].Int || len(page) > max(len(cells)-l.from, 0) {
		return false, ErrChanged
	}
	for i := range page {
		cells[l.from+i] = knownCell(page[i].Bytes)
	}
	before := l.known
	for l.known < len(cells) && cells[l.known] != nil {
		l.known++
	}
	if l.known == len(cells) {
		return true, nil
	}
	// If the known prefix did not grow, pushes or pops shifted the list further than the page's margin. Double the
	// margin then, and let it shrink slowly while pages make progress.
	if l.known > before {
		l.margin -= l.margin / 8
	} else if l.margin = 2*l.margin + 1; l.margin > maxListMargin {
		return false, ErrChanged
	}
	return false, nil
}

// knownCell returns the cell for an element, which is not nil even if the element is empty.
func knownCell(element []byte) []byte {
	if element == nil {
		return []byte{}
	}
	return element
}

func (l *listCollector) Value() *rdb.Value { return &rdb.Value{Type: rdb.List, Elements: l.cells()} }

// Apply applies a replicated list command to the partly read list, so that its cells keep the same indexes as the
// source's elements. args follow the key. It returns false for an unknown command, or if the effect depends on elements
// that have not been read yet.
func (l *listCollector) Apply(name string, args [][]byte) bool {
	length := len(l.cells())
	switch name {
	case "rpush", "rpushx":
		l.buffer = append(l.buffer, args...)
	case "lpush", "lpushx":
		l.pushLeft(args)
	case "lpop":
		l.keep(intArg(args, 0, 1), length)
	case "rpop":
		l.keep(0, length-intArg(args, 0, 1))
	case "ltrim":
		l.keep(listIndex(intArg(args, 0, 0), length), min(listIndex(intArg(args, 1, 0), length), length)+1)
	case "lset":
		at := listIndex(intArg(args, 0, 0), length)
		if at < 0 || at >= length {
			return false
		}
		l.cells()[at] = args[1]
	case "lrem":
		return l.remove(intArg(args, 0, 0), args[1])
	case "linsert":
		at := l.find(args[1], false)
		if at < 0 {
			return false
		}
		if bytes.EqualFold(args[0], []byte("after")) {
			at++
		}
		l.buffer = slices.Insert(l.buffer, l.head+at, args[2])
	default:
		return false
	}
	return true
}

// intArg returns an argument that the source has accepted as an integer, or a default if it is missing.
func intArg(args [][]byte, i, missing int) int {
	if i >= len(args) {
		return missing
	}
	n, _ := syntax.ParseInt(args[i])
	return int(n)
}

// listIndex resolves an index that counts from the end if it is negative.
func listIndex(index, length int) int {
	if index < 0 {
		return index + length
	}
	return index
}

// pushLeft applies LPUSH to the partly read list; the new elements extend the known prefix. When the space before the
// first cell runs out, it reallocates with headroom, so that repeated pushes take amortized constant time.
func (l *listCollector) pushLeft(elements [][]byte) {
	if l.head < len(elements) {
		headroom := len(elements) + len(l.cells())/4
		l.buffer, l.head = append(make([][]byte, headroom, headroom+len(l.cells())), l.cells()...), headroom
	}
	for _, element := range elements {
		l.head--
		l.buffer[l.head] = element
	}
	l.known += len(elements)
}

// keep trims the partly read list to the cells in [from, to), for LPOP, RPOP and LTRIM. It clamps the bounds, and
// adjusts the known prefix.
func (l *listCollector) keep(from, to int) {
	length := len(l.cells())
	from = min(max(from, 0), length)
	to = min(max(to, from), length)
	clear(l.cells()[:from])
	l.buffer, l.head = l.buffer[:l.head+to], l.head+from
	l.known = max(min(l.known, to)-from, 0)
}

// remove applies LREM to the partly read list; a negative count removes from the tail. It returns false if an unread
// cell comes before a match, since that cell might match too, or if there are too few matches. A count of 0 removes all
// matches, and so always fails.
func (l *listCollector) remove(count int, element []byte) bool {
	for range max(count, -count) {
		at := l.find(element, count < 0)
		if at < 0 {
			return false
		}
		if at < l.known {
			l.known--
		}
		// Shift the shorter side.
		if cells := l.cells(); at < len(cells)/2 {
			copy(cells[1:], cells[:at])
			l.head++
		} else {
			l.buffer = slices.Delete(l.buffer, l.head+at, l.head+at+1)
		}
	}
	return count != 0
}

// find returns the index of the first cell that equals element, or of the last one if last is set. It returns -1 if
// there is none, or if the search meets an unread cell first, which might hold the element.
func (l *listCollector) find(element []byte, last bool) int {
	order := slices.All(l.cells())
	if last {
		order = slices.Backward(l.cells())
	}
	for i, cell := range order {
		if cell == nil {
			break
		}
		if bytes.Equal(cell, element) {
			return i
		}
	}
	return -1
}
