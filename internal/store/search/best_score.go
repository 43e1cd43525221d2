package search

import (
	"slices"

	"github.com/katakv/katakv/internal/store/search/match"
)

// BM25STD.NORM divides by the best score of all matches, whichever of them the reply shows. A round between the
// statistics and the task finds it.

type bestScore struct {
	known bool
	score float64
}

// normalizes reports whether the result depends on the best score.
func (r *Request) normalizes() bool { return r.match.WithScores && r.match.Scorer == match.BM25StdNorm }

func (r *Request) lacksBest() bool { return r.needsBest && !r.best.known }

// answerBest returns a shard's hit with the best score. For KNN it returns all hits, because only the K nearest of all
// shards count.
func (r *Request) answerBest(view View) ([]byte, error) {
	o := r.match
	o.SortBy, o.Limit = nil, 1
	_, hits, err := match.Run(view.Segments, r.query, o, r.goOn)
	var e encoder
	for i := range hits {
		e.hit(&hits[i])
	}
	return e, err
}

// receiveBest merges the results of [Request.answerBest] on the client's node.
func (r *Request) receiveBest(answers [][]byte) error {
	var hits []*match.Hit
	for _, answer := range answers {
		for d := newDecoder(answer); d.more(); {
			if hits = append(hits, new(d.hit(len(r.query.Distances)))); d.Failed {
				return errMalformed
			}
		}
		if knn := r.query.KNN; knn != nil && len(hits) > knn.K {
			slices.SortFunc(hits, match.CompareNearest)
			hits = hits[:knn.K]
		}
		if len(hits) > r.memory.maxHits() {
			return errLargeResult(r.memory.Bytes)
		}
	}
	r.best.known = true
	for _, h := range hits {
		r.best.score = max(r.best.score, h.Score)
	}
	return nil
}

// bestScore returns the best score that FT.SEARCH has seen, on its page or in the round for that purpose.
func (s *search) bestScore() float64 {
	best := s.best.score
	for _, d := range s.page {
		best = max(best, d.Score)
	}
	return best
}
