package resp

import "bytes"

// tlsHandshake is the first byte of a TLS connection (RFC 8446, section 5.1). No command starts with it.
const tlsHandshake = 0x16

// inline parses an inline command: a line of words, as typed in telnet. All input that does not begin with '*' arrives
// here, so this is also where TLS and HTTP clients are recognized and rejected. An empty line returns no arguments and
// no error.
func (p *Parser) inline() ([][]byte, error) {
	if p.in.unread()[0] == tlsHandshake {
		return nil, &ForeignError{Protocol: "TLS"}
	}
	line, ok := p.in.line(MaxInlineBytes + 1)
	if !ok {
		if len(p.in.unread()) > MaxInlineBytes {
			return nil, &ProtocolError{Message: "too big inline request", TooLarge: true}
		}
		return nil, ErrIncomplete
	}
	p.in.consume(len(line) + 1)
	args, ok := SplitLine(bytes.TrimSuffix(line, []byte("\r")))
	switch {
	// Otherwise a web page could make a browser send commands in the body of an HTTP request.
	case isHTTP(args):
		return nil, &ForeignError{Protocol: "HTTP"}
	case !ok:
		return nil, protocolErrorf("unbalanced quotes in request")
	case len(args) > p.limits.MaxArgs:
		return nil, &ProtocolError{Message: "too big inline request", TooLarge: true}
	}
	if err := p.checkInline(args); err != nil {
		return nil, err
	}
	return args, nil
}

// checkInline applies the size limits for one argument and for a whole command to an inline command. The line length is
// bounded already, but the parser's limits may be lower, as they are before a client has authenticated.
func (p *Parser) checkInline(args [][]byte) error {
	total := 0
	for i, arg := range args {
		total += len(arg)
		if len(arg) > p.limits.MaxBulkBytes {
			return (&TooLargeError{Arg: i, Bytes: len(arg), LimitBytes: p.limits.MaxBulkBytes}).withName(args[0])
		}
	}
	if total > p.limits.MaxCommandBytes {
		return (&TooLargeError{Arg: -1, Bytes: total, LimitBytes: p.limits.MaxCommandBytes}).withName(args[0])
	}
	return nil
}

// httpMethods are the first words of HTTP requests; PRI opens HTTP/2.
var httpMethods = map[string]bool{
	"GET": true, "HEAD": true, "POST": true, "PUT": true, "DELETE": true, "CONNECT": true, "OPTIONS": true,
	"TRACE": true, "PATCH": true, "PRI": true,
}

// isHTTP reports whether an inline command is the request line or the Host header of HTTP, so that the connection can
// be closed before a request body is run as commands. POST and "Host:" are not Redis commands, so they suffice alone,
// as in Redis. Other methods, such as GET, count only if the line ends in an HTTP version.
func isHTTP(args [][]byte) bool {
	if len(args) == 0 {
		return false
	}
	if bytes.EqualFold(args[0], []byte("POST")) || bytes.EqualFold(args[0], []byte("Host:")) {
		return true
	}
	return len(args) == 3 && bytes.HasPrefix(args[2], []byte("HTTP/")) && httpMethods[string(args[0])]
}

// SplitLine splits a line into arguments at white space, with Redis's quoting rules for inline commands and
// configuration files. Text in double quotes may hold white space and the escapes \n \r \t \b \a \xHH, and \ before any
// other byte. Text in single quotes has only the escape \'. A closing quote ends the argument. ok is false if a quote
// is not closed or is not followed by white space. args then has the arguments before the error.
func SplitLine(line []byte) (args [][]byte, ok bool) {
	// One allocation holds all arguments, because unescaping never lengthens them.
	data := make([]byte, 0, len(line))
	for {
		line = bytes.TrimLeft(line, whiteSpace)
		if len(line) == 0 {
			return args, true
		}
		start := len(data)
		data, line, ok = splitArg(data, line)
		if !ok {
			return args, false
		}
		args = append(args, data[start:len(data):len(data)])
	}
}

const whiteSpace = " \t\n\v\f\r"

// splitArg appends the first argument of an inline command line to data, without quotes and escapes, and returns the
// rest of the line. As in Redis, a quote may open in the middle of an argument, but the closing quote must end it. ok
// is false if it does not, or is missing.
func splitArg(data, line []byte) (extended, rest []byte, ok bool) {
	for i, c := range line {
		switch c {
		case ' ', '\t', '\n', '\v', '\f', '\r':
			return data, line[i:], true
		case '"', '\'':
			data, rest, ok = unquote(data, line[i+1:], c)
			if ok && len(rest) > 0 && bytes.IndexByte([]byte(whiteSpace), rest[0]) < 0 {
				ok = false
			}
			return data, rest, ok
		default:
			data = append(data, c)
		}
	}
	return data, nil, true
}

// unquote appends the unescaped content of a quoted argument to data, and returns what follows the closing quote. line
// begins after the opening quote. As in Redis, double quotes allow all backslash escapes, and single quotes only \'. ok
// is false if the quote is not closed.
func unquote(data, line []byte, quote byte) (extended, rest []byte, ok bool) {
	for i := 0; i < len(line); i++ {
		c := line[i]
		switch {
		case c == quote:
			return data, line[i+1:], true
		case c == '\\' && quote == '\'' && i+1 < len(line) && line[i+1] == '\'':
			data = append(data, '\'')
			i++
		case c == '\\' && quote == '"' && i+1 < len(line):
			value, used := unescape(line[i+1:])
			data = append(data, value)
			i += used
		default:
			data = append(data, c)
		}
	}
	return data, nil, false
}

// unescape decodes a backslash escape in a double-quoted argument. b begins after the backslash. It returns the byte
// and how many bytes of b it has used. As in Redis, an unknown escape or a malformed \xHH stands for its first byte.
func unescape(b []byte) (value byte, used int) {
	switch b[0] {
	case 'n':
		return '\n', 1
	case 'r':
		return '\r', 1
	case 't':
		return '\t', 1
	case 'b':
		return '\b', 1
	case 'a':
		return '\a', 1
	case 'x':
		if len(b) >= 3 {
			high, ok1 := hexDigit(b[1])
			low, ok2 := hexDigit(b[2])
			if ok1 && ok2 {
				return high<<4 | low, 3
			}
		}
	}
	return b[0], 1
}

func hexDigit(c byte) (byte, bool) {
	switch {
	case c >= '0' && c <= '9':
		return c - '0', true
	case c >= 'a' && c <= 'f':
		return c - 'a' + 10, true
	case c >= 'A' && c <= 'F':
		return c - 'A' + 10, true
	}
	return 0, false
}
