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
	// countsOnly omits all rows from the result. It leaves the stages as they are, which all nodes must agree on.
	countsOnly bool
}

type value = expression.Value

// Column 0 of each row has its rank, which breaks ties in sorts: the document's key in the first stage, and the row's
// position afterwards. No property refers to it, so zero also means no column.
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

// Plan compiles the parsed steps of FT.AGGREGATE for an index. It binds property names to columns, and divides the
// steps into stages, each of which ends at a GROUPBY or at SORTBY and LIMIT. Shards run the first stage, and the
// client's node runs the others.
func (s *Steps) Plan(ix *schema.Index, o Options) (*Plan, error) {
	p := newPlanner(ix, o)
	p.plan.countsOnly = s.countsOnly
	distances := make([]*binding, len(o.Distances))
	for i, name := range o.Distances {
		distances[i] = &binding{source: distanceSource(i)}
		p.define(name, distances[i])
	}
	if o.AddScores {
		p.define("__score", &binding{source: scoreSource})
	}
	// Each shard finds its own K nearest documents, so the K nearest of all must be selected before any step.
	if n := o.Nearest; n != nil {
		p.keepTop(window{keys: []sortKey{{column: p.place(distances[n.Distance])}}, count: n.K})
	}
	for _, step := range s.list {
		if step(p); p.err != nil {
			return nil, p.err
		}
	}
	// The first stage needs a collector to carry rows from the shards, even if no step sorts or groups.
	if len(p.plan.stages) == 0 {
		p.keepTop(window{count: maxRows})
	}
	// Without a SORTBY or LIMIT since the last GROUPBY, the reply's total is the number of rows of the last stage.
	if s.window == nil {
		p.plan.counted = len(p.plan.stages)
	}
	// A cursor cannot compute groups or KNN rows in batches, because they depend on other documents.
	if p.grouped || o.Nearest != nil {
		p.plan.streamed = nil
	}
	p.endStage(nil)
	for _, property := range p.properties {
		if property.shown != nil {
			p.plan.outputs = append(p.plan.outputs, output{[]byte(property.name), p.place(property.shown)})
		}
	}
	// LOAD * needs a column with all fields of the hash.
	if p.allFields && !p.grouped {
		p.plan.pairs = p.place(&binding{source: pairsSource(p.ix)})
	}
	return &p.plan, p.err
}

// planner builds a plan step by step.
type planner struct {
	ix      *schema.Index
	options Options

	plan       Plan
	stage      stage
	properties []property     // in the order of the reply
	positions  map[string]int // in properties, by name
	allFields  bool           // any field of a hash is a property
	grouped    bool           // rows are no longer documents
	err        error

	// provided has the key and the scores of FT.HYBRID, which LOAD does not read from the document.
	provided map[string]*binding
}

// property is a name in scope. Later steps read used, and the reply has shown, if any.
type property struct {
	name        string
	used, shown *binding
	implicit    bool // a LOAD may replace it
	multiValued bool // shown has all matches of a JSON path, and used the first
}

// binding is a value that a row may have. It gets a column on first use, so that unused fields are never loaded.
type binding struct {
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

// loadAll plans FT.AGGREGATE's LOAD *. A JSON document is loaded as the one property $. For a hash, every field becomes
// a property.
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

// apply plans an APPLY step of FT.AGGREGATE: it compiles the expression text, and declares its result as the property
// name.
func (p *planner) apply(text, name string) {
	result := new(binding)
	p.stage.computations = append(p.stage.computations, computation{p.compile(text), p.place(result)})
	applied := property{name: name, used: result, shown: result}
	// APPLY "@field" only copies a property. The copy must appear in the reply as the original does, such as with all
	// matches of a JSON path, where expressions see only the first.
	if copied, isName := strings.CutPrefix(strings.TrimSpace(text), "@"); isName {
		if source := p.withReplyColumn(copied); source != nil {
			applied.shown, applied.multiValued = source.shown, source.multiValued
		}
	}
	p.declare(applied)
}

// withReplyColumn returns the named property if the reply shows another value for it than the steps compute with, such
// as the stored text of a number. Otherwise it returns nil.
func (p *planner) withReplyColumn(name string) *property {
	i, ok := p.positions[name]
	if !ok || p.properties[i].shown == nil || p.properties[i].shown == p.properties[i].used {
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

// sortAndLimit plans the SORTBY and LIMIT of FT.AGGREGATE. It resolves the sort keys to columns, and ends the current
// stage with a collector of the top rows. The rows that reach this collector are the reply's total, unless a later step
// overrides that. The first sort key is the one that WITHSORTKEYS returns.
func (p *planner) sortAndLimit(w window) {
	// The keys belong to the parsed steps, which planning must not change.
	w.keys = slices.Clone(w.keys)
	for i := range w.keys {
		w.keys[i].column = p.column(w.keys[i].name)
	}
	if len(w.keys) > 0 {
		p.plan.sortKey = w.keys[0].column
	}
	p.plan.counted = len(p.plan.stages)
	p.keepTop(w)
}

// keepTop ends the current stage with a collector that sorts the rows and keeps those in w.
func (p *planner) keepTop(w window) {
	p.plan.streamed = &w
	p.endStage(func(r *run) collector { return newSorter(r, w) })
}

// groupBy plans a GROUPBY step of FT.AGGREGATE, with its REDUCE clauses. It ends the current stage with a collector of
// groups. The rows of later stages are groups, so only the group keys and the reducers' results remain as properties.
func (p *planner) groupBy(names []string, reductions []reduction) {
	// The next rows have the keys, then the results. A key with several JSON values takes two columns.
	var keys []int
	var next []property
	for _, name := range names {
		key := property{name: name, used: new(binding)}
		keys, key.shown = append(keys, p.column(name)), key.used
		if i, ok := p.positions[name]; ok && p.properties[i].multiValued {
			keys, key.shown, key.multiValued = append(keys, p.place(p.properties[i].shown)), new(binding), true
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
	// Columns are assigned in the order in which [grouper.drain] yields the values.
	for _, added := range next {
		if _, taken := p.positions[added.name]; taken {
			p.fail(syntax.Invalidf("Property `%s` specified more than once", echo(added.name)))
		}
		p.place(added.used)
		p.place(added.shown)
		p.declare(added)
	}
}

// reduce binds the REDUCE clauses of a GROUPBY to columns, and returns the reducers to run and a property for each
// clause's result. A reducer that returns input values, such as FIRST_VALUE or TOLIST, runs twice if its input is a
// JSON path with several matches: on the first match for later steps, and on all matches for the reply.
func (p *planner) reduce(clauses []reduction) (reductions []reduction, results []property) {
	for _, r := range clauses {
		r.columns = p.columns(r.properties)
		result := property{name: r.name, used: new(binding)}
		reductions, result.shown = append(reductions, r), result.used
		if r.picks != picksNothing {
			if source := p.withReplyColumn(r.properties[0]); source != nil && source.multiValued {
				r.columns = slices.Concat([]int{p.place(source.shown)}, r.columns[1:])
				reductions, result.shown, result.multiValued = append(reductions, r), new(binding), r.picks == picksOne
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

// column returns the column in which steps read the named property, or records an error. Before GROUPBY, the key and
// the fields of the schema need no LOAD, and after LOAD * no field of a hash does. Such a property is declared here, at
// its first use.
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
	// LOAD * already shows the hash's own fields, so the property must not show them again.
	if p.allFields {
		loaded.shown, loaded.multiValued = p.aliasAmongAllFields(name), false
	}
	p.declare(loaded)
	return p.place(loaded.used)
}

// aliasAmongAllFields returns the value that the reply of LOAD * also shows under a schema field's alias, once a step
// has used that alias. It returns nil if name is no alias, since LOAD * shows the hash's own fields anyway. A hash
// field with the name of the alias takes precedence.
func (p *planner) aliasAmongAllFields(name string) *binding {
	number, known := p.ix.Field(name)
	if !known || p.ix.Fields[number].Path == name {
		return nil
	}
	aliased := textSource(p.ix.NewLoader(name, p.options.Dialect), false, nil)
	return &binding{source: func(r *run) value {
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

func (p *planner) define(name string, s *binding) { p.declare(property{name: name, used: s, shown: s}) }

// declare makes a property available to the later steps of an aggregation. One with the same name is replaced, and
// keeps its position in the reply. More than MaxProperties are an error.
func (p *planner) declare(added property) {
	if i, ok := p.positions[added.name]; ok {
		p.properties[i] = added
	} else if len(p.properties) < MaxProperties {
		p.positions[added.name] = len(p.properties)
		p.properties = append(p.properties, added)
	} else {
		p.fail(katakv.Errorf(katakv.CodeTooLarge,
			"a row has more than %d properties: load or compute fewer", MaxProperties))
	}
}

// place returns the column of a value in the current rows, and adds a column at the value's first use.
func (p *planner) place(s *binding) int {
	if s.column == none {
		s.column = len(p.stage.sources)
		p.stage.sources = append(p.stage.sources, s.source)
	}
	return s.column
}

func (p *planner) fail(err error) { p.err = cmp.Or(p.err, err) }
