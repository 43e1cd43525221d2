package search

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/store/search/aggregate"
	"github.com/katakv/katakv/internal/store/search/match"
	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Redis's defaults for FT.HYBRID.
const (
	defaultK                  = 10
	defaultWindow             = 20
	defaultConstant           = 60
	defaultAlpha, defaultBeta = 0.3, 0.7
	tanhFactor                = 4
	minHybridDialect          = 2
)

// vectorDistance names the only distance of the vector subquery. Clients do not see it.
const vectorDistance = "distance"

// hybridParser reads the arguments of FT.HYBRID. Queries and the vector are resolved last, because PARAMS follows them.
type hybridParser struct {
	*parser
	steps    aggregate.HybridSteps
	fusion   fusion
	combines bool

	text, filter string
	field        string
	vector       []byte
	knn          query.KNN
	radius       *float64 // nil for KNN
}

func parseHybrid(r *Request) (task, error) {
	p := &hybridParser{
		parser: newParser(r), filter: "*", knn: query.KNN{K: defaultK, As: vectorDistance},
		fusion: fusion{window: defaultWindow, constant: defaultConstant, alpha: defaultAlpha, beta: defaultBeta},
	}
	p.rest = r.args[2:]
	if p.acceptOption("dialect") { // the cluster's default
		p.commonOption()
	}
	p.searchClause()
	p.vsimClause()
	for p.more() {
		p.tailOption()
	}
	p.query.Dialect = max(p.query.Dialect, minHybridDialect)
	r.query = p.parseSubquery(p.text, "SEARCH")
	nearest, order, count := p.vectorQuery()
	if p.err != nil {
		return nil, p.err
	}
	options := aggregate.Options{Dialect: p.query.Dialect, Params: p.query.Params, MaxBytes: r.memory.Bytes}
	plan, err := p.steps.Plan(r.index, options, r.goOn)
	if err != nil {
		return nil, err
	}
	// The request stands for the text subquery when it collects statistics.
	r.match.Limit, r.match.WithScores = p.fusion.window, p.fusion.linear || p.steps.Aliases[aggregate.TextScore] != ""
	h := &hybrid{Request: r, fusion: p.fusion, plan: plan}
	h.text, h.vectors = h.subquery(r.query, r.match, p.fusion.window), h.subquery(nearest, order, count)
	return h, nil
}

// acceptOption is like accept, and also makes the keyword the current option.
func (p *hybridParser) acceptOption(keyword string) bool {
	if p.err != nil || !p.accept(keyword) {
		return false
	}
	p.option = strings.ToUpper(keyword)
	return true
}

// acceptCount consumes the next argument if it is a number of arguments.
func (p *hybridParser) acceptCount() (count int, ok bool) {
	if p.more() {
		_, ok = syntax.ParseInt(p.rest[0])
	}
	if ok {
		count = p.number(0)
	}
	return count, ok
}

// counted reads a count and as many arguments. accept consumes one option with its value, or returns false. Clients
// omit a count of zero.
func (p *hybridParser) counted(accept func() bool) {
	clause := p.option
	count, _ := p.acceptCount()
	list := p.take(count)
	after := p.rest
	for p.rest = list; p.more(); {
		if !accept() {
			p.unknownIn(clause)
		}
	}
	p.rest, p.option = after, clause
}

func (p *hybridParser) unknownIn(clause string) {
	p.check(syntax.Invalidf("Unknown argument `%s` in %s", syntax.Printable([]byte(p.word())), clause))
}

// float reads a finite number.
func (p *hybridParser) float() float64 {
	n, ok := syntax.ParseDouble([]byte(p.word()))
	if !ok || math.IsNaN(n) || math.IsInf(n, 0) {
		p.fail("expected a finite number")
	}
	return n
}

// magnitude reads a finite number that is not negative.
func (p *hybridParser) magnitude() float64 {
	n := p.float()
	if n < 0 {
		p.fail("the number must not be negative")
	}
	return n
}

func (p *hybridParser) acceptAlias(score int) bool {
	if !p.acceptOption("yield_score_as") {
		return false
	}
	if p.steps.Aliases[score] != "" {
		p.fail("give it once for each score")
	}
	name := p.word()
	if _, isField := p.request.index.Field(name); isField {
		p.check(syntax.Invalidf("Property `%s` already exists in schema", syntax.Printable([]byte(name))))
	}
	p.steps.Aliases[score] = name
	return true
}

func (p *hybridParser) searchClause() {
	if count, ok := p.acceptCount(); ok && count != 2 {
		p.check(syntax.Invalidf("FT.HYBRID supports only two subqueries: SEARCH, then VSIM"))
	}
	if !p.acceptOption("search") {
		p.check(syntax.Invalidf("SEARCH argument is required"))
	}
	for p.text = p.word(); p.more() && !syntax.EqualFold(p.rest[0], "vsim"); {
		switch {
		case p.acceptAlias(aggregate.TextScore):
		case p.acceptOption("scorer"):
			p.scorer(p.word())
		default:
			p.unknownIn("SEARCH")
		}
	}
}

func (p *hybridParser) scorer(name string) {
	if p.fusion.scaleText = scaledScorers[strings.ToUpper(name)]; p.fusion.scaleText != nil {
		name = "BM25STD"
	}
	scorer, err := match.ParseScorer(name)
	p.request.match.Scorer = scorer
	p.check(err)
}

func (p *hybridParser) vsimClause() {
	if !p.acceptOption("vsim") {
		p.check(syntax.Invalidf("VSIM argument is required"))
	}
	field, marked := strings.CutPrefix(p.word(), "@")
	if !marked {
		p.fail("the field must begin with @")
	}
	p.field, p.vector = field, []byte(p.word())
	if p.acceptOption("knn") {
		p.counted(p.acceptKNNOption)
	} else if p.acceptOption("range") {
		if p.counted(p.acceptRangeOption); p.radius == nil {
			p.fail("RADIUS is required")
		}
	}
	if p.acceptOption("shard_k_ratio") { // go-redis does not count it as part of KNN
		p.magnitude()
	}
	// Any later FILTER is a step, with an expression instead of a query.
	if p.acceptOption("filter") {
		p.filterClause()
	}
	p.acceptAlias(aggregate.VectorScore)
}

func (p *hybridParser) acceptKNNOption() bool {
	switch {
	case p.acceptOption("k"):
		p.knn.K = p.number(1)
	case p.acceptOption("ef_runtime"):
		p.knn.EF = p.number(1)
	case p.acceptOption("shard_k_ratio"): // it lets Redis ask each shard for fewer than K
		p.magnitude()
	default:
		return p.acceptAlias(aggregate.VectorScore)
	}
	return true
}

func (p *hybridParser) acceptRangeOption() bool {
	switch {
	case p.acceptOption("radius"):
		p.radius = new(p.magnitude())
	case p.acceptOption("epsilon"): // ranges are exact
		p.magnitude()
	default:
		return p.acceptAlias(aggregate.VectorScore)
	}
	return true
}

// filterClause reads the query and its options, which may follow a count of them all.
func (p *hybridParser) filterClause() {
	count, counted := p.acceptCount()
	end := len(p.rest) - count
	for p.filter = p.word(); p.more(); {
		if p.acceptOption("batch_size") {
			p.number(1)
		} else if p.acceptOption("policy") {
			if p.knn.Exact = p.accept("adhoc") || p.accept("adhoc_bf"); !p.knn.Exact && !p.accept("batches") {
				p.fail("expected ADHOC or BATCHES")
			}
		} else {
			break
		}
	}
	if p.option = "FILTER"; counted && len(p.rest) != end {
		p.fail("the count must cover the query, POLICY and BATCH_SIZE")
	}
}

// tailOption reads a step or an option that follows the subqueries.
func (p *hybridParser) tailOption() {
	if rest, isStep, err := p.steps.Take(p.rest); isStep || err != nil {
		p.rest, p.err = rest, err
		return
	}
	switch {
	case p.acceptOption("combine"):
		p.combineClause()
	case p.acceptOption("nosort"):
		p.steps.NoSort = true
	case p.acceptOption("withcursor"):
		p.check(unsupported("WITHCURSOR in FT.HYBRID"))
	case slices.ContainsFunc([]string{"params", "timeout", "dialect", "format", "explainscore"}, p.acceptOption):
		p.commonOption()
	default:
		p.unknownIn("FT.HYBRID")
	}
}

func (p *hybridParser) combineClause() {
	f := &p.fusion
	if p.combines {
		p.fail("give it once")
	}
	if p.combines, f.linear = true, p.acceptOption("linear"); !f.linear && !p.acceptOption("rrf") {
		p.fail("the method `" + syntax.Printable([]byte(p.word())) + "` is not supported; use RRF or LINEAR")
	}
	var hasAlpha, hasBeta bool
	p.counted(func() bool {
		switch {
		case p.acceptOption("window"):
			f.window = p.number(1)
		case !f.linear && p.acceptOption("constant"):
			f.constant = p.magnitude()
		case f.linear && p.acceptOption("alpha"):
			f.alpha, hasAlpha = p.float(), true
		case f.linear && p.acceptOption("beta"):
			f.beta, hasBeta = p.float(), true
		default:
			return p.acceptAlias(aggregate.CombinedScore)
		}
		return true
	})
	if hasAlpha != hasBeta {
		p.fail("give both ALPHA and BETA, or neither")
	}
	p.acceptAlias(aggregate.CombinedScore)
}

func (p *hybridParser) parseSubquery(source, clause string) *query.Query {
	if p.err != nil {
		return nil
	}
	q, err := query.Parse(source, p.request.index, p.query)
	if p.check(err); err == nil && len(q.Distances) > 0 {
		p.check(unsupported("KNN or a named distance in the " + clause + " query of FT.HYBRID"))
	}
	return q
}

// vectorQuery returns the query of VSIM, the order that puts the nearest first, and how many of those are candidates.
func (p *hybridParser) vectorQuery() (q *query.Query, o match.Options, count int) {
	ix := p.request.index
	field, vector, err := query.ParseVector(ix, p.field, p.vector, p.query.Params)
	p.check(err)
	if q = p.parseSubquery(p.filter, "FILTER"); p.err != nil {
		return nil, o, 0
	}
	spec := ix.Fields[field].Vector
	p.fusion.metric, q.Distances = spec.Metric, []string{vectorDistance}
	if p.radius != nil {
		within := &query.VectorRange{Field: field, Vector: vector, Radius: *p.radius, As: vectorDistance}
		q.Root = &query.And{Children: []query.Node{q.Root, within}}
		return q, match.Options{SortBy: &match.SortBy{Distance: vectorDistance}}, p.fusion.window
	}
	knn := p.knn
	knn.Field, knn.Vector, knn.K, knn.EF = field, vector, min(knn.K, p.fusion.window), cmp.Or(knn.EF, spec.EFRuntime)
	q.KNN = &knn
	return q, o, knn.K
}
