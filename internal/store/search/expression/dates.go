package expression

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"
)

const day = 24 * time.Hour

// dateFunction makes an expression function, such as year, that applies f to a Unix time in seconds, in UTC. It takes
// one argument of any kind ("."). An invalid time yields null, and as in Redis so do times before 1970.
func dateFunction[N ~int | ~int64](f func(time.Time) N) function {
	return unary(".", func(v Value) Value {
		if n, ok := v.Float(); ok && 0 <= n && n <= maxTimestamp {
			return Number(float64(f(time.Unix(int64(n), 0).UTC())))
		}
		return Null()
	})
}

// The conversions of C's strftime and strptime, in the C locale and UTC.
var (
	compositeVerbs = map[byte]string{
		'c': "%a %b %e %T %Y", 'D': "%m/%d/%y", 'F': "%Y-%m-%d", 'h': "%b", 'n': "\n", 'r': "%I:%M:%S %p",
		'R': "%H:%M", 't': "\t", 'T': "%H:%M:%S", 'x': "%D", 'X': "%T",
	}
	layoutVerbs = map[byte]string{
		'a': "Mon", 'A': "Monday", 'b': "Jan", 'B': "January", 'p': "PM", 'P': "pm", 'z': "-0700", 'Z': "GMT", '%': "%",
	}
	numericVerbs = map[byte]struct {
		width, low, high int
		of               func(time.Time) int
	}{
		'C': {2, 0, 99, func(t time.Time) int { return t.Year() / 100 }},
		'd': {2, 1, 31, time.Time.Day},
		'g': {2, 0, 99, func(t time.Time) int { year, _ := t.ISOWeek(); return year % 100 }},
		'G': {1, 0, 9999, func(t time.Time) int { year, _ := t.ISOWeek(); return year }},
		'H': {2, 0, 23, time.Time.Hour},
		'I': {2, 1, 12, func(t time.Time) int { return (t.Hour()+11)%12 + 1 }},
		'j': {3, 1, 366, time.Time.YearDay},
		'm': {2, 1, 12, func(t time.Time) int { return int(t.Month()) }},
		'M': {2, 0, 59, time.Time.Minute},
		's': {1, 0, math.MaxInt, func(t time.Time) int { return int(t.Unix()) }},
		'S': {2, 0, 61, time.Time.Second},
		'u': {1, 1, 7, func(t time.Time) int { return daysSince(time.Monday, t) + 1 }},
		'U': {2, 0, 53, func(t time.Time) int { return (t.YearDay() + 6 - daysSince(time.Sunday, t)) / 7 }},
		'V': {2, 0, 53, func(t time.Time) int { _, week := t.ISOWeek(); return week }},
		'w': {1, 0, 6, func(t time.Time) int { return daysSince(time.Sunday, t) }},
		'W': {2, 0, 53, func(t time.Time) int { return (t.YearDay() + 6 - daysSince(time.Monday, t)) / 7 }},
		'y': {2, 0, 99, func(t time.Time) int { return t.Year() % 100 }},
		'Y': {1, 0, 9999, time.Time.Year},
	}
)

func daysSince(first time.Weekday, t time.Time) int { return int(t.Weekday()+7-first) % 7 }

// conversion is a percent sign with what follows it, or a literal byte, for which verb is zero.
type conversion struct {
	verb      byte
	padding   byte // the flag -, _ or 0
	upper     bool // the flag ^
	otherCase bool // the flag #
	width     int
}

// nextConversion parses the first conversion of a strftime or strptime pattern, which must not be empty: a percent
// sign, flags, a width and the verb. The locale modifiers E and O are skipped. A literal byte, or the percent sign of
// an incomplete conversion, gives the verb 0.
func nextConversion(pattern string) (c conversion, rest string) {
	if pattern[0] != '%' {
		return c, pattern[1:]
	}
	afterFlags := strings.TrimLeft(pattern[1:], "-_0^#")
	afterWidth := strings.TrimLeft(afterFlags, digits)
	if rest = afterWidth; len(rest) > 1 && (rest[0] == 'E' || rest[0] == 'O') {
		rest = rest[1:]
	}
	if rest == "" {
		return c, pattern[1:]
	}
	flags := pattern[1 : len(pattern)-len(afterFlags)]
	c = conversion{verb: rest[0], upper: strings.Contains(flags, "^"), otherCase: strings.Contains(flags, "#")}
	if i := strings.LastIndexAny(flags, "-_0"); i >= 0 {
		c.padding = flags[i]
	}
	c.width, _ = strconv.Atoi(afterFlags[:len(afterFlags)-len(afterWidth)]) // an overflow gives the highest integer
	c.width = min(c.width, maxTimeBytes)
	if i := strings.IndexByte("ekl", c.verb); i >= 0 { // variants that are padded with spaces
		c.verb, c.padding = "dHI"[i], cmp.Or(c.padding, '_')
	}
	return c, rest[1:]
}

// appendText appends the text of a strftime conversion that is not a number, such as a month's name, padded to the
// conversion's width. The flag ^ selects upper case. The flag # selects the opposite of the usual case: upper for the
// names of days and months, lower for AM, PM and the zone.
func (c conversion) appendText(dst []byte, text string) []byte {
	switch {
	case c.verb == 'P', c.otherCase && (c.verb == 'p' || c.verb == 'Z'):
		text = strings.ToLower(text)
	case c.upper, c.otherCase && strings.IndexByte("aAbBh", c.verb) >= 0:
		text = strings.ToUpper(text)
	}
	if c.padding == '0' {
		return fmt.Appendf(dst, "%0*s", c.width, text)
	}
	return fmt.Appendf(dst, "%*s", c.width, text)
}

// formatTime is the expression function timefmt(timestamp, pattern). It formats a Unix time in seconds like C's
// strftime, in UTC and by default as ISO 8601. It returns null for an invalid time, and as in Redis for a result that
// is empty or reaches maxTimeBytes.
func formatTime(args []Value) (Value, error) {
	if n, ok := args[0].Float(); ok && math.Abs(n) <= maxTimestamp {
		text := appendTime(nil, time.Unix(int64(n), 0).UTC(), optional(args, 1, "%FT%TZ"))
		if len(text) > 0 && len(text) < maxTimeBytes {
			return String(string(text)), nil
		}
	}
	return Null(), nil
}

// appendTime appends t formatted by a pattern of C's strftime, for the expression function timefmt. Literal bytes and
// unknown conversions are copied. Numbers are padded with zeros, with spaces after the flag _, and only to an explicit
// width after the flag -. It stops at maxTimeBytes, where the caller discards the result.
func appendTime(dst []byte, t time.Time, pattern string) []byte {
	for pattern != "" && len(dst) < maxTimeBytes {
		c, rest := nextConversion(pattern)
		switch field, numeric := numericVerbs[c.verb]; {
		case numeric && c.padding == '-':
			dst = fmt.Appendf(dst, "%*d", c.width, field.of(t))
		case numeric && c.padding == '_':
			dst = fmt.Appendf(dst, "%*d", max(c.width, field.width), field.of(t))
		case numeric:
			dst = fmt.Appendf(dst, "%0*d", max(c.width, field.width), field.of(t))
		case compositeVerbs[c.verb] != "":
			dst = c.appendText(dst, string(appendTime(nil, t, compositeVerbs[c.verb])))
		case layoutVerbs[c.verb] != "":
			dst = c.appendText(dst, t.Format(layoutVerbs[c.verb]))
		default:
			dst = append(dst, pattern[:len(pattern)-len(rest)]...)
		}
		pattern = rest
	}
	return dst
}

// parseTime is the expression function parsetime(text, pattern). It returns a Unix time in seconds, or null if the text
// does not match. It follows strptime and timegm: it ignores trailing text and the zone, and the date defaults to day 0
// of 1900.
func parseTime(args []Value) (Value, error) {
	s := timeScanner{rest: args[0].text, fields: map[byte]int{'Y': 1900, 'm': 1}}
	if !s.scan(args[1].text) {
		return Null(), nil
	}
	return Number(float64(s.time().Unix())), nil
}

type timeScanner struct {
	rest   string
	fields map[byte]int // by verb
}

// scan consumes text according to a pattern of C's strptime, for the expression function parsetime, and reports whether
// it matched. It stores each parsed number in s.fields under its verb, and a name as the number for which it stands. A
// time zone is consumed and ignored. White space in the pattern matches any amount of it.
func (s *timeScanner) scan(pattern string) (ok bool) {
	for ok = true; ok && pattern != ""; {
		c, rest := nextConversion(pattern)
		verb := c.verb
		switch field, numeric := numericVerbs[verb]; {
		case numeric:
			s.fields[verb], ok = s.number(field.low, field.high)
		case compositeVerbs[verb] != "":
			ok = s.scan(compositeVerbs[verb])
		case verb == 'a' || verb == 'A':
			s.fields['w'], ok = s.name(0, 6, func(n int) string { return time.Weekday(n).String() })
		case verb == 'b' || verb == 'B':
			s.fields['m'], ok = s.name(1, 12, func(n int) string { return time.Month(n).String() })
		case verb == 'p':
			s.fields['p'], ok = s.name(0, 1, func(n int) string { return []string{"AM", "PM"}[n] })
		case verb == 'z':
			before := strings.TrimLeft(s.rest, spaces)
			s.rest = strings.TrimLeft(before, digits+"+-:Z")
			ok = s.rest != before
		case verb == 'Z':
			s.rest = strings.TrimLeftFunc(s.rest, unicode.IsLetter)
		case strings.Contains(spaces, pattern[:1]):
			s.rest = strings.TrimLeft(s.rest, spaces)
		default:
			s.rest, ok = strings.CutPrefix(s.rest, pattern[:1])
		}
		pattern = rest
	}
	return ok
}

// number consumes a decimal field of a date, after any spaces, and reports whether it is between low and high. It reads
// at most as many digits as high has, so that fields need no separator, as in %Y%m%d.
func (s *timeScanner) number(low, high int) (int, bool) {
	s.rest = strings.TrimLeft(s.rest, spaces)
	text := s.rest[:min(len(s.rest), len(strconv.Itoa(high)))]
	text = text[:len(text)-len(strings.TrimLeft(text, digits))]
	s.rest = s.rest[len(text):]
	n, err := strconv.Atoi(text)
	return n, err == nil && low <= n && n <= high
}

// name consumes the name of a weekday or month, or AM or PM, in any case, and returns its number between low and high.
// The first three letters suffice. The full name is tried first, so that none of it is left over.
func (s *timeScanner) name(low, high int, nameOf func(int) string) (int, bool) {
	for n := low; n <= high; n++ {
		full := nameOf(n)
		for _, name := range []string{full, full[:min(3, len(full))]} {
			if strings.EqualFold(s.rest[:min(len(name), len(s.rest))], name) {
				s.rest = s.rest[len(name):]
				return n, true
			}
		}
	}
	return 0, false
}

// time combines the fields that parsetime has scanned, keyed by their strptime verbs, into a time in UTC. Seconds since
// 1970 (%s) override all others. It derives the year, the hour and the date from the alternative forms: century,
// 12-hour clock, week number with weekday, and day of the year.
func (s *timeScanner) time() time.Time {
	f := s.fields
	has := func(verb byte) bool { _, ok := f[verb]; return ok }
	switch {
	case has('s'):
		return time.Unix(int64(f['s']), 0)
	case has('C'):
		f['Y'] = 100*f['C'] + f['y']
	case has('y'):
		// As in POSIX, 69 to 99 mean 1969 to 1999, and 00 to 68 mean 2000 to 2068.
		f['Y'] = 1969 + (f['y']+31)%100
	}
	if has('I') {
		f['H'] = f['I']%12 + 12*f['p']
	}
	for first, week := range []byte{time.Sunday: 'U', time.Monday: 'W'} {
		if has(week) && (has('w') || has('u')) {
			// Week 1 begins on the year's first Sunday (%U) or Monday (%W). weekOne is that day of the year.
			weekOne := 7 - daysSince(time.Weekday(first), time.Date(f['Y'], 1, 7, 0, 0, 0, 0, time.UTC))
			f['j'] = weekOne + 7*(f[week]-1) + (max(f['w'], f['u'])+7-first)%7
		}
	}
	if has('j') && !has('d') {
		// time.Date carries a day beyond January into the later months.
		f['m'], f['d'] = 1, f['j']
	}
	return time.Date(f['Y'], time.Month(f['m']), f['d'], f['H'], f['M'], f['S'], 0, time.UTC)
}
