package lua

import (
	"math"
	"strings"
)

// maxChunkName bounds how much of a source its chunk's name repeats.
const maxChunkName = 63

func firstLine(source string) string {
	line, _, more := strings.Cut(source, "\n")
	if more || len(line) > maxChunkName {
		return line[:min(len(line), maxChunkName)] + "..."
	}
	return line
}

// chunkName returns the name in messages for a chunk whose name a script has chosen.
func chunkName(given string) string {
	if given != "" && (given[0] == '=' || given[0] == '@') {
		return given[1:min(len(given), maxChunkName)]
	}
	return `[string "` + firstLine(given) + `"]`
}

var tableFunctions = map[string]Native{
	"concat": tableConcat, "insert": tableInsert, "remove": tableRemove, "sort": tableSort,
	"getn": func(s *State, arguments []Value) []Value {
		return s.Return(Int(s.TableArgument(arguments, 1, "getn").Len()))
	},
	"setn": func(s *State, _ []Value) []Value { s.Errorf("'setn' is obsolete"); return nil },
	"maxn": tableMaxN, "foreach": tableForEach, "foreachi": tableForEachI,
}

// tableConcat implements Lua's table.concat(table, separator, from, to), which joins strings and numbers. Each element
// is charged to the script's step and memory limits before it is appended.
func tableConcat(s *State, arguments []Value) []Value {
	t, separator := s.TableArgument(arguments, 1, "concat"), ""
	if !argument(arguments, 2).IsNil() {
		separator = s.TextArgument(arguments, 2, "concat")
	}
	from := s.OptionalInt(arguments, 3, "concat", 1)
	to := s.OptionalInt(arguments, 4, "concat", t.Len())
	var b strings.Builder
	for i := from; i <= to; i++ {
		v := t.Index(i)
		text, ok := v.ToText()
		if !ok {
			s.Errorf("invalid value (%s) at index %d in table for 'concat'", v.Type(), i)
		}
		s.Spend(1)
		s.Alloc(2 * (len(text) + len(separator))) // the builder grows by doubling
		b.WriteString(text)
		if i < to {
			b.WriteString(separator)
		}
	}
	return s.Return(s.String(b.String()))
}

// tableInsert implements Lua's table.insert(table, [position,] value). Without a position it appends. Otherwise it
// first shifts the later elements up. The shift is charged to the script's steps as it goes, since a very negative
// position would make it arbitrarily long.
func tableInsert(s *State, arguments []Value) []Value {
	t := s.TableArgument(arguments, 1, "insert")
	end := t.Len() + 1
	at := end
	switch len(arguments) {
	case 2:
	case 3:
		at = s.IntArgument(arguments, 2, "insert")
		for i := max(end, at); i > at; i-- {
			s.Spend(1)
			s.rawSet(t, Int(i), t.Index(i-1))
		}
	default:
		s.Errorf("wrong number of arguments to 'insert'")
	}
	s.rawSet(t, Int(at), arguments[len(arguments)-1])
	return nil
}

// tableRemove implements Lua's table.remove(table, position), which by default removes the last element. It shifts the
// later elements down, charges that to the script's step limit, and returns the removed one. As in Lua 5.1, a position
// out of range does nothing.
func tableRemove(s *State, arguments []Value) []Value {
	t := s.TableArgument(arguments, 1, "remove")
	end := t.Len()
	at := s.OptionalInt(arguments, 2, "remove", end)
	if at < 1 || at > end {
		return nil
	}
	removed := t.Index(at)
	s.Spend(end - at)
	for ; at < end; at++ {
		s.rawSet(t, Int(at), t.Index(at+1))
	}
	s.rawSet(t, Int(end), Nil)
	return s.Return(removed)
}

// tableMaxN implements Lua's table.maxn: the largest positive numeric key, or 0. It visits the whole table, and charges
// that to the script's step limit.
func tableMaxN(s *State, arguments []Value) []Value {
	t, highest := s.TableArgument(arguments, 1, "maxn"), 0.0
	s.Spend(len(t.array) + len(t.nodes))
	for key, _, _ := t.Next(Nil); !key.IsNil(); key, _, _ = t.Next(key) {
		if n, ok := key.AsNumber(); ok {
			highest = math.Max(highest, n)
		}
	}
	return s.Return(Number(highest))
}

// tableForEach implements Lua's table.foreach(table, f): it calls f with each key and value, and returns the first
// result that is not nil.
func tableForEach(s *State, arguments []Value) []Value {
	t := s.TableArgument(arguments, 1, "foreach")
	for key, value, _ := t.Next(Nil); !key.IsNil(); key, value, _ = t.Next(key) {
		if v := first(s.Call(argument(arguments, 2), []Value{key, value})); !v.IsNil() {
			return s.Return(v)
		}
	}
	return nil
}

// tableForEachI implements Lua's table.foreachi(table, f): it calls f with each index and element of the sequence, and
// returns the first result that is not nil.
func tableForEachI(s *State, arguments []Value) []Value {
	t := s.TableArgument(arguments, 1, "foreachi")
	for i := 1; i <= t.Len(); i++ {
		if v := first(s.Call(argument(arguments, 2), []Value{Int(i), t.Index(i)})); !v.IsNil() {
			return s.Return(v)
		}
	}
	return nil
}

// sorter sorts values by the script's function less, or by Lua's operator "<" if less is nil. It compares the same
// pairs in the same order as Lua 5.1: the order of equal values depends on that.
type sorter struct {
	state  *State
	values []Value
	less   Value
}

// before reports whether table.sort must place a before b, by the script's comparison function or else by Lua's
// operator "<". Each comparison costs a step of the script's limit. The function's arguments are put on the Lua stack,
// which avoids an allocation for each comparison.
func (o *sorter) before(a, b Value) bool {
	o.state.Spend(1)
	if o.less.IsNil() {
		before := o.state.fromNative
		o.state.fromNative = true // so that an error message has no position, as in Lua
		result := o.state.less(a, b)
		o.state.fromNative = before
		return result
	}
	place := o.state.top
	arguments := o.state.reserve(2)
	arguments[0], arguments[1] = a, b
	result := first(o.state.Call(o.less, arguments)).isTrue()
	o.state.top = place
	return result
}

// order swaps two values if they are in the wrong order. It reports whether it did.
func (o *sorter) order(low, high int) bool {
	v := o.values
	if !o.before(v[high], v[low]) {
		return false
	}
	v[low], v[high] = v[high], v[low]
	return true
}

// sort sorts the values from low to high, inclusive, for table.sort: by quicksort, with the median of three as pivot.
// It makes the same comparisons and swaps as Lua 5.1, so that equal values end up in the same order as in Redis.
func (o *sorter) sort(low, high int) {
	v := o.values
	for low < high {
		o.order(low, high)
		if high-low == 1 {
			return
		}
		middle := (low + high) / 2
		if !o.order(low, middle) {
			o.order(middle, high)
		}
		if high-low == 2 {
			return
		}
		pivot := v[middle]
		v[middle], v[high-1] = v[high-1], v[middle]
		i := o.partition(low, high, pivot)
		v[high-1], v[i] = v[i], v[high-1]
		// Recursing only into the smaller part keeps the depth logarithmic.
		if i-low < high-i {
			o.sort(low, i-1)
			low = i + 1
		} else {
			o.sort(i+1, high)
			high = i - 1
		}
	}
}

// partition is the partitioning step of table.sort's quicksort. It moves the values below pivot to the front of the
// range low..high, and returns where the others begin. The caller has put the pivot at high-1, and a value that is not
// greater at low, so both scans stop within the range. A scan that reaches the end proves that the script's comparison
// function is inconsistent.
func (o *sorter) partition(low, high int, pivot Value) int {
	v, i, j := o.values, low, high-1
	for {
		for i++; o.before(v[i], pivot); i++ {
			if i >= high {
				o.state.Errorf("invalid order function for sorting")
			}
		}
		for j--; o.before(pivot, v[j]); j-- {
			if j <= low {
				o.state.Errorf("invalid order function for sorting")
			}
		}
		if j < i {
			return i
		}
		v[i], v[j] = v[j], v[i]
	}
}

// tableSort implements Lua's table.sort(table, less). It sorts a copy of the elements and writes them back, so a
// comparison function that changes the table cannot disturb the sort. Frozen tables, which scripts share, are rejected
// first, because Table.Set does not check.
func tableSort(s *State, arguments []Value) []Value {
	t := s.TableArgument(arguments, 1, "sort")
	s.checkWritable(t)
	n := t.Len()
	s.Alloc(n * valueBytes)
	o := &sorter{state: s, less: argument(arguments, 2), values: make([]Value, n)}
	for i := range o.values {
		o.values[i] = t.Index(i + 1)
	}
	o.sort(0, n-1)
	for i, v := range o.values {
		t.Set(s, Int(i+1), v)
	}
	return nil
}
