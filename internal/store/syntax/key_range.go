package syntax

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyrange"
)

// rangePrefixAt is the position of the prefix in the commands on ranges. Options follow it.
const rangePrefixAt = 2

// rangeWords returns a KATA command on a range. Its prefix is as long as possible, because that routes the command.
func rangeWords(name string, r keyrange.Range) [][]byte {
	words := [][]byte{[]byte("KATA"), []byte(name), r.CommonPrefix()}
	words = appendKeyOption(words, "FROM", r.From)
	return appendKeyOption(words, "TO", r.To)
}

func appendKeyOption(words [][]byte, name string, key []byte) [][]byte {
	if key == nil {
		return words
	}
	return append(words, []byte(name), key)
}

// RangeCommand returns the KATA RANGE for a query, with packed records.
func RangeCommand(q *keyrange.Query) [][]byte {
	words := appendKeyOption(rangeWords("RANGE", q.Range), "AFTER", q.After)
	switch q.Order {
	case keyrange.Descending:
		words = append(words, []byte("REVERSE"))
	case keyrange.Stored:
		words = append(words, []byte("UNORDERED"))
	}
	if q.Limit > 0 {
		words = append(words, []byte("LIMIT"), Number(q.Limit))
	}
	if q.KeysOnly {
		words = append(words, []byte("NOVALUES"))
	}
	return append(words, []byte("PACKED"))
}

// DelRangeCommand returns the KATA DELRANGE for a range that has passed [keyrange.Range.CheckDeletion]. With onlyCheck,
// the command deletes nothing.
func DelRangeCommand(r keyrange.Range, onlyCheck bool) [][]byte {
	words := rangeWords("DELRANGE", r)
	if onlyCheck {
		words = append(words, []byte("CHECK"))
	}
	return words
}

// rangeParser reads the options of a command on a range. A repeated option is left unread, like an unknown one.
type rangeParser struct{ rest [][]byte }

// key reads an option with an argument into *to, and reports whether that option was next.
func (p *rangeParser) key(name string, to *[]byte) bool {
	if len(p.rest) < 2 || *to != nil || !EqualFold(p.rest[0], name) {
		return false
	}
	*to, p.rest = append([]byte{}, p.rest[1]...), p.rest[2:]
	return true
}

// flag is key for an option without an argument.
func (p *rangeParser) flag(name string, to *bool) bool {
	if len(p.rest) == 0 || *to || !EqualFold(p.rest[0], name) {
		return false
	}
	*to, p.rest = true, p.rest[1:]
	return true
}

// parseRange reads a prefix and bounds. other reads one of the command's further options, and reports whether it has.
func parseRange(args [][]byte, other func(*rangeParser) bool) (r keyrange.Range, err *katakv.Error) {
	if len(args[rangePrefixAt]) > 0 {
		r.Prefix = args[rangePrefixAt]
	}
	p := rangeParser{rest: args[rangePrefixAt+1:]}
	for len(p.rest) > 0 {
		isKnown := p.key("from", &r.From) || p.key("to", &r.To) || other(&p)
		if !isKnown {
			return r, ErrSyntax
		}
	}
	return r, nil
}

// ParseKataRange parses a whole KATA RANGE command.
func ParseKataRange(args [][]byte) (q keyrange.Query, packed bool, err *katakv.Error) {
	var limit []byte
	var reverse, unordered bool
	q.Range, err = parseRange(args, func(p *rangeParser) bool {
		return p.key("after", &q.After) || p.key("limit", &limit) || p.flag("reverse", &reverse) ||
			p.flag("unordered", &unordered) || p.flag("novalues", &q.KeysOnly) || p.flag("packed", &packed)
	})
	switch {
	case err != nil || reverse && unordered:
		return q, false, ErrSyntax
	case reverse:
		q.Order = keyrange.Descending
	case unordered:
		q.Order = keyrange.Stored
	}
	if limit != nil {
		n, ok := ParseInt(limit)
		if !ok || n < 1 {
			return q, false, Invalidf("LIMIT must be a positive number")
		}
		q.Limit = uint64(n)
	}
	return q, packed, nil
}

// ParseKataDelRange parses a whole KATA DELRANGE command. After an error, the range still has its prefix.
func ParseKataDelRange(args [][]byte) (r keyrange.Range, onlyCheck bool, err *katakv.Error) {
	r, err = parseRange(args, func(p *rangeParser) bool { return p.flag("check", &onlyCheck) })
	if err == nil {
		err = r.CheckDeletion()
	}
	return r, onlyCheck, err
}

// Observe has the arguments of KATA OBSERVE.
type Observe struct {
	keyrange.Range
	KeysOnly, Packed bool
}

// ObserveCommand returns the KATA OBSERVE for a range, with packed records.
func ObserveCommand(r keyrange.Range, keysOnly bool) [][]byte {
	words := rangeWords("OBSERVE", r)
	if keysOnly {
		words = append(words, []byte("NOVALUES"))
	}
	return append(words, []byte("PACKED"))
}

// ParseKataObserve parses a whole KATA OBSERVE command. The result does not alias args.
func ParseKataObserve(args [][]byte) (o Observe, err *katakv.Error) {
	var isExact bool
	o.Range, err = parseRange(args, func(p *rangeParser) bool {
		return p.flag("exact", &isExact) || p.flag("novalues", &o.KeysOnly) || p.flag("packed", &o.Packed)
	})
	o.Prefix = bytes.Clone(o.Prefix)
	hasBounds := o.From != nil || o.To != nil
	switch {
	case isExact && hasBounds:
		return o, ErrSyntax
	case isExact:
		o.Range = keyrange.OfKey(o.Prefix)
	}
	return o, err
}
