package search

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/search/match"
	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/text"
	"github.com/katakv/katakv/internal/store/syntax"
)

// parser reads the options that follow a query. It keeps the first error.
type parser struct {
	request *Request
	rest    [][]byte
	option  string // the current one, in upper case
	err     error

	query   query.Options
	filters []func() (query.Node, error) // parsed once the dialect is known
}

func newParser(r *Request) *parser {
	return &parser{request: r, rest: r.args[3:], query: query.Options{Dialect: DefaultDialect}}
}

func (p *parser) more() bool      { return p.err == nil && len(p.rest) > 0 }
func (p *parser) check(err error) { p.err = cmp.Or(p.err, err) }

func (p *parser) fail(why string) {
	p.check(syntax.Invalidf("Bad arguments for %s: %s", p.option, why))
}

func (p *parser) nextOption() string {
	p.option = strings.ToUpper(p.word())
	return p.option
}

// take consumes the next n arguments of a search command. If fewer are left, it records an error and returns nil.
func (p *parser) take(n int) (args [][]byte) {
	if n > len(p.rest) {
		p.fail("an argument is missing")
		return nil
	}
	args, p.rest = p.rest[:n], p.rest[n:]
	return args
}

func (p *parser) word() string {
	if args := p.take(1); args != nil {
		return string(args[0])
	}
	return ""
}

// accept consumes the next argument if it is the keyword, which is given in lower case.
func (p *parser) accept(keyword string) bool {
	return len(p.rest) > 0 && syntax.EqualFold(p.rest[0], keyword) && p.take(1) != nil
}

// number reads an integer. Huge ones, with which clients mean "no limit", are lowered so that sums cannot overflow.
func (p *parser) number(least int) int {
	n, ok := syntax.ParseWholeNumber([]byte(p.word()))
	if !ok || n < int64(least) {
		p.fail(fmt.Sprintf("expected an integer of at least %d", least))
		return least
	}
	return int(min(n, math.MaxInt32))
}

// list reads a count, and as many arguments.
func (p *parser) list() [][]byte { return p.take(p.number(0)) }

// commonOption parses the current option, p.option, if FT.SEARCH and FT.AGGREGATE share it. It records an error for an
// unsupported or unknown option. Options that cannot change the result here are accepted and ignored.
func (p *parser) commonOption() {
	var err error
	switch r := p.request; p.option {
	case "VERBATIM":
		p.query.Verbatim = true
	case "NOSTOPWORDS":
		p.query.NoStopwords = true
	case "INORDER":
		p.query.InOrder = true
	case "SLOP":
		p.slop()
	case "LANGUAGE":
		p.query.Language, err = text.ParseLanguage(p.word())
	case "SCORER":
		r.match.Scorer, err = match.ParseScorer(p.word())
	case "INKEYS":
		r.match.InKeys = p.list()
	case "INFIELDS":
		p.query.InFields = nil
		for _, name := range p.list() {
			p.query.InFields = append(p.query.InFields, string(name))
		}
	case "PARAMS":
		p.parameters()
	case "DIALECT":
		if p.query.Dialect = p.number(1); p.query.Dialect > placement.MaxSearchDialect {
			p.fail(fmt.Sprintf("the highest dialect is %d", placement.MaxSearchDialect))
		}
	case "TIMEOUT":
		r.Timeout = min(cmp.Or(time.Duration(p.number(0))*time.Millisecond, maxTimeout), maxTimeout)
	case "WITHCOUNT", "WITHOUTCOUNT": // the count is always exact
	case "ALLSHARDS", "SOMESHARDS", "CONSISTENT", "INCONSISTENT": // Valkey's; the result is always complete
	case "FORMAT":
		if !p.accept("string") {
			err = unsupported("FORMAT " + syntax.Printable([]byte(p.word())))
		}
	case "HIGHLIGHT", "SUMMARIZE", "EXPLAINSCORE", "EXPANDER", "PAYLOAD", "WITHRAWIDS", "BM25STD_TANH_FACTOR":
		err = unsupported(p.option)
	default:
		err = syntax.Invalidf("Unknown argument `%s`", syntax.Printable(r.args[len(r.args)-len(p.rest)-1]))
	}
	p.check(err)
}

// slop reads the argument of SLOP. As in Redis, a fraction is dropped, and a negative number means any distance.
func (p *parser) slop() {
	if n, ok := syntax.ParseDouble([]byte(p.word())); !ok {
		p.fail("expected a number")
	} else if n > -1 {
		p.query.Slop = new(int(min(n, math.MaxInt32)))
	}
}

func unsupported(option string) error {
	return katakv.Errorf(katakv.CodeUnsupported, "%s is not supported: omit it", option)
}

// parameters parses PARAMS: a count, then the names and values that a query refers to as $name. It rejects a second
// PARAMS, an odd count and a duplicate name.
func (p *parser) parameters() {
	pairs := p.list()
	if len(pairs)%2 != 0 || p.query.Params != nil {
		p.fail("give it once, with pairs of name and value")
		return
	}
	p.query.Params = make(map[string][]byte, len(pairs)/2)
	for pair := range slices.Chunk(pairs, 2) {
		if _, repeated := p.query.Params[string(pair[0])]; repeated {
			p.check(syntax.Invalidf("Duplicate parameter `%s`", syntax.Printable(pair[0])))
		}
		p.query.Params[string(pair[0])] = pair[1]
	}
}

// finish parses the query text of a search command, and returns the first error of the whole command. It runs after the
// options, because DIALECT, PARAMS and others change the query's meaning. The conditions of FILTER and GEOFILTER
// options are added to the query.
func (p *parser) finish() error {
	r := p.request
	if r.query != nil { // parsed before, with its filters, and shared: see [View.parse]
		return p.err
	}
	if p.err == nil {
		r.query, p.err = query.Parse(string(r.args[2]), r.index, p.query)
	}
	var conditions []query.Node
	for _, parse := range p.filters {
		filter, err := parse()
		conditions = append(conditions, filter)
		p.check(err)
	}
	if p.err == nil && conditions != nil {
		r.query.Root = &query.And{Children: append(conditions, r.query.Root)}
	}
	return p.err
}
