package aggregate

import (
	"cmp"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Steps collects the steps of one FT.AGGREGATE. The zero value has none.
type Steps struct {
	list []func(*planner)
	// window is that of the steps since the last GROUPBY. As in Redis, SORTBY and LIMIT combine into one step, in the
	// place of whichever comes first.
	window *window
	bytes  int
	// countsOnly is set by a LIMIT of zero rows. As in Redis, no later LIMIT or MAX undoes that.
	countsOnly bool
}

// window is SORTBY and LIMIT.
type window struct {
	keys          []sortKey
	offset, count int
}

// Take parses the step of FT.AGGREGATE at the start of args, such as LOAD, APPLY or GROUPBY, and returns the remaining
// arguments. ok is false if args begins with something else. The step is only recorded: [Steps.Plan] resolves it later,
// when the index and options such as PARAMS are known. LIMIT and SORTBY share one step, the window.
func (s *Steps) Take(args [][]byte) (rest [][]byte, ok bool, err error) {
	if len(args) == 0 {
		return args, false, nil
	}
	w := &words{of: strings.ToUpper(string(args[0])), rest: args[1:], err: &err}
	switch w.of {
	case "LOAD":
		s.load(w)
	case "APPLY":
		text := w.next()
		name := w.alias(text)
		s.add(func(p *planner) { p.apply(text, name) })
	case "FILTER":
		text := w.next()
		s.add(func(p *planner) { p.filter(text) })
	case "GROUPBY":
		s.groupBy(w)
	case "SORTBY":
		s.sortBy(w)
	case "LIMIT":
		s.openWindow()
		s.window.offset, s.window.count = w.number(), w.number()
		s.countsOnly = s.countsOnly || s.window.count == 0
	default:
		return args, false, nil
	}
	for _, arg := range args[:len(args)-len(w.rest)] {
		s.bytes += len(arg) + 1
	}
	if s.bytes > MaxStepBytes {
		err = katakv.Errorf(katakv.CodeTooLarge,
			"the steps of FT.AGGREGATE are longer than %d bytes: use fewer or shorter steps", MaxStepBytes)
	}
	return w.rest, true, err
}

func (s *Steps) add(step func(*planner)) { s.list = append(s.list, step) }

// load parses the arguments of FT.AGGREGATE's LOAD: either *, or a count and the fields to load, each optionally with
// AS and a name. It records them for the planner.
func (s *Steps) load(w *words) {
	if w.take("*") {
		s.add((*planner).loadAll)
		return
	}
	for list := w.counted(w.of); list.more(); {
		path := list.property()
		name := list.alias(path)
		s.add(func(p *planner) { p.load(path, name) })
	}
}

// groupBy parses the arguments of FT.AGGREGATE's GROUPBY, a count and the properties, with the REDUCE clauses that
// follow. It records the step for the planner.
func (s *Steps) groupBy(w *words) {
	var names []string
	for list := w.counted(w.of); list.more(); {
		names = append(names, list.markedProperty())
	}
	var reductions []reduction
	for w.take("reduce") {
		reductions = append(reductions, parseReduction(w))
	}
	// A later SORTBY or LIMIT applies to the groups, so it must not combine with an earlier one.
	s.window = nil
	s.add(func(p *planner) { p.groupBy(names, reductions) })
}

// sortBy parses the arguments of FT.AGGREGATE's SORTBY: a count, the properties with their directions, and an optional
// MAX. As in Redis, it forms one step with any LIMIT since the last GROUPBY, and MAX 0 means the default number of
// rows.
func (s *Steps) sortBy(w *words) {
	var keys []sortKey
	for list := w.counted(w.of); list.more(); {
		keys = append(keys, sortKey{name: list.markedProperty(), descending: list.descending()})
	}
	limited := w.take("max")
	if keys == nil && !limited { // it neither sorts nor limits
		return
	}
	if s.openWindow(); s.window.keys != nil {
		w.fail(syntax.Invalidf("Multiple SORTBY steps are not allowed; list all properties in one SORTBY"))
	}
	if s.window.keys = keys; limited {
		s.window.count = cmp.Or(w.number(), defaultSortedRows)
	}
}

// openWindow adds the step that SORTBY and LIMIT share, unless there is one since the last GROUPBY. The step reads the
// window only when it is planned, so later arguments can still change it.
func (s *Steps) openWindow() {
	if s.window == nil {
		opened := &window{count: defaultSortedRows}
		s.window = opened
		s.add(func(p *planner) { p.sortAndLimit(*opened) })
	}
}

// words reads the arguments of a step or reducer. After the first error, there are no more.
type words struct {
	of   string
	rest [][]byte
	err  *error
}

func (w *words) more() bool { return len(w.rest) > 0 && *w.err == nil }

func (w *words) next() (word string) {
	if w.require(w.more(), "an argument is missing") {
		word, w.rest = string(w.rest[0]), w.rest[1:]
	}
	return word
}

func (w *words) take(keyword string) bool {
	return w.more() && syntax.EqualFold(w.rest[0], keyword) && w.next() != ""
}

func (w *words) number() int {
	n, ok := syntax.ParseWholeNumber([]byte(w.next()))
	w.require(ok && n >= 0, "expected a non-negative integer")
	return int(min(max(n, 0), maxRows))
}

// counted takes a number and that many arguments.
func (w *words) counted(of string) *words {
	list := &words{of: of, err: w.err}
	if n := w.number(); list.require(n <= len(w.rest), "there are fewer arguments than their count says") {
		list.rest, w.rest = w.rest[:n], w.rest[n:]
	}
	return list
}

func (w *words) property() string { return strings.TrimPrefix(w.next(), "@") }

func (w *words) markedProperty() string {
	name, marked := strings.CutPrefix(w.next(), "@")
	w.require(marked, "the property `"+echo(name)+"` must begin with @")
	return name
}

func (w *words) descending() bool { return !w.take("asc") && w.take("desc") }

func (w *words) alias(otherwise string) string {
	if w.take("as") {
		return w.next()
	}
	return otherwise
}

func (w *words) require(ok bool, problem string) bool {
	if !ok {
		w.fail(syntax.Invalidf("Bad arguments for %s: %s", echo(w.of), problem))
	}
	return ok
}

func (w *words) fail(err error) { *w.err = cmp.Or(*w.err, err) }

func echo(text string) string { return syntax.Echoed([]byte(text)) }
