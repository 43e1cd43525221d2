package lua

import (
	"fmt"
	"strings"
)

// token is one token of a chunk. The kind of keywords and operators is their text; the other kinds are constants below.
type token struct {
	kind string
	text string
	num  float64
	line int
}

const (
	endOfChunk  = "<eof>"
	nameToken   = "<name>"
	stringToken = "<string>"
	numberToken = "<number>"
)

var keywords = map[string]bool{
	"and": true, "break": true, "do": true, "else": true, "elseif": true, "end": true, "false": true, "for": true,
	"function": true, "if": true, "in": true, "local": true, "nil": true, "not": true, "or": true, "repeat": true,
	"return": true, "then": true, "true": true, "until": true, "while": true,
}

// signs are the operators and punctuation. Each one comes before its own prefixes, so that the longest match is found.
var signs = []string{
	"...", "..", "==", "~=", "<=", ">=", "+", "-", "*", "/", "%", "^", "#", "<", ">", "=",
	"(", ")", "{", "}", "[", "]", ";", ":", ",", ".",
}

// lexer splits a chunk into tokens.
type lexer struct {
	name   string
	source string
	at     int
	line   int
}

// syntaxError is the panic with which the lexer and the parser reject a chunk. [Compile] returns its message.
type syntaxError struct{ message string }

// fail rejects the chunk, with an error at the current line and near a token.
func (l *lexer) fail(near, format string, args ...any) {
	message := fmt.Sprintf("%s:%d: %s", l.name, l.line, fmt.Sprintf(format, args...))
	if near != "" {
		message += fmt.Sprintf(" near '%s'", near)
	}
	panic(syntaxError{message})
}

// peek returns the byte that is ahead bytes after the current one, or 0 past the end.
func (l *lexer) peek(ahead int) byte {
	if l.at+ahead < len(l.source) {
		return l.source[l.at+ahead]
	}
	return 0
}

// next scans the next token of a Lua script for the parser. The kind of a keyword or operator is its own text. A
// malformed string or number panics with a syntaxError. An unknown character becomes a token, so that the parser
// reports it in Lua's words.
func (l *lexer) next() token {
	l.skipSpace()
	t := token{line: l.line}
	if l.at >= len(l.source) {
		t.kind, t.text = endOfChunk, endOfChunk
		return t
	}
	c, from := l.source[l.at], l.at
	switch {
	case isLetter(c):
		for l.at < len(l.source) && (isLetter(l.source[l.at]) || isDigit(l.source[l.at])) {
			l.at++
		}
		t.kind, t.text = nameToken, l.source[from:l.at]
		if keywords[t.text] {
			t.kind = t.text
		}
	case isDigit(c) || c == '.' && isDigit(l.peek(1)):
		t.kind, t.num = numberToken, l.number()
		t.text = l.source[from:l.at]
	case c == '"' || c == '\'':
		t.kind, t.text = stringToken, l.quoted(c)
	case c == '[' && (l.peek(1) == '[' || l.peek(1) == '='):
		level := l.bracketLevel()
		if level < 0 {
			l.fail("[=", "invalid long string delimiter")
		}
		t.kind, t.text = stringToken, l.bracketText(level, "string")
		t.line = l.line
	default:
		for _, sign := range signs {
			if strings.HasPrefix(l.source[l.at:], sign) {
				l.at += len(sign)
				t.kind, t.text = sign, sign
				return t
			}
		}
		l.at++
		if t.text = string([]byte{c}); c < ' ' || c == 0x7f {
			t.text = fmt.Sprintf("char(%d)", c)
		}
		t.kind = t.text // no rule expects this kind, so the parser rejects it
	}
	return t
}

// skipSpace skips white space and Lua comments, and counts lines for error messages. A comment starts with "--" and
// ends with its line, unless a long bracket such as [[ or [==[ follows.
func (l *lexer) skipSpace() {
	for l.at < len(l.source) {
		switch c := l.source[l.at]; {
		case l.skipLineBreak():
		case c == ' ' || c == '\t' || c == '\f' || c == '\v':
			l.at++
		case c == '-' && l.peek(1) == '-':
			l.at += 2
			if l.peek(0) == '[' {
				if level := l.bracketLevel(); level >= 0 {
					l.bracketText(level, "comment")
					continue
				}
			}
			if end := strings.IndexAny(l.source[l.at:], "\r\n"); end >= 0 {
				l.at += end
			} else {
				l.at = len(l.source)
			}
		default:
			return
		}
	}
}

// lineBreaks replaces each of Lua's line breaks with LF.
var lineBreaks = strings.NewReplacer("\r\n", "\n", "\n\r", "\n", "\r", "\n")

// skipLineBreak skips LF, CR, or the two in either order, and reports whether a line ends here.
func (l *lexer) skipLineBreak() bool {
	first, second := l.peek(0), l.peek(1)
	if first != '\n' && first != '\r' {
		return false
	}
	if l.at++; second != first && (second == '\n' || second == '\r') {
		l.at++
	}
	l.line++
	return true
}

// bracketLevel returns the number of equals signs in the long bracket that begins here, such as [==[, or -1 if none
// begins here. It does not advance.
func (l *lexer) bracketLevel() int {
	n := 1
	for l.peek(n) == '=' {
		n++
	}
	if l.peek(n) != '[' {
		return -1
	}
	return n - 1
}

// bracketText reads a Lua string or comment in long brackets, such as [==[text]==], and returns the text. level is the
// number of equals signs, and what names the construct in the error message. As in Lua, a line break directly after the
// opening bracket is dropped, and the others become LF.
func (l *lexer) bracketText(level int, what string) string {
	l.at += level + 2
	closing := "]" + strings.Repeat("=", level) + "]"
	length := strings.Index(l.source[l.at:], closing)
	if length < 0 {
		l.fail(endOfChunk, "unfinished long %s", what)
	}
	text := lineBreaks.Replace(l.source[l.at : l.at+length])
	l.at += length + len(closing)
	l.line += strings.Count(text, "\n")
	return strings.TrimPrefix(text, "\n")
}

// number reads a number. Like Lua, it takes every character that could belong to a number, and then checks the whole.
func (l *lexer) number() float64 {
	from := l.at
	for isDigit(l.peek(0)) || l.peek(0) == '.' {
		l.at++
	}
	// Setting bit 0x20 converts an ASCII letter to lower case.
	if l.peek(0)|0x20 == 'e' {
		if l.at++; l.peek(0) == '+' || l.peek(0) == '-' {
			l.at++
		}
	}
	for isLetter(l.peek(0)) || isDigit(l.peek(0)) {
		l.at++
	}
	n, ok := parseNumber(l.source[from:l.at])
	if !ok {
		l.fail(l.source[from:l.at], "malformed number")
	}
	return n
}

var escapes = map[byte]byte{'a': '\a', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

// quoted reads a Lua string literal in single or double quotes, starting at the opening quote, and returns its text
// with the escapes resolved. An unescaped line break or the end of the source is a syntax error.
func (l *lexer) quoted(quote byte) string {
	from := l.at
	l.at++
	var text []byte
	for {
		if l.at >= len(l.source) {
			l.fail(endOfChunk, "unfinished string")
		}
		c := l.source[l.at]
		l.at++
		switch c {
		case quote:
			return string(text)
		case '\n':
			l.fail(l.source[from:l.at-1], "unfinished string")
		case '\\':
			text = l.escape(text)
		default:
			text = append(text, c)
		}
	}
}

// escape reads the escape sequence after a backslash in a Lua string literal, and appends the byte that it stands for
// to text. That is a control character such as \n, or a decimal code of up to three digits. As in Lua 5.1, any other
// character stands for itself.
func (l *lexer) escape(text []byte) []byte {
	if l.skipLineBreak() {
		return append(text, '\n')
	}
	c := l.peek(0)
	l.at++
	if plain, ok := escapes[c]; ok {
		return append(text, plain)
	}
	if !isDigit(c) {
		return append(text, c)
	}
	n := int(c - '0')
	for range 2 {
		if !isDigit(l.peek(0)) {
			break
		}
		n = n*10 + int(l.peek(0)-'0')
		l.at++
	}
	if n > 255 {
		l.fail("\\"+fmt.Sprint(n), "escape sequence too large")
	}
	return append(text, byte(n))
}

func isLetter(c byte) bool { return c == '_' || 'a' <= c|0x20 && c|0x20 <= 'z' }
func isDigit(c byte) bool  { return '0' <= c && c <= '9' }
