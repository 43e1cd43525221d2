package monitoring

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// cutText returns at most limit bytes of a text. It splits no UTF-8 sequence, because a client that decodes replies
// could not read a report that contains half of one.
func cutText[T string | []byte](text T, limit int) T {
	if len(text) <= limit {
		return text
	}
	for end := limit; end > limit-utf8.UTFMax && end > 0; end-- {
		if utf8.RuneStart(text[end]) {
			return text[:end]
		}
	}
	return text[:limit]
}

// infoMessage returns a message as the value of a field of INFO: in one line, and without the commas by which clients
// recognize a list.
func infoMessage(message string) string {
	isSeparator := func(r rune) bool { return r == ',' || r == ' ' || !unicode.IsPrint(r) }
	return strings.Join(strings.FieldsFunc(strings.ToValidUTF8(message, "?"), isSeparator), " ")
}

// plainClientLine replaces each equals sign in the values of a line of CLIENT LIST. redis-py cannot parse those in ACL
// LOG, so the name of one client would hide all entries.
func plainClientLine(line string) string {
	fields := strings.Split(line, " ")
	for i, field := range fields {
		name, value, _ := strings.Cut(field, "=")
		if strings.Contains(value, "=") {
			fields[i] = name + "=" + strings.ReplaceAll(value, "=", "_")
		}
	}
	return strings.Join(fields, " ")
}
