package search

import (
	"math"
	"slices"
	"sort"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/search/match"
)

// Any shard may hold any part of a page, but loading offset+count documents on each would be wasteful. So in each round
// a shard lists the keys of its best hits, and loads only those in a window. The search is done when the merged list
// reaches the end of the page, and all hits on the page are loaded.
//
// Keys are spread by hash, so the first round guesses each shard's share, which almost always completes a first page.
// Otherwise the next window is bounded by the hits at the two ends of the page. Writes may move the page out of it
// meanwhile. The margin around the page then grows with each round, so the search ends however busy the index is.

// listedBytes is the usual size of an encoded hit, rounded up.
const listedBytes = 64

// window tells a shard which hits to list and which to load.
type window struct {
	depth int // how many to list
	// A hit is loaded if from <= its rank in the shard < to, and first <= it <= last. A nil hit is no bound.
	from, to    int
	first, last *match.Hit
	// A shard may load shardBytes, or documentBytes for each of its hits in the window if that is more.
	shardBytes, documentBytes int
}

// document is a hit that a shard has listed.
type document struct {
	match.Hit
	loaded bool
	fields []byte
	// endsList marks the last hit of a shard that has more. The merged list is complete only up to here.
	endsList bool
}

// ranking returns the order in which shards list hits.
func (s *search) ranking() func(a, b *match.Hit) int {
	if s.query.KNN != nil {
		return match.CompareNearest
	}
	return match.Order(s.query, s.match)
}

// reorders reports whether a KNN query returns its K nearest neighbors in another order than by ascending distance: by
// SORTBY, or by score. The client's node must then select all K first, and sort them again.
func (s *search) reorders() bool {
	knn, by := s.query.KNN, s.match.SortBy
	if by == nil {
		return knn != nil && s.match.WithScores
	}
	return knn != nil && (by.Distance != knn.As || by.Descending)
}

// pageRange returns the range [from, to) of the merged hits of all shards that the requested page (LIMIT) needs, if
// there are total matches. If KNN results are sorted again by something other than distance, it needs all of them.
func (s *search) pageRange(total int) (from, to int) {
	switch {
	case s.count == 0 || s.offset >= total:
		return 0, 0
	case s.reorders():
		return 0, total
	}
	return s.offset, min(s.offset+s.count, total)
}

// capped limits a number of matches to the K of a KNN query.
func (s *search) capped(total int) int {
	if s.query.KNN != nil {
		return min(total, s.query.KNN.K)
	}
	return total
}

// limitHits sets how many hits a shard ranks. KNN has its own limit, and a second one would only cause scoring.
func (s *search) limitHits(n int) {
	if s.query.KNN == nil {
		s.match.Limit = n
	}
}

// guessWindow chooses how many of its best hits each shard lists in the first round of FT.SEARCH, and for which of them
// it also loads the document. Keys are spread by hash, so a shard rarely holds much more than its even share of the top
// hits. A wrong guess only costs another round.
func (s *search) guessWindow() {
	from, to := s.pageRange(s.capped(math.MaxInt))
	to = min(to, s.memory.maxHits())
	mean := float64(to) / float64(s.shards)
	share := min(to, int(mean+3*math.Sqrt(mean))+2) // three standard deviations above the mean
	// Later rounds may deepen the lists up to the end of the page. limitHits sets how many hits a shard ranks.
	s.maxDepth = to
	s.limitHits(to)
	s.window = window{depth: min(to, share+share/4+defaultCount), shardBytes: s.memory.Bytes / s.shards}
	// A single shard knows exactly which hits are on the page. Several shards load their shares only if the page is
	// near the top. For a deeper page most of those loads would be wasted, so the first round only lists hits.
	switch {
	case !s.loads():
	case s.shards == 1 && !s.reorders():
		s.window.from, s.window.to = from, to
	case to <= 2*max(s.count, defaultCount):
		s.window.to = share
	}
}

// encodeRound appends the parameters of the next round of FT.SEARCH to the message for all shards: how many hits each
// shard lists, for which of them it loads the document, and its memory limits. decodeWindow reads them.
func (s *search) encodeRound(e *encoder) {
	w := &s.window
	for _, n := range []int{w.depth, w.from, w.to, w.shardBytes, w.documentBytes} {
		e.count(n)
	}
	for _, bound := range []*match.Hit{w.first, w.last} {
		if e.flag(bound != nil) {
			e.hit(bound)
		}
	}
}

// decodeWindow reads, on a shard, the parameters of one round of FT.SEARCH: how many hits to list, and the ranks,
// memory limits and optional first and last hit that bound the documents to load.
func (s *search) decodeWindow(d *decoder) window {
	bound := func() *match.Hit {
		if d.flag() {
			return new(d.hit(len(s.query.Distances)))
		}
		return nil
	}
	return window{
		depth: d.count(), from: d.count(), to: d.count(), shardBytes: d.count(), documentBytes: d.count(),
		first: bound(), last: bound(),
	}
}

// answer runs one round of FT.SEARCH on one shard. It lists the shard's best hits, but loads the fields only of those
// in the message's window, which the client's node expects to be on the page. It stops loading at the memory limit, or
// at the size limit of a message to another node, and says so at the end of the answer:
//
//	count(matches) count(hits) {hit flag [bytes(fields)]}* flag(some documents did not fit) [flag(into a message)]
func (s *search) answer(d *decoder, view View) ([]byte, error) {
	w, order := s.decodeWindow(d), s.ranking()
	if d.Failed {
		return nil, d.err()
	}
	s.limitHits(w.depth)
	rankedBytes := hitBytes * min(w.depth, view.entries())
	err := view.Holding.holdResults(rankedBytes)
	if err != nil {
		return nil, err
	}
	total, hits, err := match.Run(view.Segments, s.query, s.match, s.goOn)
	if err != nil {
		return nil, err
	}
	hits = hits[:min(len(hits), w.depth)]
	from := sort.Search(len(hits), func(i int) bool {
		return i >= w.from && (w.first == nil || order(&hits[i], w.first) >= 0)
	})
	to := sort.Search(len(hits), func(i int) bool { return i >= w.to || w.last != nil && order(&hits[i], w.last) > 0 })
	capacity := max(w.shardBytes, (to-from)*w.documentBytes)
	limitedByMessage := view.Origin == nil && capacity > maxAnswerBytes
	if limitedByMessage {
		capacity = maxAnswerBytes
	}

	var e, fields encoder
	e.count(total)
	e.count(len(hits))
	excess := 0 // of long keys and sort keys, beyond the memory that each hit is assumed to take
	for i := range hits {
		excess += max(len(hits[i].Key)+len(hits[i].SortKey.Text)-hitBytes, 0)
		if excess > s.memory.Bytes {
			return nil, errLongKeys
		}
		expected := len(e)
		wanted := from <= i && i < to && capacity >= 0
		if wanted {
			if !s.goOn() {
				return nil, ErrTimeout
			}
			content, err := view.load(hits[i].Key)
			if err != nil {
				return nil, err
			}
			fields = fields[:0]
			if err := s.appendFields(&fields, &hits[i], content); err != nil {
				return nil, err
			}
			if capacity -= len(fields); i == from { // growing step by step would copy a large answer five times
				expected += min(capacity+len(fields), (to-from)*len(fields)*9/8) + (len(hits)-i)*listedBytes
			}
		}
		err := view.Holding.holdResults(rankedBytes + answerCopies*expected)
		if err != nil {
			return nil, err
		}
		e = slices.Grow(e, expected-len(e))
		if e.hit(&hits[i]); e.flag(wanted && capacity >= 0) {
			e.bytes(fields)
		}
	}
	if e.flag(capacity < 0) {
		e.flag(limitedByMessage)
	}
	return e, nil
}

// merge decodes the shards' answers to one round of FT.SEARCH, sets s.total, and returns their hits in ranking order.
// overflow is the error for a size limit that has kept a shard from loading documents, if any. The caller decides
// whether that matters.
func (s *search) merge(answers [][]byte) (ranked []*document, overflow, err error) {
	s.total = 0
	for _, answer := range answers {
		d := newDecoder(answer)
		total := d.count()
		listed := make([]document, min(d.count(), len(answer)))
		for i := range listed {
			doc := &listed[i]
			doc.Hit, doc.endsList = d.hit(len(s.query.Distances)), i == len(listed)-1 && total > len(listed)
			if doc.loaded = d.flag(); doc.loaded {
				doc.fields = d.Bytes()
			}
			ranked = append(ranked, doc)
		}
		if s.total = s.capped(s.total + total); d.flag() {
			if overflow = errLargeResult(s.memory.Bytes); d.flag() {
				overflow = errLargeAnswer
			}
		}
		if d.Failed || len(listed) != min(total, s.window.depth) {
			return nil, nil, errMalformed
		}
	}
	sortDocuments(ranked, s.ranking())
	// After the last listed hit of a shard that has more, its unlisted hits could be missing from the order.
	if end := slices.IndexFunc(ranked, func(d *document) bool { return d.endsList }); end >= 0 {
		ranked = ranked[:end+1]
	}
	return ranked, overflow, nil
}

func sortDocuments(documents []*document, order func(a, b *match.Hit) int) {
	slices.SortFunc(documents, func(a, b *document) int { return order(&a.Hit, &b.Hit) })
}

// receive merges one round of the shards' answers to FT.SEARCH, on the client's node. It reports done if the merged
// hits cover the requested page and all documents on it are loaded. Otherwise it sets the window for another round:
// longer lists of hits, or the loading of the hits around the page.
func (s *search) receive(answers [][]byte) (done bool, err error) {
	ranked, overflow, err := s.merge(answers)
	from, to := s.pageRange(s.total)
	switch {
	case err != nil:
		return false, err
	case to > s.memory.maxHits():
		s.ExpectedBytes = to * hitBytes
		if s.loads() {
			s.ExpectedBytes += (to - from) * resultBytes
		}
		return false, katakv.Errorf(katakv.CodeTooLarge,
			"LIMIT reaches beyond the first %d matches: page by ranges of a NUMERIC field", s.memory.maxHits())
	case to > len(ranked): // some shard holds more than its share
		s.window.depth = min(4*s.window.depth, s.maxDepth)
		return false, nil
	}
	page := ranked[from:to]
	// The K nearest of all shards are known now, and can be put into the requested order.
	if s.reorders() && to > 0 {
		page = slices.Clone(page)
		sortDocuments(page, match.Order(s.query, s.match))
		page = page[s.offset:min(s.offset+s.count, to)]
	}
	switch {
	case !s.loads() || !slices.ContainsFunc(page, func(d *document) bool { return !d.loaded }):
		s.page = page
		return true, s.checkReply()
	// A size limit is final if the shards were asked for just the page, or if the caller can retry with more memory.
	// Otherwise it may be due to the first round's guess.
	case overflow != nil && (s.margin > 0 || s.shards == 1 && !s.reorders() || s.memory.Provisional):
		return false, overflow
	}
	s.loadAround(ranked, from, to)
	return false, nil
}

// checkReply asks for more memory if the structure of the reply would exceed the limit. For documents with short
// fields, it is several times as large as the shards' answers.
func (s *search) checkReply() error {
	if !s.memory.Provisional || s.load != nil { // FT.HYBRID counts its own rows
		return nil
	}
	size := 0
	for _, doc := range s.page {
		for d := newDecoder(doc.fields); d.more(); d.Bytes() {
			size += fieldBytes
		}
	}
	if size > s.memory.Bytes {
		s.ExpectedBytes = size
		return errLargeResult(s.memory.Bytes)
	}
	return nil
}

// loadAround makes the next round of FT.SEARCH load the documents of the page, ranked[from:to], and of a margin around
// it. Shards do not know the merged ranks, so the window is bounded by the hits at its two ends. Concurrent writes can
// shift the page between rounds. The margin therefore grows with each call, so that the search ends.
func (s *search) loadAround(ranked []*document, from, to int) {
	w := &s.window
	s.margin = min(8*s.margin+1, s.memory.maxHits())
	w.from, w.to, w.first, w.last = 0, s.memory.maxHits(), nil, nil
	w.documentBytes = s.memory.Bytes / (to - from + 2*s.margin)
	if from > s.margin {
		w.first = &ranked[from-s.margin].Hit
	}
	if to+s.margin <= len(ranked) {
		w.last = &ranked[to+s.margin-1].Hit
	} else if s.margin == 1 {
		w.last = &ranked[to-1].Hit
	}
}
