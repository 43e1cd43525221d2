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

// Take is like [Steps.Take], except that a LOAD may follow GROUPBY, and that SORTBY needs no @.
func (s *HybridSteps) Take(args [][]byte) (rest [][]byte, ok bool, err error) {
	switch {
	case len(args) > 0 && syntax.EqualFold(args[0], "load"):
		return s.loads.Take(args)
	case len(args) > 1 && syntax.EqualFold(args[0], "sortby"):
		marked := markSortKeys(args)
		rest, ok, err = s.others.Take(marked)
		s.sorts = true
		return args[len(marked)-len(rest):], ok, err
	}
	return s.others.Take(args)
}

// markSortKeys copies the leading SORTBY with spare capacity for its MAX, and makes each property begin with @.
func markSortKeys(args [][]byte) [][]byte {
	count, _ := syntax.ParseInt(args[1])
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

// Plan resolves the properties of the steps in an index. The plan stops with [ErrStopped] once goOn returns false.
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
	loader := newRun(stage{layout: plan.stages[0].layout}, &budget{goOn: goOn, maxBytes: plan.maxBytes})
	return &HybridPlan{plan, loader}, nil
}

// begin declares the key and the scores, and sorts by the combined score. Without a LOAD, the reply has the key and
// that score. It always has the scores with an alias.
func (s *HybridSteps) begin(p *planner) {
	key, showDefaults := new(slot), len(s.loads.list) == 0
	p.place(key)
	var scores [scoreCount]*slot
	for i := range scores {
		scores[i] = new(slot)
		p.place(scores[i])
	}
	p.provided = map[string]*slot{keyProperty: key, scoreProperty: scores[CombinedScore]}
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
	p.keep(window{keys: []sortKey{{column: scores[CombinedScore].column, descending: true}}, count: maxRows})
}

// Loads reports whether the steps need the content of documents.
func (h *HybridPlan) Loads() bool {
	return slices.ContainsFunc(h.loader.sources[firstLoaded:], func(s source) bool { return s != nil })
}

// AppendLoaded appends the encoded properties of a document. It runs on the document's shard.
func (h *HybridPlan) AppendLoaded(dst []byte, content schema.Content) ([]byte, error) {
	r := h.loader
	r.open(&Document{Content: func() (schema.Content, error) { return content, nil }})
	for column := firstLoaded; column < len(r.row); column++ {
		dst = r.get(column).Append(dst)
	}
	return dst, r.err
}

// Run executes the steps on the candidates of all shards.
func (h *HybridPlan) Run(candidates []Candidate) (Result, error) {
	var unloaded []byte // stands in for Loaded if the other columns are all results of APPLY
	if !h.Loads() {
		for range len(h.loader.row) - firstLoaded {
			unloaded = value{}.Append(unloaded)
		}
	}
	// The candidates are encoded as the partial result of a single shard: see [Shard.Finish].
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
