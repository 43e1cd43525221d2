package str

import (
	"bytes"
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// compareBy says what a comparison requires of the current value.
type compareBy uint8

const (
	compareNone compareBy = iota
	compareAbsent
	comparePresent
	compareEqual
	compareDifferent
	compareDigestEqual
	compareDigestDifferent
)

// comparison is the condition of a write on the current value of a key. The zero value is always true.
type comparison struct {
	by      compareBy
	operand []byte // a value or a digest
}

// comparisonSyntax shows the comparisons with a value, for the documentation.
const comparisonSyntax = "IFEQ value | IFNE value | IFDEQ digest | IFDNE digest"

var comparisonWords = [...]string{
	compareEqual: "ifeq", compareDifferent: "ifne", compareDigestEqual: "ifdeq", compareDigestDifferent: "ifdne",
}

// take parses a condition on the current value (IFEQ, IFNE, IFDEQ or IFDNE) and its operand from the start of args, for
// SET and DELEX. It returns false if there is none, or if a different condition was parsed before.
func (c *comparison) take(args [][]byte) bool {
	for by := compareEqual; by <= compareDigestDifferent; by++ {
		if syntax.EqualFold(args[0], comparisonWords[by]) && len(args) > 1 && (c.by == compareNone || c.by == by) {
			c.by, c.operand = by, args[1]
			return true
		}
	}
	return false
}

// takeExistence parses the condition NX or XX of SET. It returns false for another word, or if a different condition
// was parsed before.
func (c *comparison) takeExistence(word []byte) bool {
	by := compareNone
	switch {
	case syntax.EqualFold(word, "nx"):
		by = compareAbsent
	case syntax.EqualFold(word, "xx"):
		by = comparePresent
	}
	if by == compareNone || c.by != compareNone && c.by != by {
		return false
	}
	c.by = by
	return true
}

// digestBytes is the length of a digest in hexadecimal digits.
const digestBytes = 16

var errDigest = syntax.Invalidf("must be exactly %d hexadecimal characters", digestBytes)

// holds evaluates the condition of a command such as SET or DELEX: on the key's existence, its value, or the digest of
// its value. An absent key differs from every value. value is the current value if the caller has read it, otherwise
// nil. holds then reads it only if necessary: not if the lengths already differ.
func (c *comparison) holds(tx command.Tx, key []byte, v command.KeyInfo, value []byte) (bool, *katakv.Error) {
	switch {
	case c.by == compareNone:
		return true, nil
	case c.by == compareAbsent || c.by == comparePresent:
		return v.Found() == (c.by == comparePresent), nil
	case !v.Found():
		return c.by == compareDifferent || c.by == compareDigestDifferent, nil
	case v.Type != command.TypeString:
		return false, command.ErrWrongType
	}
	byDigest := c.by == compareDigestEqual || c.by == compareDigestDifferent
	if byDigest && len(c.operand) != digestBytes {
		return false, errDigest
	}
	if value == nil && (byDigest || v.Size == len(c.operand)) {
		value = tx.Read(key, 0, v.Size)
	}
	if byDigest {
		return bytes.Equal(digest(value), syntax.Lower(nil, c.operand)) == (c.by == compareDigestEqual), nil
	}
	return (v.Size == len(c.operand) && bytes.Equal(value, c.operand)) == (c.by == compareEqual), nil
}

// digest returns the XXH3 hash of a value in hexadecimal digits.
func digest(value []byte) []byte { return fmt.Appendf(nil, "%016x", xxh3.Hash(value)) }
