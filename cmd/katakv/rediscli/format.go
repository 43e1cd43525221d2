package rediscli

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/base/resp"
)

// appendRaw appends a reply in the raw format of redis-cli, which shell scripts parse: one line for each string or
// number, and for each pair of a map. There is no final newline, except after an error, as in the original.
func appendRaw(b []byte, v resp.Value) []byte {
	switch v.Kind {
	case resp.KindNull:
		return b
	case resp.KindError:
		return append(append(b, v.Bytes...), '\n')
	case resp.KindInt:
		return strconv.AppendInt(b, v.Int, 10)
	case resp.KindBool:
		return fmt.Appendf(b, "(%t)", v.Int != 0)
	case resp.KindDouble:
		return append(b, formatDouble(v.Double)...)
	case resp.KindArray, resp.KindSet, resp.KindPush, resp.KindMap:
		for i, element := range v.Elems {
			if v.Kind == resp.KindMap && i%2 == 1 {
				b = append(b, ' ')
			} else if i > 0 {
				b = append(b, '\n')
			}
			b = appendRaw(b, element)
		}
		return b
	default:
		return append(b, v.Bytes...)
	}
}

// appendFormatted appends a reply as redis-cli shows it on a terminal, with type labels, quoted strings and numbered
// elements. There is no final newline. Lines after the first start with indent.
func appendFormatted(b []byte, v resp.Value, indent string) []byte {
	switch v.Kind {
	case resp.KindNull:
		return append(b, "(nil)"...)
	case resp.KindError:
		return append(append(b, "(error) "...), v.Bytes...)
	case resp.KindInt:
		return appendRaw(append(b, "(integer) "...), v)
	case resp.KindDouble:
		return appendRaw(append(b, "(double) "...), v)
	case resp.KindBulk:
		return appendQuoted(b, v.Bytes)
	case resp.KindArray, resp.KindPush:
		return appendList(b, v, indent, ')', "array")
	case resp.KindSet:
		return appendList(b, v, indent, '~', "set")
	case resp.KindMap:
		return appendList(b, v, indent, '#', "hash")
	default:
		return appendRaw(b, v)
	}
}

// appendList appends an array, set or map as redis-cli shows it on a terminal: one numbered line for each element or
// pair. marker follows each number, and name is the type's name in the text for an empty reply.
func appendList(b []byte, v resp.Value, indent string, marker byte, name string) []byte {
	if len(v.Elems) == 0 {
		return fmt.Appendf(b, "(empty %s)", name)
	}
	step := 1
	if v.Kind == resp.KindMap {
		step = 2
	}
	width := len(strconv.Itoa(len(v.Elems) / step))
	// Nested lines align after the number, the marker and a space.
	nested := indent + strings.Repeat(" ", width+2)
	for i := 0; i < len(v.Elems); i += step {
		if i > 0 {
			b = append(append(b, '\n'), indent...)
		}
		b = appendFormatted(fmt.Appendf(b, "%*d%c ", width, i/step+1, marker), v.Elems[i], nested)
		if v.Kind == resp.KindMap {
			b = appendFormatted(append(b, " => "...), v.Elems[i+1], nested)
		}
	}
	return b
}

// appendQuoted appends a string in the form that [resp.SplitLine] reads.
func appendQuoted(b, s []byte) []byte {
	const special, escaped = "\\\"\n\r\t\a\b", `\"nrtab`
	b = append(b, '"')
	for _, c := range s {
		if i := strings.IndexByte(special, c); i >= 0 {
			b = append(b, '\\', escaped[i])
		} else if c < ' ' || c > '~' {
			b = fmt.Appendf(b, `\x%02x`, c)
		} else {
			b = append(b, c)
		}
	}
	return append(b, '"')
}

// formatDouble returns a number as the server has sent it.
func formatDouble(f float64) string {
	w := resp.NewWriter(nil, resp.Protocol3)
	w.Double(f)
	return strings.Trim(string(w.Bytes()), ",\r\n")
}
