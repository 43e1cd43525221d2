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

// parseHybrid parses FT.HYBRID, which combines a text search (SEARCH) with a vector search (VSIM), and returns its
// task. The queries and the vector are resolved only after all options, because they may refer to PARAMS, which follows
// them.
func parseHybrid(r *Request) (task, error) {
	p := &hybridParser{
		parser: newParser(r), filter: "*", knn: query.KNN{K: defaultK, As: vectorDistance},
		fusion: fusion{window: defaultWindow, constant: defaultConstant, alpha: defaultAlpha, beta: defaultBeta},
	}
	// Unlike FT.SEARCH, the command has no query after the index name.
	p.rest = r.args[2:]
	p.accept(hybridPlanOption)
	r.match.UnscoredTags = true
	if p.acceptOption("dialect") { // the cluster's default, which the server inserts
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
	// Term statistics are collected from the shards for the request as a whole, so it gets the text subquery's options.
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

// acceptCount consumes the next argument if parse accepts it, and returns it. Clauses of FT.HYBRID may begin with the
// number of their arguments. ok is false if there is no such count.
func (p *hybridParser) acceptCount(parse func([]byte) (int64, bool)) (count int, ok bool) {
	if p.more() {
		_, ok = parse(p.rest[0])
	}
	if ok {
		count = p.number(0)
	}
	return count, ok
}

// counted parses a clause of FT.HYBRID that is a count followed by that many arguments, such as KNN 2 K 10. accept
// consumes one option with its value, or returns false if it is unknown. A missing count means zero, because clients
// omit it then.
func (p *hybridParser) counted(accept func() bool) {
	clause := p.option
	count, _ := p.acceptCount(syntax.ParseWholeNumber)
	list := p.take(count)
	// The parser temporarily sees only the counted arguments, so that accept cannot read past the clause.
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

// acceptAlias consumes FT.HYBRID's YIELD_SCORE_AS and its name if they come next, and reports whether they did. The
// name becomes a property of the rows, so it must not be that of a field in the schema. score selects the text, vector
// or combined score.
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

// searchClause parses the text half of FT.HYBRID, up to VSIM: SEARCH, the query, and the options SCORER and
// YIELD_SCORE_AS. The number of subqueries may precede it. The query is only kept as text, since it may refer to PARAMS
// that follow.
func (p *hybridParser) searchClause() {
	if count, ok := p.acceptCount(syntax.ParseWholeNumber); ok && count != 2 {
		p.check(syntax.Invalidf("FT.HYBRID supports only two subqueries: SEARCH, then VSIM"))
	}
	if !p.acceptOption("search") {
		p.check(syntax.Invalidf("SEARCH argument is required"))
	}
	for p.text = p.word(); p.more() && !syntax.EqualFold(p.rest[0], "vsim"); {
		switch {
		case p.acceptAlias(aggregate.TextScore):
		case p.acceptOption("scorer"):
			p.commonOption()
			p.fusion.scorer = p.request.match.Scorer
		default:
			p.unknownIn("SEARCH")
		}
	}
}

// vsimClause parses the vector half of FT.HYBRID: VSIM, the field and the vector, then optionally KNN or RANGE, a
// FILTER query and a name for the score. SHARD_K_RATIO is validated and ignored.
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

// acceptKNNOption consumes one option of FT.HYBRID's KNN clause with its value, or returns false if the next argument
// is none. SHARD_K_RATIO is validated and ignored.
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

// acceptRangeOption consumes one option of FT.HYBRID's RANGE clause with its value, or returns false if the next
// argument is none. EPSILON is validated and ignored.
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

// filterClause parses the FILTER of FT.HYBRID's VSIM clause: a query that restricts the vector search, and its options.
// POLICY ADHOC selects an exact search, and BATCH_SIZE is validated and ignored. A count of all these arguments may
// come first, and must then be right.
func (p *hybridParser) filterClause() {
	count, counted := p.acceptCount(syntax.ParseInt) // a word such as 1e3 is the query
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

// tailOption parses one clause of FT.HYBRID after SEARCH and VSIM: an aggregation step such as LOAD or SORTBY, COMBINE,
// NOSORT, or one of the options that it shares with FT.SEARCH.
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

// combineClause parses FT.HYBRID's COMBINE, which says how the text and vector results are fused: by reciprocal rank
// (RRF) with a CONSTANT, or as a LINEAR sum of the scores with the weights ALPHA and BETA. WINDOW is how many matches
// of each search take part. YIELD_SCORE_AS may be among the counted arguments or follow them.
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

// parseSubquery parses the query text of FT.HYBRID's SEARCH or FILTER clause. clause names it in errors. The query may
// have no KNN or named distance of its own, because VSIM defines the command's only vector distance. Errors are
// recorded in the parser.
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

// vectorQuery builds the vector search of FT.HYBRID from the parsed VSIM clause and its FILTER. It returns the query,
// the options that put the nearest first, and how many matches become candidates for fusion, which is at most WINDOW. A
// RANGE query needs an explicit sort by distance, whereas KNN has that order anyway.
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
