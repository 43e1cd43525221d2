package value

// Style has the formatting options of JSON.GET. Newline and one Indent for each level precede an entry or a closing
// bracket. Space follows a colon.
type Style struct{ Indent, Newline, Space []byte }

// IsCompact reports whether the style leaves a text unchanged.
func (s Style) IsCompact() bool { return len(s.Indent)+len(s.Newline)+len(s.Space) == 0 }

// Append appends canonical JSON text to dst, pretty-printed with the options of JSON.GET. Empty arrays and objects stay
// on one line. Clients choose the indentation, so the result can be huge: Append stops and returns false once it
// exceeds limit bytes.
func (s Style) Append(dst, text []byte, limit int) (out []byte, ok bool) {
	for i, depth := 0, 0; i < len(text) && len(dst) <= limit; i++ {
		switch b := text[i]; b {
		case '"':
			end := StringEnd(text, i)
			dst, i = append(dst, text[i:end]...), end-1
		case '[', '{':
			if i+1 < len(text) && (text[i+1] == ']' || text[i+1] == '}') {
				dst, i = append(dst, b, text[i+1]), i+1
				continue
			}
			depth++
			dst = s.breakLine(append(dst, b), depth, limit)
		case ']', '}':
			depth--
			dst = append(s.breakLine(dst, depth, limit), b)
		case ',':
			dst = s.breakLine(append(dst, b), depth, limit)
		case ':':
			dst = append(append(dst, b), s.Space...)
		default:
			dst = append(dst, b)
		}
	}
	return dst, len(dst) <= limit
}

func (s Style) breakLine(dst []byte, depth, limit int) []byte {
	for dst = append(dst, s.Newline...); depth > 0 && len(s.Indent) > 0 && len(dst) <= limit; depth-- {
		dst = append(dst, s.Indent...)
	}
	return dst
}
