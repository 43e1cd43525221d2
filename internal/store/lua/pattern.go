package lua

import "strings"

// matcher matches a Lua pattern against a text. A zero byte ends a pattern; %z matches one. Each step is counted, since
// some patterns take time that grows with a power of the length of the text.
type matcher struct {
	state    *State
	text     string
	pattern  string
	captures []span
	depth    int
}

// span is a captured part of the text.
type span struct{ from, length int }

// Special lengths of a span: the capture is still open, or it is a position capture, "()".
const (
	unfinished = -1
	position   = -2
)

const (
	maxPatternCaptures = 32
	// maxPatternDepth bounds the recursion of the matcher.
	maxPatternDepth = 2000
)

// match is the backtracking matcher of Lua patterns, for string.find, match, gmatch and gsub. It matches the pattern
// from position p on against the text from position at on, and returns where the match ends, or -1. Backtracking can
// take very long, so each pattern item is charged to the script's step limit, and the recursion is bounded. %b matches
// balanced delimiters, %f a frontier, and %1 to %9 an earlier capture.
func (m *matcher) match(at, p int) int {
	m.depth++
	defer func() { m.depth-- }()
	if m.depth > maxPatternDepth {
		m.state.Errorf("pattern too complex")
	}
	for {
		m.state.Spend(1)
		if p == len(m.pattern) {
			return at
		}
		switch c := m.pattern[p]; {
		case c == '(':
			if p+1 < len(m.pattern) && m.pattern[p+1] == ')' {
				return m.openCapture(at, p+2, position)
			}
			return m.openCapture(at, p+1, unfinished)
		case c == ')':
			return m.closeCapture(at, p+1)
		case c == '$' && p+1 == len(m.pattern):
			if at == len(m.text) {
				return at
			}
			return -1
		case c == '%' && p+1 < len(m.pattern) && m.pattern[p+1] == 'b':
			if at = m.matchBalanced(at, p+2); at < 0 {
				return -1
			}
			p += 4
			continue
		case c == '%' && p+1 < len(m.pattern) && m.pattern[p+1] == 'f':
			if p = m.matchFrontier(at, p+2); p < 0 {
				return -1
			}
			continue
		case c == '%' && p+1 < len(m.pattern) && isDigit(m.pattern[p+1]):
			i := m.checkCapture(m.pattern[p+1])
			if m.captures[i].length == position {
				return -1
			}
			captured := m.captureText(i)
			if !strings.HasPrefix(m.text[at:], captured) {
				return -1
			}
			at, p = at+len(captured), p+2
			continue
		}
		end := m.classEnd(p)
		var repeat byte
		if end < len(m.pattern) {
			repeat = m.pattern[end]
		}
		switch repeat {
		case '?':
			if at < len(m.text) && m.single(at, p, end) {
				if found := m.match(at+1, end+1); found >= 0 {
					return found
				}
			}
			p = end + 1
		case '*':
			return m.matchGreedy(at, p, end, 0)
		case '+':
			return m.matchGreedy(at, p, end, 1)
		case '-':
			return m.matchLazy(at, p, end)
		default:
			if at >= len(m.text) || !m.single(at, p, end) {
				return -1
			}
			at, p = at+1, end
		}
	}
}

// matchFrontier matches "%f" with the set at p: the byte before position at must not be in the set, and the byte at it
// must be. It returns the end of the set in the pattern, or -1.
func (m *matcher) matchFrontier(at, p int) int {
	if p >= len(m.pattern) || m.pattern[p] != '[' {
		m.state.Errorf("missing '[' after '%%f' in pattern")
	}
	end := m.classEnd(p)
	var before, here byte
	if at > 0 {
		before = m.text[at-1]
	}
	if at < len(m.text) {
		here = m.text[at]
	}
	if m.inSet(before, p, end-1) || !m.inSet(here, p, end-1) {
		return -1
	}
	return end
}

// classEnd returns the position in a Lua pattern after the item that begins at p and matches one byte: a literal, a
// class such as %a, or a set in brackets. A repetition sign may follow there. It raises Lua's error for an unterminated
// item.
func (m *matcher) classEnd(p int) int {
	if p >= len(m.pattern) {
		return p
	}
	c := m.pattern[p]
	p++
	switch c {
	case '%':
		if p == len(m.pattern) {
			m.state.Errorf("malformed pattern (ends with '%%')")
		}
		return p + 1
	case '[':
		if p < len(m.pattern) && m.pattern[p] == '^' {
			p++
		}
		// The first character of a set is a member even if it is "]", and so is one that "%" escapes.
		for first := true; first || m.pattern[p] != ']'; first = false {
			if p < len(m.pattern) && m.pattern[p] == '%' {
				p++
			}
			if p++; p >= len(m.pattern) {
				m.state.Errorf("malformed pattern (missing ']')")
			}
		}
		return p + 1
	}
	return p
}

// single reports whether the byte at position at matches the single character or class from p to end.
func (m *matcher) single(at, p, end int) bool {
	c := m.text[at]
	switch m.pattern[p] {
	case '.':
		return true
	case '%':
		return inClass(c, m.pattern[p+1])
	case '[':
		return m.inSet(c, p, end-1)
	}
	return m.pattern[p] == c
}

// inSet reports whether the byte c matches a set in a Lua pattern, such as [%a_0-9]. p and last are the positions of
// its brackets. A set has classes, ranges and literal bytes, and a leading "^" negates it.
func (m *matcher) inSet(c byte, p, last int) bool {
	in := true
	p++
	if m.pattern[p] == '^' {
		in = false
		p++
	}
	for ; p < last; p++ {
		switch {
		case m.pattern[p] == '%':
			p++
			if inClass(c, m.pattern[p]) {
				return in
			}
		case p+2 < last && m.pattern[p+1] == '-':
			if m.pattern[p] <= c && c <= m.pattern[p+2] {
				return in
			}
			p += 2
		case m.pattern[p] == c:
			return in
		}
	}
	return !in
}

// inClass reports whether the byte c is in a character class of Lua patterns, such as %a. class is the byte after the
// percent sign. An upper-case letter is the complement of the lower-case class, and any other byte stands for itself.
func inClass(c, class byte) bool {
	var in bool
	switch class | 0x20 {
	case 'a':
		// isLetter is the lexer's, and includes the underscore.
		in = isLetter(c) && c != '_'
	case 'c':
		in = c < ' ' || c == 0x7f
	case 'd':
		in = isDigit(c)
	case 'l':
		in = 'a' <= c && c <= 'z'
	case 'p':
		in = '!' <= c && c <= '~' && !isDigit(c) && (!isLetter(c) || c == '_')
	case 's':
		in = c == ' ' || '\t' <= c && c <= '\r'
	case 'u':
		in = 'A' <= c && c <= 'Z'
	case 'w':
		in = isDigit(c) || isLetter(c) && c != '_'
	case 'x':
		in = isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'f'
	case 'z':
		in = c == 0
	default:
		return class == c
	}
	if !isLetter(class) {
		return class == c
	}
	return in == (class >= 'a')
}

// matchGreedy matches an item of a Lua pattern with "*" (minimum 0) or "+" (minimum 1), and then the rest of the
// pattern. The item lies between p and end. It takes as many repetitions as possible from position at on, and gives
// them back one by one until the rest matches. It returns the end of the whole match, or -1. The scan is charged to the
// script's step limit at one step for eight bytes.
func (m *matcher) matchGreedy(at, p, end, minimum int) int {
	n := 0
	for at+n < len(m.text) && m.single(at+n, p, end) {
		n++
	}
	m.state.Spend(n / 8)
	for ; n >= minimum; n-- {
		if found := m.match(at+n, end+1); found >= 0 {
			return found
		}
	}
	return -1
}

// matchLazy matches an item of a Lua pattern with "-", and then the rest of the pattern. The item lies between p and
// end. It tries as few repetitions as possible first, and returns the end of the whole match, or -1.
func (m *matcher) matchLazy(at, p, end int) int {
	for {
		if found := m.match(at, end+1); found >= 0 {
			return found
		}
		if at >= len(m.text) || !m.single(at, p, end) {
			return -1
		}
		at++
	}
}

// matchBalanced matches "%bxy" of a Lua pattern, with x and y at p: a text from an x at position at to the y that
// closes it, such as nested parentheses. It returns the end of that text, or -1. The scan is charged to the script's
// step limit at one step for eight bytes.
func (m *matcher) matchBalanced(at, p int) int {
	if p+1 >= len(m.pattern) {
		m.state.Errorf("unbalanced pattern")
	}
	if at >= len(m.text) || m.text[at] != m.pattern[p] {
		return -1
	}
	open := 1
	for i := at + 1; i < len(m.text); i++ {
		// The closing byte is tested first, so that x and y may be the same.
		switch m.text[i] {
		case m.pattern[p+1]:
			if open--; open == 0 {
				m.state.Spend((i - at) / 8)
				return i + 1
			}
		case m.pattern[p]:
			open++
		}
	}
	m.state.Spend((len(m.text) - at) / 8)
	return -1
}

// openCapture begins a capture of a Lua pattern at position at of the text, and matches the rest of the pattern from p
// on. length is the marker unfinished, or position for "()". It returns the end of the match, or -1. On failure it
// removes the capture again, so that the caller can backtrack.
func (m *matcher) openCapture(at, p, length int) int {
	if len(m.captures) >= maxPatternCaptures {
		m.state.Errorf("too many captures")
	}
	n := len(m.captures)
	m.captures = append(m.captures, span{at, length})
	found := m.match(at, p)
	if found < 0 {
		m.captures = m.captures[:n]
	}
	return found
}

// closeCapture ends the innermost open capture of a Lua pattern at position at of the text, and matches the rest of the
// pattern from p on. It returns the end of the match, or -1. On failure it reopens the capture, so that the caller can
// backtrack.
func (m *matcher) closeCapture(at, p int) int {
	for i := len(m.captures) - 1; i >= 0; i-- {
		if m.captures[i].length == unfinished {
			m.captures[i].length = at - m.captures[i].from
			found := m.match(at, p)
			if found < 0 {
				m.captures[i].length = unfinished
			}
			return found
		}
	}
	m.state.Errorf("invalid pattern capture")
	return -1
}

func (m *matcher) checkCapture(digit byte) int {
	i := int(digit - '1')
	if i < 0 || i >= len(m.captures) || m.captures[i].length == unfinished {
		m.state.Errorf("invalid capture index")
	}
	return i
}

func (m *matcher) captureText(i int) string {
	c := m.captures[i]
	return m.text[c.from : c.from+max(c.length, 0)]
}

// capture returns capture i, counted from 0, of the Lua pattern match from..to: its text, or for "()" its position,
// counted from 1. If the pattern has no captures, capture 0 is the whole match.
func (m *matcher) capture(i, from, to int) Value {
	if i >= len(m.captures) {
		if i > 0 {
			m.state.Errorf("invalid capture index")
		}
		return m.state.Substring(m.text[from:to])
	}
	switch m.captures[i].length {
	case unfinished:
		m.state.Errorf("unfinished capture")
	case position:
		return Int(m.captures[i].from + 1)
	}
	return m.state.Substring(m.captureText(i))
}

// results returns the captures of the Lua pattern match from..to as the results of a string function. If the pattern
// has none and whole is set, it returns the whole match instead, as all functions but string.find do.
func (m *matcher) results(from, to int, whole bool) []Value {
	n := len(m.captures)
	if n == 0 && whole {
		n = 1
	}
	values := make([]Value, n)
	for i := range values {
		values[i] = m.capture(i, from, to)
	}
	return values
}

// find searches the text for a Lua pattern from an offset on, for string.find and string.match. It returns the start
// and end of the first match, or -1. A pattern that begins with "^" is tried only at that offset. gmatch must not use
// find, because a "^" stands for itself there.
func (m *matcher) find(from int) (start, end int) {
	pattern := m.pattern
	anchored := strings.HasPrefix(pattern, "^")
	if anchored {
		m.pattern = pattern[1:]
		defer func() { m.pattern = pattern }()
	}
	for at := from; at <= len(m.text); at++ {
		m.captures = m.captures[:0]
		if end := m.match(at, 0); end >= 0 {
			return at, end
		}
		if anchored {
			break
		}
	}
	return -1, -1
}
