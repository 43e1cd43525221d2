package search

import (
	"errors"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/aggregate"
	"github.com/katakv/katakv/internal/store/search/expression"
	"github.com/katakv/katakv/internal/store/search/match"
	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/vector"
)

// hybrid is FT.HYBRID. This file has its rounds and scores; hybrid_options.go has its syntax.
//
// Each subquery is a search for one page: the best matches of all shards, up to the window. Every round runs both, on
// the same snapshot of each shard, until one round completes both pages. The client's node then combines the scores of
// these candidates and runs the steps.
type hybrid struct {
	*Request
	text, vectors *search
	fusion        fusion
	plan          *aggregate.HybridPlan
	result        aggregate.Result
}

// fusion says how the scores of the subqueries are computed and combined.
type fusion struct {
	window int
	linear bool
	// constant is for reciprocal rank fusion. The weights alpha and beta are for the linear combination.
	constant, alpha, beta float64
	scorer                match.Scorer
	metric                vector.Metric
}

// subquery returns the text or the vector half of FT.HYBRID, as an ordinary search for the first count matches of q.
// The two run together, so each gets a copy of the request with half of its memory. Instead of reply fields, shards
// load the properties that the later steps need. guessWindow chooses how many hits each shard lists and loads in the
// first round.
func (h *hybrid) subquery(q *query.Query, o match.Options, count int) *search {
	r := *h.Request
	r.query, r.match, r.memory.Bytes = q, o, h.memory.Bytes/2
	s := &search{Request: &r, count: count}
	if h.plan.Loads() {
		s.load = h.plan.AppendLoaded
	}
	s.guessWindow()
	return s
}

func (h *hybrid) subqueries() []*search { return []*search{h.text, h.vectors} }

// queries returns all parsed queries of a command.
func (r *Request) queries() []*query.Query {
	if h, ok := r.task.(*hybrid); ok {
		return []*query.Query{h.text.query, h.vectors.query}
	}
	return []*query.Query{r.query}
}

func (h *hybrid) encodeRound(e *encoder) {
	for _, s := range h.subqueries() {
		s.encodeRound(e)
	}
}

// answer runs both subqueries of FT.HYBRID on one shard, in the same snapshot, and returns
//
//	bytes(answer of the text search) bytes(answer of the vector search)
//
// An answer for another node must fit into one message.
func (h *hybrid) answer(d *decoder, view View) ([]byte, error) {
	// The term statistics of all shards were decoded into the request after the subquery had copied its options.
	h.text.match.Statistics = h.match.Statistics
	var e encoder
	for _, s := range h.subqueries() {
		answer, err := s.answer(d, view)
		if err != nil {
			return nil, err
		}
		e.bytes(answer)
	}
	if len(e) > maxAnswerBytes && view.Origin == nil {
		return nil, errRemoteCandidates
	}
	return e, nil
}

var errRemoteCandidates = errLargeCandidates(maxAnswerBytes, " from one shard that another node leads")

func errLargeCandidates(limit int, scope string) error {
	return katakv.Errorf(katakv.CodeTooLarge,
		"the candidates of FT.HYBRID exceed %d MiB%s: lower WINDOW, or load fewer fields", limit>>20, scope)
}

// receive processes one round of the shards' answers to FT.HYBRID, on the client's node. If the round completes the
// best matches of both the text and the vector search, it fuses their scores, runs the remaining steps and reports
// done. Otherwise both searches run again, so that both lists come from the same snapshot of each shard.
func (h *hybrid) receive(answers [][]byte) (done bool, err error) {
	var texts, vectors [][]byte
	for _, answer := range answers {
		d := newDecoder(answer)
		if texts, vectors = append(texts, d.Bytes()), append(vectors, d.Bytes()); d.Failed {
			return false, errMalformed
		}
	}
	textDone, err := h.receivePage(h.text, texts)
	if err != nil {
		return false, err
	}
	vectorsDone, err := h.receivePage(h.vectors, vectors)
	done = textDone && vectorsDone
	if done && err == nil {
		h.result, err = h.plan.Run(h.fusion.combine(h.text.page, h.vectors.page))
	}
	h.text.page, h.vectors.page = nil, nil // they alias the answers
	return done, err
}

// receivePage passes the shards' answers to one subquery of FT.HYBRID, and reports whether its list of best matches is
// complete. It rewords errors about size, whose advice would name options of FT.SEARCH.
func (h *hybrid) receivePage(s *search, answers [][]byte) (done bool, err error) {
	s.shards = h.shards
	done, err = s.receive(answers)
	switch refusal, ok := errors.AsType[*katakv.Error](err); {
	case refusal == errLargeAnswer:
		err = errRemoteCandidates
	case ok && refusal.Code == katakv.CodeTooLarge:
		err = errLargeCandidates(s.memory.Bytes, " in one subquery")
	}
	return done, err
}

// combine fuses the best text matches and the nearest vectors of FT.HYBRID, each sorted best first, into one candidate
// for each key. A candidate's combined score is a sum over the lists that have it: of 1/(constant+rank) for reciprocal
// rank fusion, or of the weighted score for LINEAR. It also keeps its score from each list.
func (f *fusion) combine(texts, vectors []*document) []aggregate.Candidate {
	candidates := make([]aggregate.Candidate, 0, len(texts)+len(vectors))
	positions := make(map[string]int, len(texts))
	add := func(d *document, rank, subquery int, score, weight float64) {
		at, found := positions[string(d.Key)]
		if !found {
			at, positions[string(d.Key)] = len(candidates), len(candidates)
			candidates = append(candidates, aggregate.Candidate{Key: d.Key, Loaded: d.fields})
		}
		scores, addend := &candidates[at].Scores, 1/(f.constant+float64(rank))
		if f.linear {
			addend = weight * score
		}
		sum, _ := scores[aggregate.CombinedScore].Float()
		scores[subquery], scores[aggregate.CombinedScore] = expression.Number(score), expression.Number(sum+addend)
	}
	for i, d := range texts {
		add(d, i+1, aggregate.TextScore, f.scorer.Scale(d.Score, texts[0].Score), f.alpha)
	}
	for i, d := range vectors {
		add(d, i+1, aggregate.VectorScore, similarity(f.metric, d.Distances[0]), f.beta)
	}
	return candidates
}

// similarity converts a vector distance to the score that FT.HYBRID combines with the text score. It is 1 for a
// distance of 0 and falls as the distance grows. It stays between 0 and 1, except for the inner product of vectors that
// are not normalized.
func similarity(metric vector.Metric, distance float64) float64 {
	switch {
	case math.IsInf(distance, 1): // undefined
		return 0
	case metric == vector.L2:
		return 1 / (1 + distance)
	}
	// A cosine distance ranges from 0 to 2.
	return 1 - distance/2
}

// reply has the same shape in both protocols. The caller appends execution_time.
func (h *hybrid) reply(int) command.Reply {
	return record{}.with("total_results", command.IntReply(h.result.Total)).
		with("results", array(h.result.Rows...)).with("warnings", array()).reply()
}
