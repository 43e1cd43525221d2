package query

import (
	"math"
	"regexp"
	"strings"

	"github.com/katakv/katakv/internal/store/geo"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/syntax"
)

// ParseRange parses the arguments of FT.SEARCH's option FILTER.
func ParseRange(ix *schema.Index, dialect int, field, low, high string) (Node, error) {
	p := &parser{scanner: scanner{legacy: dialect < 2}, index: ix}
	n := p.between(fieldName{name: field}, p.optionBound(low), p.optionBound(high))
	return n, p.err
}

// ParseCircle parses the arguments of FT.SEARCH's option GEOFILTER.
func ParseCircle(ix *schema.Index, dialect int, field, longitude, latitude, radius, unit string) (Node, error) {
	p := &parser{scanner: scanner{legacy: dialect < 2}, index: ix}
	x, y := p.optionBound(longitude), p.optionBound(latitude)
	n := p.circle(fieldName{name: field}, x, y, p.parseBound(radius), unit)
	return n, p.err
}

// optionBound parses a number in FILTER or GEOFILTER. In dialect 1, an empty one is zero.
func (p *parser) optionBound(word string) bound {
	if word == "" && p.legacy {
		return bound{}
	}
	return p.parseBound(word)
}

// bound is one end of a range.
type bound struct {
	value     float64
	exclusive bool
}

// parseBound converts the text of a numeric bound. A leading ( makes it exclusive, as in `(5`.
func (p *parser) parseBound(word string) bound {
	number, exclusive := strings.CutPrefix(word, "(")
	value, ok := syntax.ParseDouble([]byte(number))
	if !ok {
		p.invalid("Syntax error: Invalid numeric value (%s)", printable(word))
	}
	return bound{value, exclusive}
}

// bound parses one end of a numeric range: an optional ( for exclusive, an optional sign, and a number or $parameter.
// The parenthesis and the sign are read here so that they can also precede a parameter, as in `-$n`.
func (p *parser) bound() bound {
	p.skipCommas()
	exclusive := p.cut("(")
	negative := !p.cut("+") && p.cut("-")
	b := p.parseBound(p.numberText())
	if negative {
		b.value = 0 - b.value // Unlike negation, this never gives -0.
	}
	b.exclusive = b.exclusive || exclusive
	return b
}

var numberBeforeClause = regexp.MustCompile(`^[0-9.]+(?:[eE][-+]?[0-9]+)?[-~]`)

// numberText is like argument, but a number also ends where a negated or optional clause begins, as in @a==1-@b==2.
func (p *parser) numberText() string {
	p.skipCommas()
	if n := len(numberBeforeClause.FindString(p.rest)); n > 0 {
		return p.word(n - 1)
	}
	return p.argument()
}

func (p *parser) number() float64 {
	b := p.bound()
	if b.exclusive {
		p.syntaxError()
	}
	return b.value
}

// brackets parses the rest of a clause after `@field:[`. Unless it is a VECTOR_RANGE, the number of arguments decides
// its type: one is a numeric equality, two are a numeric range, and four are the longitude, latitude, radius and unit
// of a geo query.
func (p *parser) brackets(name fieldName) Node {
	defer p.expect(']')
	if p.keyword("VECTOR_RANGE") {
		return p.vectorRange(name)
	}
	closes := func() bool {
		p.skipCommas()
		return strings.HasPrefix(p.rest, "]")
	}
	first := p.bound()
	if closes() && !first.exclusive {
		return p.between(name, first, first)
	}
	second := p.bound()
	if closes() {
		return p.between(name, first, second)
	}
	return p.circle(name, first, second, p.bound(), p.argument())
}

// comparison parses a numeric comparison after a field name, such as `>= 5` in `@n >= 5`, and returns it as a range. It
// returns nil if no operator follows, and always in dialect 1, which has no comparisons.
func (p *parser) comparison(name fieldName) Node {
	equal := func() Node {
		b := bound{value: p.number()}
		return p.between(name, b, b)
	}
	switch p.skipSpace(); {
	case p.legacy:
	case p.cut("=="):
		return equal()
	case p.cut("!="):
		return &Not{equal()}
	case p.cut(">"):
		return p.between(name, bound{exclusive: !p.cut("="), value: p.number()}, bound{value: math.Inf(1)})
	case p.cut("<"):
		return p.between(name, bound{value: math.Inf(-1)}, bound{exclusive: !p.cut("="), value: p.number()})
	}
	return nil
}

// between returns the query node for a range of a NUMERIC field. A Range is inclusive, so an exclusive bound is moved
// inward to the adjacent float64.
func (p *parser) between(name fieldName, low, high bound) Node {
	field, ok := p.field(name, schema.Numeric)
	// Equal bounds need their own check, because Nextafter cannot move beyond an infinity.
	if !ok || low.value == high.value && (low.exclusive || high.exclusive) {
		return &None{}
	}
	if low.exclusive {
		low.value = math.Nextafter(low.value, math.Inf(1))
	}
	if high.exclusive {
		high.value = math.Nextafter(high.value, math.Inf(-1))
	}
	return &Range{field, low.value, high.value}
}

// circle validates the arguments of a geo radius query, and returns its node with the radius in meters. The numbers
// were parsed as range bounds, so an exclusive one is rejected here.
func (p *parser) circle(name fieldName, longitude, latitude, radius bound, unit string) Node {
	meters, known := geo.Unit(unit)
	switch {
	case !known:
		p.invalid("Invalid GeoFilter unit")
	case math.Abs(longitude.value) > 180 || math.Abs(latitude.value) > 90 || longitude.exclusive || latitude.exclusive:
		p.invalid("Invalid GeoFilter lat/lon")
	case radius.value <= 0 || radius.exclusive:
		p.invalid("Invalid GeoFilter radius")
	}
	field, ok := p.field(name, schema.Geo)
	if !ok {
		return &None{}
	}
	return &Circle{field, schema.Point{Longitude: longitude.value, Latitude: latitude.value}, radius.value * meters}
}
