package list

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype/zset"
	"github.com/katakv/katakv/internal/store/syntax"
)

// sortOptions are the options of SORT, after the key.
type sortOptions struct {
	// by is the pattern of the keys whose values decide the order; nil means that the elements themselves do.
	by            []byte
	get           [][]byte
	offset, count int64
	descending    bool
	alpha         bool
	store         int // the argument that is the destination; zero: none
	readOnly      bool
}

// parseSort parses the options of SORT and SORT_RO; only SORT accepts STORE. Without LIMIT, count is -1, which means
// all elements.
func parseSort(args [][]byte) (o sortOptions, err *katakv.Error) {
	o.count, o.readOnly = -1, syntax.EqualFold(args[0], "sort_ro")
	for i := 2; i < len(args); i++ {
		left := len(args) - 1 - i
		switch word := args[i]; {
		case syntax.EqualFold(word, "asc"):
			o.descending = false
		case syntax.EqualFold(word, "desc"):
			o.descending = true
		case syntax.EqualFold(word, "alpha"):
			o.alpha = true
		case syntax.EqualFold(word, "limit") && left >= 2:
			var ok1, ok2 bool
			o.offset, ok1 = syntax.ParseInt(args[i+1])
			o.count, ok2 = syntax.ParseInt(args[i+2])
			if !ok1 || !ok2 {
				return o, syntax.ErrNotInteger
			}
			i += 2
		case syntax.EqualFold(word, "store") && left >= 1 && !o.readOnly:
			i++
			o.store = i
		case syntax.EqualFold(word, "by") && left >= 1:
			i++
			o.by = args[i]
		case syntax.EqualFold(word, "get") && left >= 1:
			i++
			o.get = append(o.get, args[i])
		default:
			return o, syntax.ErrSyntax
		}
	}
	return o, nil
}

// sortKeys returns the positions of the keys of SORT. Keys that BY and GET derive from elements are not arguments.
func sortKeys(args [][]byte) command.KeyPositions {
	if o, _ := parseSort(args); o.store > 0 {
		return command.KeyPositions{Separate: 1, First: o.store, N: 1, Step: 1}
	}
	return command.KeyPositions{First: 1, N: 1, Step: 1}
}

// readsByPattern reports whether BY or GET derives the names of keys from elements.
func readsByPattern(args [][]byte) bool {
	o, _ := parseSort(args)
	return o.by != nil && !o.unsorted() || slices.ContainsFunc(o.get, hasStar)
}

// hasStar reports whether the pattern depends on the element, that is, contains a *.
func hasStar(pattern []byte) bool { return bytes.IndexByte(pattern, '*') >= 0 }

// unsorted reports whether the elements keep their stored order: BY has a pattern without *.
func (o *sortOptions) unsorted() bool { return o.by != nil && !hasStar(o.by) }

// checkPatterns returns a cross-slot error if a BY or GET pattern of SORT may name keys outside the slot of the sorted
// key, while the operation is confined to that slot. A pattern is safe if the text before its * has a hash tag of that
// slot. Databases other than 0 need no check, because all their keys share one slot.
func (o *sortOptions) checkPatterns(tx command.Tx, key []byte) *katakv.Error {
	if tx.Database() != 0 || tx.Reach() != command.OneSlot {
		return nil
	}
	for _, pattern := range append([][]byte{o.by}, o.get...) {
		prefix, _, derives := bytes.Cut(pattern, []byte("*"))
		if at, fixed := slot.OfPrefix(prefix); derives && (!fixed || at != slot.Of(key)) {
			return katakv.Errorf(katakv.CodeCrossSlot,
				"the keys of the pattern '%s' may lie in other slots than the key that is sorted: "+
					"give both one hash tag, as in {user1}:ids and {user1}:name:*, or SELECT 1, a database in which "+
					"any keys go together", syntax.Printable(pattern))
		}
	}
	return nil
}

// sortedElement is an element and the value by which it is sorted.
type sortedElement struct {
	element []byte
	by      []byte // nil: there is no such key
	score   float64
	// position orders equal elements. A stable sort would take several times as long.
	position int
}

var errNoScores = syntax.Invalidf("One or more scores can't be converted into double")

const sortSyntax = "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA]"

var _ = commands.Add(
	sortSpec("sort", sortSyntax+" [STORE destination]", "1.0.0",
		"Returns the elements of a list, a set or a sorted set in order, or what keys hold that are named after "+
			"them, or stores that as a list",
		command.SpecWrite|command.SpecDenyOOM|command.SpecReturnsValues).
		With(command.Spec{Access: "RO access;OW update", ACL: "@write @set @sortedset @list @slow @dangerous"}),
	sortSpec("sort_ro", sortSyntax, "7.0.0", "Like SORT without STORE", command.SpecReadOnly).
		With(command.Spec{ACL: "@read @set @sortedset @list @slow @dangerous"}),
)

// sortSpec returns the row of SORT or SORT_RO. FindKeys locates the sorted key and the destination of STORE.
// DerivesKeys reports whether BY or GET patterns read further keys, which are not among the arguments.
func sortSpec(name, usage, since, summary string, flags command.SpecFlags) *command.Spec {
	return &command.Spec{
		Name: name, Syntax: usage, Arity: -2, FindKeys: sortKeys, DerivesKeys: readsByPattern, Since: since,
		Flags: flags | command.SpecDangerous, Group: command.GroupKeyspace,
		Complexity: "O(N+M*log(M)) for M of N elements", Exec: sortElements, Options: syntax.Check(parseSort),
		Summary: summary,
	}
}

// sortElements implements SORT and SORT_RO. It reads all elements of a list, set or sorted set, sorts them, applies
// LIMIT, and returns or stores the result. A BY pattern without * skips the sorting.
func sortElements(tx command.Tx, args [][]byte) command.Reply {
	o, _ := parseSort(args)
	if err := o.checkPatterns(tx, args[1]); err != nil {
		return command.ErrorReply(err)
	}
	elements, kind, err := elementsToSort(tx, args[1], o.unsorted() && o.descending)
	if err != nil {
		return command.ErrorReply(err)
	}
	if kind == command.TypeSet && o.unsorted() && o.store > 0 {
		// A set's order depends on its internal encoding. Sort it anyway, so that the stored list is deterministic.
		o.by, o.alpha = nil, true
	}
	if !o.unsorted() {
		if err := o.sort(tx, elements); err != nil {
			return command.ErrorReply(err)
		}
	}
	from := min(max(o.offset, 0), int64(len(elements)))
	to := int64(len(elements))
	if o.count >= 0 {
		to = min(to-from, o.count) + from
	}
	return o.returnOrStore(tx, args, elements[from:to])
}

// elementsToSort reads all elements of a list, set or sorted set for SORT, in their stored order, or in reverse with
// down. The elements of a set have no order to reverse. If the collection exceeds the read limit, it returns no
// elements and the store refuses the command.
func elementsToSort(
	tx command.Tx, key []byte, down bool,
) (elements []sortedElement, kind command.Type, err *katakv.Error) {
	add := func(element []byte) { elements = append(elements, sortedElement{element: bytes.Clone(element)}) }
	v := tx.Find(key)
	sortable := v.Type == command.TypeList || v.Type == command.TypeSet || v.Type == command.TypeSortedSet
	if sortable && (!tx.Collection(key, v.Type).CanRead(v.Size) || !tx.Hold(v.Size*collection.ValueBytes)) {
		return nil, v.Type, nil
	}
	if sortable {
		elements = make([]sortedElement, 0, min(v.Size, collection.MaxExpected))
	}
	switch v.Type {
	case command.TypeNone:
	case command.TypeList:
		Open(tx.Collection(key, command.TypeList)).Ascend(0, func(element []byte) bool {
			add(element)
			return true
		})
		if down {
			slices.Reverse(elements)
		}
	case command.TypeSet:
		collection.OpenSet(tx.Collection(key, command.TypeSet)).All(func(name, _ []byte) bool {
			add(name)
			return true
		})
	case command.TypeSortedSet:
		zset.Open(tx.Collection(key,
			command.TypeSortedSet)).Visit(zset.Range{Reverse: down, Limit: -1},
			func(e zset.Scored) bool {
				add(e.Member)
				return true
			})
	default:
		return nil, v.Type, command.ErrWrongType
	}
	return elements, v.Type, nil
}

// sort orders the elements for SORT by their own values, or by those of the keys that the BY pattern names. By default
// it compares them as numbers, where a missing key counts as zero and ties are broken by the element. With ALPHA it
// compares bytes, and a missing key is the smallest.
func (o *sortOptions) sort(tx command.Tx, elements []sortedElement) *katakv.Error {
	for i := range elements {
		e := &elements[i]
		e.position = i
		if e.by = e.element; o.by != nil {
			e.by = patternValue(tx, o.by, e.element)
		}
		if !o.alpha && e.by != nil {
			var ok bool
			if e.score, ok = parseSortScore(e.by); !ok {
				return errNoScores
			}
		}
	}
	slices.SortFunc(elements, func(a, b sortedElement) int {
		order := 0
		switch {
		case !o.alpha:
			order = cmp.Or(cmp.Compare(a.score, b.score), bytes.Compare(a.element, b.element))
		case a.by == nil || b.by == nil:
			order = cmp.Compare(presence(a.by), presence(b.by))
		default:
			order = bytes.Compare(a.by, b.by)
		}
		if o.descending {
			order = -order
		}
		return cmp.Or(order, cmp.Compare(a.position, b.position))
	})
	return nil
}

// presence returns 1 if value is not nil, otherwise 0.
func presence(value []byte) int {
	if value == nil {
		return 0
	}
	return 1
}

// parseSortScore parses a value for a numeric SORT as Redis does with C's strtod: leading spaces are skipped, a zero
// byte ends the number, and an empty text means zero.
func parseSortScore(text []byte) (float64, bool) {
	text, _, _ = bytes.Cut(text, []byte{0})
	word := strings.TrimLeft(string(text), " \t\n\v\f\r")
	if word == "" {
		return 0, len(text) == 0
	}
	// Go differs from strtod: it requires an exponent in a hexadecimal number, and it may accept underscores.
	if unsigned := strings.ToLower(strings.TrimLeft(word, "+-")); strings.HasPrefix(unsigned, "0x") &&
		!strings.Contains(unsigned, "p") {
		word += "p0"
	}
	n, err := strconv.ParseFloat(word, 64)
	return n, err == nil && !math.IsNaN(n) && !strings.Contains(word, "_")
}

// patternValue looks up a BY or GET pattern of SORT for one element. It returns the string at the key that results when
// the first * is replaced by the element. A pattern such as key:*->field names a field of a hash, and # the element
// itself. The result is nil if there is no such value.
func patternValue(tx command.Tx, pattern, element []byte) []byte {
	if string(pattern) == "#" {
		return element
	}
	before, after, ok := bytes.Cut(pattern, []byte("*"))
	if !ok {
		return nil
	}
	after, field, inHash := bytes.Cut(after, []byte("->"))
	// An arrow without a field is part of the key's name.
	if inHash && len(field) == 0 {
		after, inHash = pattern[len(before)+1:], false
	}
	key := slices.Concat(before, element, after)
	if len(key) > katakv.MaxKeyBytes { // no such key exists, and another node would reject a request for it
		return nil
	}
	v := tx.Find(key)
	if stats, ok := tx.(interface{ Touch(key []byte) }); ok { // a shard, which evicts by these accesses
		stats.Touch(key)
	}
	switch {
	case inHash && v.Type == command.TypeHash:
		value, found := collection.OpenMap(tx.Collection(key, command.TypeHash)).Get(field)
		if found {
			return append([]byte{}, value...)
		}
	case !inHash && v.Type == command.TypeString:
		if tx.Hold(v.Size) {
			return append([]byte{}, tx.Peek(key, 0, v.Size)...)
		}
	}
	return nil
}

// returnOrStore produces the result of SORT from the sorted elements. With GET, each element is replaced by the values
// of the patterns, nil where there is none. With STORE, the result is written to the destination as a list, and the
// reply is its length.
func (o *sortOptions) returnOrStore(tx command.Tx, args [][]byte, elements []sortedElement) command.Reply {
	n := len(elements) * max(len(o.get), 1)
	if !tx.Hold((n - len(elements)) * collection.ValueBytes) { // the first value of each element takes its place
		return command.Reply{}
	}
	values := make([][]byte, 0, n)
	for i := range elements {
		if len(o.get) == 0 {
			values = append(values, elements[i].element)
		}
		for _, pattern := range o.get {
			values = append(values, patternValue(tx, pattern, elements[i].element))
		}
	}
	if o.store > 0 {
		return storeOutcome(tx, args[o.store], values)
	}
	array := make([]command.Reply, len(values))
	for i, value := range values {
		if value != nil {
			array[i] = command.BulkReply(value)
		}
	}
	return command.Reply{Kind: command.ReplyArray, Array: array}
}

func storeOutcome(tx command.Tx, destination []byte, values [][]byte) command.Reply {
	return command.StoreResult(tx, destination, keyevent.List, "sortstore", len(values), func() {
		l := Open(tx.Collection(destination, command.TypeList))
		l.Push(Right, values...)
		l.Save()
	})
}
