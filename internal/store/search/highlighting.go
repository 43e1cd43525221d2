package search

import (
	"cmp"
	"errors"

	"github.com/katakv/katakv/internal/store/search/highlight"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/syntax"
)

// highlighting has the HIGHLIGHT and SUMMARIZE options of a search. A nil one changes nothing.
type highlighting struct {
	*Request
	// byField has the options with FIELDS. all applies to every TEXT field, unless byField has the same option.
	byField     map[int]highlight.Format
	all         highlight.Format
	highlighter *highlight.Highlighter // made at first use
}

// parse parses one HIGHLIGHT or SUMMARIZE option of FT.SEARCH. With FIELDS it applies to those fields, and otherwise to
// all TEXT fields. It is merged with earlier options, so that a field can be both highlighted and summarized.
func (h *highlighting) parse(p *parser) {
	var fields [][]byte
	if p.accept("fields") {
		fields = p.list()
	}
	var option highlight.Format
	if p.option == "HIGHLIGHT" {
		if option.Tags = new(highlight.DefaultTags); p.accept("tags") {
			option.Tags.Open, option.Tags.Close = p.word(), p.word()
		}
	} else {
		option.Summary = parseSummary(p)
	}
	if len(fields) == 0 {
		h.all = override(h.all, option)
	}
	for _, name := range fields {
		number, found := h.index.Field(string(name))
		if !found {
			p.check(syntax.Invalidf("Property `%s` is not in schema", syntax.Printable(name)))
		}
		h.byField[number] = override(h.byField[number], option)
	}
}

// parseSummary parses the FRAGS, LEN and SEPARATOR arguments of FT.SEARCH's SUMMARIZE, in any order. It stops before
// the first other argument, and keeps the defaults for those that are absent.
func parseSummary(p *parser) *highlight.Summary {
	for s := highlight.DefaultSummary; ; {
		switch {
		case p.accept("frags"):
			s.Fragments = p.number(0)
		case p.accept("len"):
			s.Words = p.number(0)
		case p.accept("separator"):
			s.Separator = p.word()
		default:
			return &s
		}
	}
}

func override(base, by highlight.Format) highlight.Format {
	return highlight.Format{Tags: cmp.Or(by.Tags, base.Tags), Summary: cmp.Or(by.Summary, base.Summary)}
}

// apply returns a field's value with FT.SEARCH's HIGHLIGHT and SUMMARIZE applied. source is the name or the path of the
// field. content is the whole document, which determines the language for stemming. The value is unchanged if h is nil,
// or if it is not of a TEXT field with such an option.
func (h *highlighting) apply(source string, value []byte, content schema.Content) ([]byte, error) {
	if h == nil {
		return value, nil
	}
	for number := range h.index.Fields {
		f, format := &h.index.Fields[number], override(h.all, h.byField[number])
		if f.Type != schema.Text || f.Name != source && f.Path != source || format == (highlight.Format{}) {
			continue
		}
		if h.highlighter == nil {
			h.highlighter = highlight.New(h.index, h.query.Root, h.goOn)
		}
		shown, err := h.highlighter.Format(number, h.index.LanguageOf(content), value, format)
		if errors.Is(err, highlight.ErrStopped) {
			err = ErrTimeout
		}
		return shown, err
	}
	return value, nil
}
