package value

import (
	"bytes"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/zeebo/xxh3"
)

// MaxDepth limits the nesting of arrays and objects, as in Redis, because all processing is recursive.
const MaxDepth = 128

// Compact validates a JSON text and returns its canonical form, in which documents are stored: no whitespace, minimal
// escapes and shortest floats. A repeated member keeps its first position and gets its last value. Text that is already
// canonical is returned without a copy. Errors use RedisJSON's wording.
func Compact(text []byte) ([]byte, error) {
	c := compactor{in: text}
	if !utf8.Valid(text) {
		c.fail(validPrefix(text), "invalid UTF-8")
	} else if end := c.space(c.value(c.space(0), 0)); end < len(text) {
		c.fail(end, "trailing characters")
	}
	switch {
	case c.err != nil:
		return nil, c.err
	case c.copied == 0:
		return text, nil
	}
	return append(c.out, text[c.copied:]...), nil
}

// validPrefix returns the length of the longest prefix of text that is valid UTF-8, which is the position for an error
// message.
func validPrefix(text []byte) (length int) {
	for {
		r, size := utf8.DecodeRune(text[length:])
		if r == utf8.RuneError && size <= 1 {
			return length
		}
		length += size
	}
}

// compactor is a recursive descent parser. Its methods take a position in the input, and return the position after what
// they have parsed. The result so far is out followed by in[copied:], so canonical input is never copied.
type compactor struct {
	in, out []byte
	copied  int
	err     error
}

// fail records the first syntax error in a JSON text, with line and column as RedisJSON reports them. It returns the
// end of the input as the next position, so that all parsing loops stop without an error check.
func (c *compactor) fail(at int, what string) int {
	if c.err == nil {
		if at >= len(c.in) {
			what = "EOF while parsing a value"
		}
		before := c.in[:min(at, len(c.in))]
		c.err = fmt.Errorf("%s at line %d column %d", what, 1+bytes.Count(before, []byte("\n")),
			min(at, len(c.in)-1)-bytes.LastIndexByte(before, '\n'))
	}
	return len(c.in)
}

// omit leaves in[from:to] out of the result. The caller may append a replacement to out.
func (c *compactor) omit(from, to int) {
	if c.out == nil {
		c.out = make([]byte, 0, len(c.in))
	}
	c.out, c.copied = append(c.out, c.in[c.copied:from]...), to
}

// offset translates a position in the input into one in the result.
func (c *compactor) offset(i int) int { return len(c.out) + i - c.copied }

func (c *compactor) peek(i int) byte {
	if i < len(c.in) {
		return c.in[i]
	}
	return 0
}

func (c *compactor) space(i int) int {
	if i < len(c.in) && c.in[i] > ' ' {
		return i
	}
	return c.omitSpace(i)
}

// omitSpace skips the JSON whitespace at start, leaves it out of the canonical text, and returns the position after it.
func (c *compactor) omitSpace(start int) int {
	i := start
	for b := c.peek(i); b == ' ' || b == '\n' || b == '\t' || b == '\r'; b = c.peek(i) {
		i++
	}
	if i > start {
		c.omit(start, i)
	}
	return i
}

// value validates and canonicalizes the JSON value at position i of the input, and returns the position after it. depth
// is the number of enclosing arrays and objects, which is limited because parsing is recursive.
func (c *compactor) value(i, depth int) int {
	switch b := c.peek(i); {
	case b == '"':
		return c.string(i)
	case b == '-' || isDigit(b):
		return c.number(i)
	case b == 't':
		return c.word(i, "true")
	case b == 'f':
		return c.word(i, "false")
	case b == 'n':
		return c.word(i, "null")
	case b != '[' && b != '{':
		return c.fail(i, "expected value")
	case depth == MaxDepth:
		return c.fail(i, "recursion limit exceeded")
	case b == '[':
		return c.array(i, depth+1)
	}
	return c.object(i, depth+1)
}

// word checks that the JSON literal true, false or null is at position i, and returns the position after it.
func (c *compactor) word(i int, word string) int {
	for k := range len(word) {
		if c.peek(i+k) != word[k] {
			return c.fail(i+k, "expected ident")
		}
	}
	return i + len(word)
}

// array validates and canonicalizes the JSON array whose opening bracket is at position i, and returns the position
// after its closing bracket.
func (c *compactor) array(i, depth int) int {
	if i = c.space(i + 1); c.peek(i) == ']' {
		return i + 1
	}
	for {
		switch i = c.space(c.value(i, depth)); c.peek(i) {
		case ',':
			i = c.space(i + 1)
		case ']':
			return i + 1
		default:
			return c.fail(i, "expected `,` or `]`")
		}
	}
}

// member has the hash of a member's name, and the member's offset in the result.
type member struct {
	hash  uint64
	start int
}

// An object is checked for repeated names without allocating up to stackMembers, and without sorting up to fewMembers.
const stackMembers, fewMembers = 24, 64

// object validates and canonicalizes the JSON object whose opening brace is at position i, and returns the position
// after its closing brace. It hashes the member names as it parses, so that the slow merging of repeated names runs
// only if two hashes are equal.
func (c *compactor) object(i, depth int) int {
	if i = c.space(i + 1); c.peek(i) == '}' {
		return i + 1
	}
	members := make([]member, 0, stackMembers)
	for {
		if c.peek(i) != '"' {
			return c.fail(i, "key must be a string")
		}
		start, end := c.offset(i), c.string(i)
		name := c.in[i:end]
		// If an escape in the name was rewritten, hash the canonical name, so that all spellings of it are equal. The
		// empty omit copies the rest of the name to out.
		if c.copied > i {
			c.omit(end, end)
			name = c.out[start:]
		}
		members = append(members, member{xxh3.Hash(name), start})
		if i = c.space(end); c.peek(i) != ':' {
			return c.fail(i, "expected `:`")
		}
		switch i = c.space(c.value(c.space(i+1), depth)); c.peek(i) {
		case ',':
			i = c.space(i + 1)
		case '}':
			if hashRepeats(members) {
				// mergeRepeated works on out, so the input up to here is copied there first.
				c.omit(i, i)
				c.mergeRepeated(members)
			}
			return i + 1
		default:
			return c.fail(i, "expected `,` or `}`")
		}
	}
}

// hashRepeats reports whether two member names of a JSON object have the same hash, and so may be duplicates. It sorts
// the hashes of a large object. For a small one, a table by the lowest byte of the hash avoids most comparisons without
// an allocation.
func hashRepeats(members []member) bool {
	if len(members) > fewMembers {
		hashes := make([]uint64, len(members))
		for i, m := range members {
			hashes[i] = m.hash
		}
		slices.Sort(hashes)
		return len(slices.Compact(hashes)) < len(members)
	}
	var seen [256]bool
	for i, m := range members {
		if seen[byte(m.hash)] && slices.ContainsFunc(members[:i], func(o member) bool { return o.hash == m.hash }) {
			return true
		}
		seen[byte(m.hash)] = true
	}
	return false
}

// mergeRepeated removes duplicate names from the JSON object whose members are at the end of c.out. A repeated name
// keeps its first position and gets its last value.
func (c *compactor) mergeRepeated(members []member) {
	var unique [][]byte
	positions := map[string]int{}
	for i, m := range members {
		text := c.out[m.start:]
		if i+1 < len(members) {
			text = c.out[m.start : members[i+1].start-1]
		}
		name := text[:StringEnd(text, 0)]
		if at, repeated := positions[string(name)]; repeated {
			unique[at] = text
		} else {
			positions[string(name)] = len(unique)
			unique = append(unique, text)
		}
	}
	c.out = append(c.out[:members[0].start], bytes.Join(unique, []byte(","))...)
}
