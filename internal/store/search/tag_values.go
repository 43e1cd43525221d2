package search

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/match"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/syntax"
)

// tagValues is FT.TAGVALS.
type tagValues struct {
	*Request
	field int
	tags  [][]byte
}

// parseTagValues parses FT.TAGVALS, which lists the distinct values of a TAG field. Its errors have Redis's wording.
func parseTagValues(r *Request) (task, error) {
	field, found := r.index.Field(string(r.args[2]))
	switch {
	case !found:
		return nil, syntax.Invalidf("No such field")
	case r.index.Fields[field].Type != schema.Tag:
		return nil, syntax.Invalidf("Not a tag field")
	}
	return &tagValues{Request: r, field: field}, nil
}

func (*tagValues) encodeRound(*encoder) {}

// answer returns one shard's share of FT.TAGVALS: the encoded list of the field's distinct tags.
func (t *tagValues) answer(_ *decoder, view View) ([]byte, error) {
	terms := 0
	for _, live := range view.Segments {
		terms += live.Tags(t.field).Len()
	}
	err := view.Holding.holdResults(terms * hitBytes)
	if err != nil {
		return nil, err
	}
	tags, err := match.TagValues(view.Segments, t.field, t.goOn)
	var e encoder
	e.count(len(tags))
	for _, tag := range tags {
		e.bytes([]byte(tag))
		if len(e) > t.memory.Bytes {
			return nil, errLongKeys
		}
	}
	return e, err
}

// receive merges the shards' tags for FT.TAGVALS into one sorted list without duplicates. It removes duplicates after
// each answer, so that the memory limit counts distinct tags, and fails early.
func (t *tagValues) receive(answers [][]byte) (done bool, err error) {
	for _, answer := range answers {
		d := newDecoder(answer)
		t.tags = append(t.tags, d.list()...)
		slices.SortFunc(t.tags, bytes.Compare)
		if t.tags = slices.CompactFunc(t.tags, bytes.Equal); len(t.tags) > t.memory.maxHits() {
			return false, katakv.Errorf(katakv.CodeTooLarge,
				"the field has more than %d tags: use FT.AGGREGATE with a narrower query", t.memory.maxHits())
		}
		err = cmp.Or(err, d.err())
	}
	return true, err
}

func (t *tagValues) reply(int) command.Reply {
	return command.Reply{Kind: command.ReplySet, Array: command.TextsReply(t.tags).Array}
}
