package match

import (
	"math"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/search/segment"
)

// Scorer is a ranking function of Redis 8.
type Scorer uint8

// The scorers.
const (
	BM25Std      Scorer = iota // Okapi BM25
	BM25                       // Redis's older variant, which ignores the document's length
	TFIDF                      // divided by the document's highest term frequency
	TFIDFDocNorm               // divided by the document's length
	DisMax                     // term frequencies: their sum for AND, their maximum for OR
	DocScore                   // only the document's own score
	BM25StdNorm                // BM25Std, divided by the best score
	BM25StdTanh                // BM25Std, through a hyperbolic tangent
)

var scorerNames = []string{
	"BM25STD", "BM25", "TFIDF", "TFIDF.DOCNORM", "DISMAX", "DOCSCORE", "BM25STD.NORM", "BM25STD.TANH",
}

// ParseScorer returns the scorer with a name.
func ParseScorer(name string) (Scorer, error) {
	if i := slices.Index(scorerNames, strings.ToUpper(name)); i >= 0 {
		return Scorer(i), nil
	}
	return 0, katakv.Errorf(katakv.CodeUnsupported, "scorer %.64q is not supported; use one of %s",
		name, strings.Join(scorerNames, ", "))
}

// Scaled reports whether the scorer maps the scores of BM25Std to the range from 0 to 1, in the same order. Hits have
// the scores of BM25Std then, and the caller applies [Scorer.Scale].
func (s Scorer) Scaled() bool { return s == BM25StdNorm || s == BM25StdTanh }

// Scale converts the score of a hit to the one that clients see. best is the highest score of all shards, which only
// BM25StdNorm needs. A document that was written since may exceed it.
func (s Scorer) Scale(score, best float64) float64 {
	const tanhFactor = 4
	switch {
	case s == BM25StdNorm && score > 0:
		return score / max(best, score)
	case s == BM25StdTanh:
		return math.Tanh(score / tanhFactor)
	}
	return score
}

// The parameters of BM25, in Redis's precision.
const (
	saturation         = float64(float32(1.2)) // k1
	lengthWeight       = 0.75                  // b
	legacyLengthWeight = 0.5
)

// scoring computes the scores of leaf clauses.
type scoring struct {
	scorer        Scorer
	statistics    *Statistics // nil if they cannot change the result
	averageLength float64
	noFrequencies bool

	damping float64 // BM25's addend to the term frequency, for the current document
}

// idf returns the inverse document frequency of a term, by which rare terms score higher. BM25STD uses the standard
// formula; Redis's older scorers use a base-2 logarithm, rounded down. It is 1 if the query needs no statistics.
func (s *scoring) idf(field int, term []byte) float64 {
	if s.statistics == nil {
		return 1
	}
	with := float64(max(1, s.statistics.frequencies[termKey{field, string(term)}]))
	all := max(with, float64(s.statistics.documents)) // writes may have arrived since the statistics were gathered
	if s.scorer == BM25Std {
		return math.Log(1 + (all-with+0.5)/(with+0.5))
	}
	return math.Logb(1 + (all+1)/with)
}

// term returns one term's contribution to the score of the current document, from its inverse document frequency and
// its frequency in the document. In the BM25 scorers, repetitions have diminishing returns.
func (s *scoring) term(idf float64, frequency uint32) float64 {
	f := float64(frequency)
	if s.noFrequencies {
		f = 1
	}
	switch s.scorer {
	case BM25Std:
		return idf * f * (saturation + 1) / (f + s.damping)
	case BM25:
		return idf * f / (f + s.damping)
	default:
		return idf * f
	}
}

// number returns the score of a NUMERIC or GEO clause.
func (s *scoring) number() float64 {
	if s.scorer == BM25Std {
		return 0
	}
	return s.term(1, 1)
}

// score returns the relevance of the document that root currently matches, by the formula of the query's scorer in
// Redis. r has the document's length, and its own score from SCORE or SCORE_FIELD. The BM25 scorers first set
// scoring.damping, which the term clauses below root then use.
func (s *search) score(root clause, r segment.Record) float64 {
	scoring, own := &s.scoring, float64(r.Score)
	switch scoring.scorer {
	case BM25Std:
		scoring.damping = saturation * (1 - lengthWeight + lengthWeight*float64(r.Length)/scoring.averageLength)
		return own * root.score(scoring)
	case BM25:
		scoring.damping = saturation * (1 - legacyLengthWeight + legacyLengthWeight*scoring.averageLength)
		return own * root.score(scoring) / s.distancePenalty(root)
	case TFIDF, TFIDFDocNorm:
		norm := r.MaxFrequency
		if scoring.scorer == TFIDFDocNorm {
			norm = r.Length
		}
		if norm == 0 {
			return 0
		}
		return own * root.score(scoring) / float64(norm) / s.distancePenalty(root)
	case DisMax:
		return root.score(scoring)
	default:
		return own
	}
}
