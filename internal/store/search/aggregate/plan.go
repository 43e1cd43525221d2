package aggregate

import (
	"cmp"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/search/expression"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Options are the parts of a request that affect its steps.
type Options struct {
	Dialect   int
	Params    map[string][]byte
	AddScores bool
	// SortKeys makes each row an array of its first sort key and its properties.
	SortKeys  bool
	Distances []string // the names of [Document.Distances]
	Nearest   *Nearest
	MaxBytes  int // zero means [DefaultMaxBytes]
}

// Nearest restricts the input to the K documents of all shards that have the lowest distance.
type Nearest struct {
	K        int
	Distance int // an index into [Options.Distances]
}

// Plan is a compiled aggregation. All nodes derive the same plan from the same arguments.
type Plan struct {
	stages  []stage // at least two; the last one has no collector
	outputs []output
	pairs   int // the column with all fields of a hash, or none
	// sortKeys is [Options.SortKeys], and sortKey the column of that key, or none.
	sortKeys bool
	sortKey  int
	counted  int     // the stage that yields [Result.Total] rows
	streamed *window // the only collector, if a [Stream] can run the plan
	maxBytes int
}

type value = expression.Value

// Column 0 of each row has its rank. No property refers to it, so zero also means no column.
const rank, none = 0, 0

// layout has the source of each column, or nil if a step computes it. Each GROUPBY starts a new layout.
type layout struct{ sources []source }

type stage struct {
	*layout
	computations []computation
	newCollector func(*run) collector
}

// computation is an APPLY, or without a column a FILTER.
type computation struct {
	evaluate expression.Expression
	column   int
}

type output struct {
	name   []byte
	column int
}

// Plan resolves the properties of the steps in an index.
func (s *Steps) Plan(ix *schema.Index, o Options) (*Plan, error) {
	p := newPlanner(ix, o)
	p.level12 = s.Level12
	distances := make([]*slot, len(o.Distances))
	for i, name := range o.Distances {
		distances[i] = &slot{source: distanceSource(i)}
		p.define(name, distances[i])
	}
	if o.AddScores {
		p.define("__score", &slot{source: scoreSource})
	}
	if n := o.Nearest; n != nil {
		p.keep(window{keys: []sortKey{{column: p.place(distances[n.Distance])}}, count: n.K})
	}
	for _, step := range s.list {
		if step(p); p.err != nil {
			return nil, p.err
		}
	}
	if len(p.plan.stages) == 0 {
		p.keep(window{count: maxRows})
	}
	if s.window == nil {
		p.plan.counted = len(p.plan.stages)
	}
	if p.grouped || o.Nearest != nil {
		p.plan.streamed = nil
	}
	p.endStage(nil)
	for _, property := range p.properties {
		if property.shown != nil {
			p.plan.outputs = append(p.plan.outputs, output{[]byte(property.name), p.place(property.shown)})
		}
	}
	if p.allFields && !p.grouped {
		p.plan.pairs = p.place(&slot{source: pairsSource})
	}
	return &p.plan, p.err
}

// planner builds a plan step by step.
type planner struct {
	ix      *schema.Index
	options Options
	level12 bool // see [Steps.Level12]

	plan       Plan
	stage      stage
	properties []property     // in the order of the reply
	positions  map[string]int // in properties, by name
	allFields  bool           // any field of a hash is a property
	grouped    bool           // rows are no longer documents
	err        error

	// provided has the key and the scores of FT.HYBRID, which LOAD does not read from the document.
	provided map[string]*slot
}

// property is a name in scope. Later steps read used, and the reply has shown, if any.
type property struct {
	name        string
	used, shown *slot
	implicit    bool // a LOAD may replace it
	multiValued bool // shown has all matches of a JSON path, and used the first
}

// slot gets a column on first use, so that unused fields are never loaded.
type slot struct {
	source source
	column int
}

func newPlanner(ix *schema.Index, o Options) *planner {
	p := &planner{ix: ix, options: o, positions: map[string]int{}}
	p.plan.maxBytes, p.plan.sortKeys = cmp.Or(o.MaxBytes, DefaultMaxBytes), o.SortKeys
	p.stage.layout = &layout{sources: []source{rank: keySource}}
	return p
}

func (p *planner) load(path, name string) {
	if i, taken := p.positions[name]; p.canLoad() && (!taken || p.properties[i].implicit) {
		p.declare(p.loaded(path, name, false))
	}
}

func (p *planner) loadAll() {
	if p.ix.On == schema.JSON {
		p.load("$", "$")
	} else {
		p.allFields = p.canLoad()
	}
}

func (p *planner) canLoad() bool {
	if p.grouped {
		p.fail(syntax.Invalidf("LOAD cannot follow GROUPBY; move it before the first GROUPBY"))
	}
	return !p.grouped
}

func (p *planner) apply(text, name string) {
	result := new(slot)
	p.stage.computations = append(p.stage.computations, computation{p.compile(text), p.place(result)})
	applied := property{name: name, used: result, shown: result}
	if copied, isName := strings.CutPrefix(strings.TrimSpace(text), "@"); isName {
		if source := p.shownApart(copied); source != nil {
			applied.shown, applied.multiValued = source.shown, source.multiValued
		}
	}
	p.declare(applied)
}

// shownApart returns a property whose value in the reply has a column of its own, or nil.
func (p *planner) shownApart(name string) *property {
	i, ok := p.positions[name]
	if !ok || p.level12 || p.properties[i].shown == nil || p.properties[i].shown == p.properties[i].used {
		return nil
	}
	return &p.properties[i]
}

func (p *planner) filter(text string) {
	p.stage.computations = append(p.stage.computations, computation{p.compile(text), none})
}

func (p *planner) compile(text string) expression.Expression {
	e, err := expression.Compile(text, p.options.Params, p.resolve)
	p.fail(err)
	return e
}

func (p *planner) resolve(name string) (int, error) {
	column := p.column(name)
	return column, p.err
}

func (p *planner) arrange(w window) {
	w.keys = slices.Clone(w.keys)
	for i := range w.keys {
		w.keys[i].column = p.column(w.keys[i].name)
	}
	if len(w.keys) > 0 {
		p.plan.sortKey = w.keys[0].column
	}
	p.plan.counted = len(p.plan.stages)
	p.keep(w)
}

func (p *planner) keep(w window) {
	p.plan.streamed = &w
	p.endStage(func(r *run) collector { return newSorter(r, w) })
}

func (p *planner) groupBy(names []string, reductions []reduction) {
	// The next rows have the keys, then the results. A key with several JSON values takes two columns.
	var keys []int
	var next []property
	for _, name := range names {
		key := property{name: name, used: new(slot)}
		keys, key.shown = append(keys, p.column(name)), key.used
		if i, ok := p.positions[name]; ok && p.properties[i].multiValued {
			keys, key.shown, key.multiValued = append(keys, p.place(p.properties[i].shown)), new(slot), true
		}
		next = append(next, key)
	}
	reductions, results := p.reduce(reductions)
	next = append(next, results...)
	p.endStage(func(r *run) collector {
		return &grouper{run: r, keys: keys, reductions: reductions, groups: map[string][]reducer{}}
	})
	p.stage.layout, p.properties, p.grouped = &layout{sources: []source{rank: nil}}, nil, true
	p.plan.sortKey = none
	clear(p.positions)
	for _, added := range next {
		if _, taken := p.positions[added.name]; taken {
			p.fail(syntax.Invalidf("Property `%s` specified more than once", echo(added.name)))
		}
		p.place(added.used)
		p.place(added.shown)
		p.declare(added)
	}
}

// reduce resolves the properties of reducers. One that picks among values of several JSON matches runs twice: on the
// first matches for later steps, and on all matches for the reply.
func (p *planner) reduce(clauses []reduction) (reductions []reduction, results []property) {
	for _, r := range clauses {
		r.columns = p.columns(r.properties)
		result := property{name: r.name, used: new(slot)}
		reductions, result.shown = append(reductions, r), result.used
		if r.picks != picksNothing {
			if source := p.shownApart(r.properties[0]); source != nil && source.multiValued {
				r.columns = slices.Concat([]int{p.place(source.shown)}, r.columns[1:])
				reductions, result.shown, result.multiValued = append(reductions, r), new(slot), r.picks == picksOne
			}
		}
		results = append(results, result)
	}
	return reductions, results
}

func (p *planner) endStage(newCollector func(*run) collector) {
	p.stage.newCollector = newCollector
	p.plan.stages = append(p.plan.stages, p.stage)
	p.stage = stage{layout: p.stage.layout}
}

// column resolves a property. The key and the fields of the schema need no LOAD.
func (p *planner) column(name string) int {
	if p.err != nil {
		return none
	}
	if i, ok := p.positions[name]; ok {
		return p.place(p.properties[i].used)
	}
	if _, known := p.ix.Field(name); p.grouped || !known && !p.allFields && name != keyProperty {
		p.fail(syntax.Invalidf("Property `%s` not loaded nor in pipeline", echo(name)))
		return none
	}
	loaded := p.loaded(name, name, !p.allFields)
	loaded.implicit = true
	if p.allFields {
		loaded.shown, loaded.multiValued = p.aliasAmongAllFields(name), false
	}
	p.declare(loaded)
	return p.place(loaded.used)
}

// aliasAmongAllFields returns what LOAD * additionally shows of a field that a step uses. That is nothing, unless the
// field has an alias. A hash field with the name of the alias takes precedence.
func (p *planner) aliasAmongAllFields(name string) *slot {
	number, known := p.ix.Field(name)
	if !known || p.level12 || p.ix.Fields[number].Path == name {
		return nil
	}
	aliased := textSource(p.ix.NewLoader(name, p.options.Dialect), false, nil)
	return &slot{source: func(r *run) value {
		if own, found := r.readContent().Field(name); found {
			return expression.String(string(own))
		}
		return aliased(r)
	}}
}

func (p *planner) columns(names []string) (columns []int) {
	for _, name := range names {
		columns = append(columns, p.column(name))
	}
	return columns
}

func (p *planner) define(name string, s *slot) { p.declare(property{name: name, used: s, shown: s}) }

// declare adds a property, or replaces the one with its name.
func (p *planner) declare(added property) {
	if i, ok := p.positions[added.name]; ok {
		p.properties[i] = added
	} else if len(p.properties) < MaxProperties {
		p.positions[added.name] = len(p.properties)
		p.properties = append(p.properties, added)
	} else {
		p.fail(katakv.Errorf(katakv.CodeTooLarge, "a row has more than %d properties", MaxProperties))
	}
}

func (p *planner) place(s *slot) int {
	if s.column == none {
		s.column = len(p.stage.sources)
		p.stage.sources = append(p.stage.sources, s.source)
	}
	return s.column
}

func (p *planner) fail(err error) { p.err = cmp.Or(p.err, err) }
