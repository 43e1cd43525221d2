package aggregate

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv/internal/store/search/expression"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/syntax"
)

// The scores of FT.HYBRID depend on the matches of all shards. So the first stage of its plan has no computations:
// shards only load the properties of their candidates, and the client's node adds the scores and runs the steps.

// The scores of a [Candidate].
const (
	CombinedScore = iota
	TextScore
	VectorScore
	scoreCount
)

const (
	scoreProperty = "__score"
	// firstLoaded is the first column that shards provide. The rank, the key and the scores precede it.
	firstLoaded = 2 + scoreCount
)

// Candidate is a document that a subquery of FT.HYBRID has selected.
type Candidate struct {
	Key    []byte
	Scores [scoreCount]expression.Value // missing for a subquery that has not selected it
	Loaded []byte                       // from [HybridPlan.AppendLoaded]
}

// HybridSteps collects the steps of one FT.HYBRID. The zero value has none.
type HybridSteps struct {
	// Aliases are the names of the scores from YIELD_SCORE_AS, if any.
	Aliases [scoreCount]string
	// NoSort removes the default LIMIT. Rows are still in the order of their scores.
	NoSort bool

	loads, others Steps
	sorts         bool
}

// Take parses one aggregation step of FT.HYBRID, like [Steps.Take], with two differences. A LOAD may follow GROUPBY, so
// LOADs are collected separately and planned first. The properties of SORTBY need no @.
func (s *HybridSteps) Take(args [][]byte) (rest [][]byte, ok bool, err error) {
	switch {
	case len(args) > 0 && syntax.EqualFold(args[0], "load"):
		return s.loads.Take(args)
	case len(args) > 1 && syntax.EqualFold(args[0], "sortby"):
		marked := markSortKeys(args)
		rest, ok, err = s.others.Take(marked)
		s.sorts = true
		// marked is a copy of only the first arguments, so the rest is taken from args.
		return args[len(marked)-len(rest):], ok, err
	}
	return s.others.Take(args)
}

// markSortKeys returns a copy of the SORTBY step at the start of args, in which each property begins with @. FT.HYBRID
// lets clients omit the @, which the parser of FT.AGGREGATE requires. The copy includes two more arguments, which may
// be MAX and its number. ASC or DESC is a direction only directly after a property.
func markSortKeys(args [][]byte) [][]byte {
	count, _ := syntax.ParseWholeNumber(args[1])
	end := 2 + int(min(max(count, 0), int64(len(args)-2)))
	args = slices.Clone(args[:min(end+2, len(args))])
	keys, followsProperty := args[2:end], false
	for i, word := range keys {
		isDirection := followsProperty && (syntax.EqualFold(word, "asc") || syntax.EqualFold(word, "desc"))
		if followsProperty = !isDirection; !isDirection && (len(word) == 0 || word[0] != '@') {
			keys[i] = append([]byte("@"), word...)
		}
	}
	return args
}

// HybridPlan is the compiled form of [HybridSteps]. It belongs to one goroutine.
type HybridPlan struct {
	plan   *Plan
	loader *run
}

// Plan compiles the aggregation steps of FT.HYBRID for an index: first the sort by combined score, then all LOADs, then
// the other steps. Without NOSORT, a default LIMIT applies. The plan stops with [ErrStopped] once goOn returns false.
func (s *HybridSteps) Plan(ix *schema.Index, o Options, goOn func() bool) (*HybridPlan, error) {
	if s.NoSort && s.sorts {
		return nil, syntax.Invalidf("NOSORT is not allowed with SORTBY")
	}
	if !s.NoSort {
		s.others.openWindow()
	}
	all := s.others
	all.list = slices.Concat([]func(*planner){s.begin}, s.loads.list, s.others.list)
	plan, err := all.Plan(ix, o)
	if err != nil {
		return nil, err
	}
	// Shards only load the columns of the first stage. The steps need the scores, so they run on the client's node.
	loader := newRun(stage{layout: plan.stages[0].layout}, &budget{goOn: goOn, maxBytes: plan.maxBytes})
	return &HybridPlan{plan, loader}, nil
}

// begin is the implicit first step of FT.HYBRID's plan. It declares the key and the scores as properties, and sorts by
// the combined score. Without a LOAD, the reply has the key and that score. It always has the scores that
// YIELD_SCORE_AS has named.
func (s *HybridSteps) begin(p *planner) {
	key, showDefaults := new(binding), len(s.loads.list) == 0
	// The key and the scores get the first columns, in the order in which [HybridPlan.Run] encodes them.
	p.place(key)
	var scores [scoreCount]*binding
	for i := range scores {
		scores[i] = new(binding)
		p.place(scores[i])
	}
	p.provided = map[string]*binding{keyProperty: key, scoreProperty: scores[CombinedScore]}
	for _, name := range []string{keyProperty, scoreProperty} {
		builtIn := property{name: name, used: p.provided[name], implicit: true}
		if showDefaults && (name == keyProperty || s.Aliases[CombinedScore] == "") {
			builtIn.shown = builtIn.used
		}
		p.declare(builtIn)
	}
	for _, i := range []int{TextScore, VectorScore, CombinedScore} {
		name := s.Aliases[i]
		if name == "" {
			continue
		}
		if cmp.Or(p.provided[name], scores[i]) != scores[i] {
			p.fail(syntax.Invalidf("Property `%s` specified more than once", echo(name)))
		}
		p.provided[name] = scores[i]
		p.define(name, scores[i])
	}
	p.keepTop(window{keys: []sortKey{{column: scores[CombinedScore].column, descending: true}}, count: maxRows})
}

// Loads reports whether the steps need the content of documents.
func (h *HybridPlan) Loads() bool {
	return slices.ContainsFunc(h.loader.sources[firstLoaded:], func(s source) bool { return s != nil })
}

// AppendLoaded appends the encoded properties of a document that the steps of FT.HYBRID need. It runs on the document's
// shard. The columns before firstLoaded are left out, because the client's node supplies the key and the scores.
func (h *HybridPlan) AppendLoaded(dst []byte, content schema.Content) ([]byte, error) {
	r := h.loader
	r.open(&Document{Content: func() (schema.Content, error) { return content, nil }})
	for column := firstLoaded; column < len(r.row); column++ {
		dst = r.get(column).Append(dst)
	}
	return dst, r.err
}

// Run executes the aggregation steps of FT.HYBRID on the client's node. candidates are the fused matches of all shards.
// It encodes them like a shard's partial result of FT.AGGREGATE, so that [Plan.Merge] can run the steps.
func (h *HybridPlan) Run(candidates []Candidate) (Result, error) {
	var unloaded []byte // stands in for Loaded if the other columns are all results of APPLY
	if !h.Loads() {
		for range len(h.loader.row) - firstLoaded {
			unloaded = value{}.Append(unloaded)
		}
	}
	// The format is that of [Shard.Finish]. The count appears twice, as the rows that passed and the rows that follow.
	// So does each key, as the row's rank (its tie-breaker) and as the property __key.
	size := 0
	for _, c := range candidates {
		size += 2*len(c.Key) + len(c.Loaded) + len(unloaded) + 2*entryBytes
	}
	if b := h.loader.budget; !b.check(size) {
		return Result{}, b.err
	}
	partial := appendCount(appendCount(make([]byte, 0, size), len(candidates)), len(candidates))
	for _, c := range candidates {
		key := expression.String(string(c.Key))
		partial = key.Append(key.Append(partial))
		for _, score := range c.Scores {
			partial = score.Append(partial)
		}
		partial = append(append(partial, c.Loaded...), unloaded...)
	}
	return h.plan.Merge([][]byte{partial}, h.loader.goOn)
}
