package search

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/highlight"
	"github.com/katakv/katakv/internal/store/search/match"
	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/syntax"
)

// search is FT.SEARCH. This file has its options and reply; paging.go has its rounds.
type search struct {
	*Request
	offset, count                         int
	noContent, withSortKeys, withPayloads bool
	// columns are the fields of each document in the reply. With wholeHash, all fields of the hash follow.
	columns   []column
	wholeHash bool
	highlight *highlighting
	// load replaces the columns in a subquery of FT.HYBRID. It appends what the steps need of a document.
	load func(dst []byte, content schema.Content) ([]byte, error)

	window   window
	maxDepth int // enough even if one shard has all hits
	// margin is the number of hits before and after the page that the next round also loads.
	margin int
	total  int
	page   []*document
}

// column is a value of the document. Without a loader it is one of the hit's distances, or else its key.
type column struct {
	source   string
	name     []byte
	loader   *schema.Loader
	distance int
}

// parseSearch parses the options and the query of FT.SEARCH or FT.EXPLAIN, and returns the task, ready for its first
// round. SORTBY and the returned fields are resolved last, because they may name a vector distance that the query
// defines.
func parseSearch(r *Request) (task, error) {
	s, p, sortName := &search{Request: r, count: defaultCount}, newParser(r), ""
	for p.more() {
		switch p.nextOption() {
		case "NOCONTENT":
			s.noContent = true
		case "WITHSCORES":
			r.match.WithScores = true
		case "WITHSORTKEYS":
			s.withSortKeys = true
		case "WITHPAYLOADS":
			s.withPayloads = true
		case "LIMIT":
			s.parseLimit(p)
		case "COUNT": // sent by Valkey GLIDE
			s.offset, s.count = 0, 0
		case "RETURN":
			s.parseReturn(p)
		case "HIGHLIGHT", "SUMMARIZE":
			s.highlight = cmp.Or(s.highlight, &highlighting{Request: r, byField: map[int]highlight.Format{}})
			s.highlight.parse(p)
		case "SORTBY":
			if r.match.SortBy != nil {
				p.fail("FT.SEARCH sorts by one field; use FT.AGGREGATE for several")
			}
			sortName = p.word()
			r.match.SortBy = &match.SortBy{Descending: !p.accept("asc") && p.accept("desc")}
		case "FILTER":
			field, low, high := p.word(), p.word(), p.word()
			p.filters = append(p.filters, func() (query.Node, error) {
				return query.ParseRange(r.index, p.query.Dialect, field, low, high)
			})
		case "GEOFILTER":
			field, longitude, latitude, radius, unit := p.word(), p.word(), p.word(), p.word(), p.word()
			p.filters = append(p.filters, func() (query.Node, error) {
				return query.ParseCircle(r.index, p.query.Dialect, field, longitude, latitude, radius, unit)
			})
		default:
			p.commonOption()
		}
	}
	if err := p.finish(); err != nil {
		return nil, err
	}
	if s.highlight != nil && r.index.On == schema.JSON && p.query.Dialect >= 3 { // values are JSON arrays then
		return nil, unsupported("HIGHLIGHT or SUMMARIZE of JSON documents in dialects 3 and 4")
	}
	if err := s.resolveSort(strings.TrimPrefix(sortName, "@")); err != nil {
		return nil, err
	}
	s.resolveColumns(p.query.Dialect)
	s.guessWindow()
	// The first page of a ranking by score has the best score itself.
	r.needsBest = r.normalizes() && s.count > 0 && (s.offset > 0 || r.match.SortBy != nil || r.query.KNN != nil)
	return s, nil
}

// parseLimit parses FT.SEARCH's LIMIT. As in Redis, the last one counts, except that none undoes LIMIT 0 0.
func (s *search) parseLimit(p *parser) {
	switch offset, count := p.number(0), p.number(0); {
	case offset > 0 && count == 0:
		p.fail("LIMIT with a count of 0 needs an offset of 0")
	case s.count > 0:
		s.offset, s.count = offset, count
	}
}

// parseReturn parses FT.SEARCH's RETURN: a count, then the fields to return, each optionally with AS and a name. The
// count includes those words. RETURN 0 is the same as NOCONTENT.
func (s *search) parseReturn(p *parser) {
	fields := parser{rest: p.list(), option: p.option}
	s.noContent = s.noContent || !fields.more()
	for fields.more() {
		source := fields.word()
		name := source
		if fields.accept("as") {
			name = fields.word()
		}
		if s.addColumn(source, name); len(s.columns) > maxReturned {
			fields.fail(fmt.Sprintf("the limit is %d fields", maxReturned))
		}
	}
	p.check(fields.err)
}

func (s *search) addColumn(source, name string) {
	if !slices.ContainsFunc(s.columns, func(c column) bool { return string(c.name) == name }) {
		s.columns = append(s.columns, column{source: source, name: []byte(name)})
	}
}

// resolveSort binds the name in FT.SEARCH's SORTBY to a vector distance that the query defines, or else to a field of
// the schema. It does nothing without SORTBY.
func (s *search) resolveSort(name string) error {
	switch field, found := s.index.Field(name); {
	case s.match.SortBy == nil:
	case slices.Contains(s.query.Distances, name):
		s.match.SortBy.Distance = name
	case found && s.index.Fields[field].Type == schema.Vector:
		return unsupported("SORTBY a VECTOR field")
	case found:
		s.match.SortBy.Field = field
	default:
		return syntax.Invalidf("Property `%s` not loaded nor in schema", syntax.Printable([]byte(name)))
	}
	return nil
}

// resolveColumns decides which values FT.SEARCH returns for each document, and where each comes from: a vector distance
// of the hit, the key itself for __key, or a loader that reads the document. Without RETURN they are the distances, the
// sort field and the whole document.
func (s *search) resolveColumns(dialect int) {
	if s.columns == nil && !s.noContent {
		for _, name := range s.query.Distances {
			s.addColumn(name, name)
		}
		if by := s.match.SortBy; by != nil && by.Distance == "" {
			s.addColumn(s.index.Fields[by.Field].Name, s.index.Fields[by.Field].Name)
		}
		if s.wholeHash = s.index.On == schema.Hash; !s.wholeHash {
			s.addColumn("$", "$")
		}
	}
	for i := range s.columns {
		c := &s.columns[i]
		_, inSchema := s.index.Field(c.source)
		if c.distance = slices.Index(s.query.Distances, c.source); c.distance < 0 && (inSchema || c.source != "__key") {
			c.loader = s.index.NewLoader(c.source, dialect)
		}
	}
}

// loads reports whether shards must read the documents, because the reply shows more than keys, scores and distances.
func (s *search) loads() bool {
	if s.load != nil {
		return true
	}
	return s.wholeHash || !s.noContent && slices.ContainsFunc(s.columns, func(c column) bool { return c.loader != nil })
}

// valueOf returns one value that FT.SEARCH shows for a hit: its key, one of its vector distances, or a field of
// content, the document. found is false if the document lacks the field, or the distance is NaN.
func (s *search) valueOf(c *column, h *match.Hit, content schema.Content) (value []byte, found bool, err error) {
	switch {
	case c.loader == nil && c.distance < 0:
		return h.Key, true, nil
	case c.loader == nil:
		distance := h.Distances[c.distance]
		return strconv.AppendFloat(nil, distance, 'g', 12, 64), !math.IsNaN(distance), nil
	case !s.goOn():
		return nil, false, ErrTimeout
	case s.wholeHash: // the alias of the sort field must not hide a field of the hash
		if value, found = content.Field(string(c.name)); found {
			return value, true, nil
		}
	}
	return c.loader.Load(content)
}

// appendFields encodes the names and values that FT.SEARCH returns for one document, with any highlighting. The columns
// come first. If the whole hash is returned, its other fields follow. For a subquery of FT.HYBRID, it appends what the
// later steps need instead.
func (s *search) appendFields(e *encoder, h *match.Hit, content schema.Content) error {
	if s.load != nil {
		loaded, err := s.load(*e, content)
		*e = loaded
		return err
	}
	for _, c := range s.columns {
		value, found, err := s.valueOf(&c, h, content)
		if found && c.loader != nil && err == nil {
			value, err = s.highlight.apply(c.source, value, content)
		}
		if err != nil {
			return err
		}
		// RETURN can name one large field many times, so the size of the document is no bound.
		if found && len(*e) > katakv.MaxValueBytes {
			return katakv.Errorf(katakv.CodeTooLarge,
				"RETURN yields more than %d MiB for one document: return fewer fields", katakv.MaxValueBytes>>20)
		} else if found {
			e.bytes(c.name)
			e.bytes(value)
		}
	}
	for i := 0; s.wholeHash && i < len(content.Pairs); i += 2 {
		isColumn := slices.ContainsFunc(s.columns, func(c column) bool { return bytes.Equal(c.name, content.Pairs[i]) })
		if !isColumn && !s.index.IsAttribute(content.Pairs[i]) {
			value, err := s.highlight.apply(string(content.Pairs[i]), content.Pairs[i+1], content)
			if err != nil {
				return err
			}
			e.bytes(content.Pairs[i])
			e.bytes(value)
		}
	}
	return nil
}

// reply builds the reply of FT.SEARCH from the completed page, in version 2 or 3 of RESP: the total number of matches,
// and for each document its key and what the options ask for, in Redis's order.
func (s *search) reply(protocol int) command.Reply {
	results := newResults(protocol, int64(s.total))
	best := s.bestScore()
	for _, d := range s.page {
		results.add("id", command.BulkReply(d.Key))
		if s.match.WithScores {
			results.add("score", command.DoubleReply(s.match.Scorer.Scale(d.Score, best)))
		}
		if s.withPayloads {
			results.add("payload", command.Reply{}) // no index has a PAYLOAD_FIELD
		}
		if s.withSortKeys {
			results.add("sortkey", s.sortKeyReply(&d.Hit))
		}
		if !s.noContent {
			results.add("extra_attributes", s.fieldsReply(d))
		}
		results.endResult()
	}
	return results.reply()
}

// fieldsReply returns the fields of one result of FT.SEARCH as a map. Usually the shard has encoded them. If the reply
// needs nothing from the document itself, no shard has loaded it, and they are computed from the hit here.
func (s *search) fieldsReply(doc *document) command.Reply {
	fields := encoder(doc.fields)
	if !doc.loaded {
		_ = s.appendFields(&fields, &doc.Hit, schema.Content{}) // only distances and the key, which cannot fail
	}
	count := 0
	for d := newDecoder(fields); d.more(); d.Bytes() {
		count++
	}
	reply := command.Reply{Kind: command.ReplyMap, Array: slices.Grow([]command.Reply(nil), count)}
	for d := newDecoder(fields); d.more(); {
		reply.Array = append(reply.Array, command.BulkReply(d.Bytes()), command.BulkReply(d.Bytes()))
	}
	return reply
}

// sortKeyReply returns a hit's sort key for FT.SEARCH WITHSORTKEYS, in Redis's format: a number after #, or text after
// $. It returns a nil reply without SORTBY, or if the document has no value to sort by.
func (s *search) sortKeyReply(h *match.Hit) command.Reply {
	by := s.match.SortBy
	if by == nil || !h.SortKey.Valid {
		return command.Reply{}
	}
	marker, value := "#", syntax.FormatScore(h.SortKey.Number)
	switch field := &s.index.Fields[by.Field]; {
	case by.Distance != "":
	case field.Type != schema.Numeric:
		marker, value = "$", h.SortKey.Text
	case s.wholeHash && !field.Sortable:
		marker = "$" // Redis marks such a number as text when it returns the whole hash
	}
	return command.BulkReply(append([]byte(marker), value...))
}
