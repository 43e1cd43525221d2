package lua

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/base/cast"
)

// maxFormatWidth is how many digits a width or precision may have, as in Lua.
const maxFormatWidth = 2

// conversion is one conversion of string.format, such as %-5.2f in C.
type conversion struct {
	leftAlign, plus, space, alternate, zeros bool
	width, precision                         int // precision is -1 if there is none
	verb                                     byte
}

// stringFormat implements Lua's string.format, with the conversions of C's printf. The text is charged to the script's
// memory limit at twice its length, because the builder grows by doubling.
func stringFormat(s *State, arguments []Value) []Value {
	format := s.TextArgument(arguments, 1, "format")
	s.Alloc(2 * len(format))
	var b strings.Builder
	next := 1
	for i := 0; i < len(format); i++ {
		if format[i] != '%' {
			b.WriteByte(format[i])
			continue
		}
		if i++; i < len(format) && format[i] == '%' {
			b.WriteByte('%')
			continue
		}
		if next++; next > len(arguments) {
			s.ArgumentError(next, "format", "no value")
		}
		var c conversion
		c, i = s.conversion(format, i)
		text := s.convert(arguments, next, &c)
		s.Alloc(2 * len(text))
		b.WriteString(text)
	}
	return s.Return(s.String(b.String()))
}

// conversion parses the flags, width, precision and letter of one string.format conversion, such as %-5.2f. i is the
// position after the percent sign, and end that of the letter. As in Lua, more flags than the five that exist are an
// error.
func (s *State) conversion(format string, i int) (c conversion, end int) {
	from := i
	for ; i < len(format) && strings.IndexByte("-+ #0", format[i]) >= 0; i++ {
		switch format[i] {
		case '-':
			c.leftAlign = true
		case '+':
			c.plus = true
		case ' ':
			c.space = true
		case '#':
			c.alternate = true
		case '0':
			c.zeros = true
		}
	}
	if i-from > 5 {
		s.Errorf("invalid format (repeated flags)")
	}
	c.width, i = s.formatNumber(format, i)
	c.precision = -1
	if i < len(format) && format[i] == '.' {
		c.precision, i = s.formatNumber(format, i+1)
	}
	if i < len(format) {
		c.verb = format[i]
	}
	return c, i
}

// formatNumber parses the width or precision at position i of a string.format conversion, and returns it with the
// position after it. As in Lua, more than two digits are an error, which also bounds the padding.
func (s *State) formatNumber(format string, i int) (n, end int) {
	from := i
	for ; i < len(format) && isDigit(format[i]); i++ {
		if i-from == maxFormatWidth {
			s.Errorf("invalid format (width or precision too long)")
		}
		n = n*10 + int(format[i]-'0')
	}
	return n, i
}

// convert formats the n-th argument of string.format by the conversion c. The output must match that of Lua in Redis,
// so it reproduces the quirks of C's sprintf. In particular, a zero byte ends the text of %c, and that of %s unless the
// text is long and has no precision.
func (s *State) convert(arguments []Value, n int, c *conversion) string {
	switch c.verb {
	case 'c':
		x := s.NumberArgument(arguments, n, "format")
		if char := byte(cast.Int64(x)); char != 0 && math.Abs(x) < 1<<31 {
			return c.pad(string([]byte{char}))
		}
		if c.leftAlign {
			return "" // in C, the zero byte ends the text before the padding
		}
		return strings.Repeat(" ", max(c.width-1, 0))
	case 'd', 'i':
		whole := cast.Int64(s.NumberArgument(arguments, n, "format"))
		if whole < 0 {
			return c.integer("-", "", strconv.FormatUint(-uint64(whole), 10))
		}
		return c.integer(c.sign(), "", strconv.FormatInt(whole, 10))
	case 'u', 'o', 'x', 'X':
		return c.unsigned(cast.Uint64(s.NumberArgument(arguments, n, "format")))
	case 'e', 'E', 'f', 'g', 'G':
		return c.float(s.NumberArgument(arguments, n, "format"))
	case 'q':
		return quote(s.TextArgument(arguments, n, "format"))
	case 's':
		text := s.TextArgument(arguments, n, "format")
		if c.precision < 0 && len(text) >= longText {
			return text
		}
		if text = untilZero(text); c.precision >= 0 {
			text = text[:min(len(text), c.precision)]
		}
		return c.pad(text)
	case 0:
		s.Errorf("invalid option '%%' to 'format'")
	}
	s.Errorf("invalid option '%%%c' to 'format'", c.verb)
	return ""
}

// sign returns what is written before a number that is not negative.
func (c *conversion) sign() string {
	switch {
	case c.plus:
		return "+"
	case c.space:
		return " "
	}
	return ""
}

// unsigned formats n for %u, %o, %x or %X of string.format, as C's printf does. The flag "#" (alternate) adds 0x to a
// nonzero hexadecimal number, and raises the precision of an octal one so that it begins with a zero.
func (c *conversion) unsigned(n uint64) string {
	switch c.verb {
	case 'u':
		return c.integer("", "", strconv.FormatUint(n, 10))
	case 'o':
		digits := strconv.FormatUint(n, 8)
		if c.alternate {
			c.precision = max(c.precision, len("0"+strings.TrimPrefix(digits, "0")))
		}
		return c.integer("", "", digits)
	}
	digits, prefix := strconv.FormatUint(n, 16), ""
	if c.alternate && n != 0 {
		prefix = "0x"
	}
	if c.verb == 'X' {
		digits, prefix = strings.ToUpper(digits), strings.ToUpper(prefix)
	}
	return c.integer("", prefix, digits)
}

// integer assembles an integer for string.format from its sign, base prefix and digits, with the leading zeros and
// padding of C's printf. As in C, zero has no digits at precision 0, and the flag "0" is ignored with a precision or
// with left alignment.
func (c *conversion) integer(sign, prefix, digits string) string {
	if c.precision == 0 && digits == "0" {
		digits = ""
	}
	least := c.precision
	if c.precision < 0 && c.zeros && !c.leftAlign {
		least = c.width - len(sign) - len(prefix)
	}
	return c.pad(sign + prefix + strings.Repeat("0", max(least-len(digits), 0)) + digits)
}

// float formats x for %e, %E, %f, %g or %G of string.format, as C's printf does. Go's fmt supplies only the digits.
// Infinity and NaN are spelled as in C, in upper case for an upper-case verb, and are never padded with zeros.
func (c *conversion) float(x float64) string {
	sign := c.sign()
	if math.Signbit(x) {
		sign, x = "-", -x
	}
	if math.IsInf(x, 0) || math.IsNaN(x) {
		text := map[bool]string{true: "inf", false: "nan"}[math.IsInf(x, 0)]
		if c.verb < 'a' {
			text = strings.ToUpper(text)
		}
		return c.pad(sign + text)
	}
	precision, flag := c.precision, ""
	if precision < 0 {
		precision = 6
	}
	if c.alternate {
		flag = "#"
	}
	digits := fmt.Sprintf("%"+flag+".*"+string(c.verb), precision, x)
	if missing := c.width - len(sign) - len(digits); c.zeros && !c.leftAlign && missing > 0 {
		digits = strings.Repeat("0", missing) + digits
	}
	return c.pad(sign + digits)
}

// pad fills a text with spaces up to the width, in bytes.
func (c *conversion) pad(text string) string {
	missing := strings.Repeat(" ", max(c.width-len(text), 0))
	if c.leftAlign {
		return text + missing
	}
	return missing + text
}

// longText is the length from which Lua copies the text for %s itself. It leaves shorter texts to C, where a zero byte
// ends them.
const longText = 100

// untilZero returns the text before the first zero byte, as C sees it.
func untilZero(text string) string {
	text, _, _ = strings.Cut(text, "\x00")
	return text
}

// quote implements %q of string.format: it returns text as a string literal that Lua can read back, with the escapes of
// Lua 5.1. A newline becomes a backslash and a real newline. A zero byte gets three digits, so that a following digit
// cannot extend the escape.
func quote(text string) string {
	var b strings.Builder
	b.WriteByte('"')
	for _, c := range []byte(text) {
		switch c {
		case '"', '\\', '\n':
			b.WriteByte('\\')
			b.WriteByte(c)
		case '\r':
			b.WriteString(`\r`)
		case 0:
			b.WriteString(`\000`)
		default:
			b.WriteByte(c)
		}
	}
	b.WriteByte('"')
	return b.String()
}
