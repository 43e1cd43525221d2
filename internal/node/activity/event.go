package activity

import (
	"fmt"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/base/slot"
)

// maxLineBytes is about where a line of MONITOR is cut, so that one large value cannot fill a monitor's buffer.
const maxLineBytes = 64 << 10

// Event is a command as MONITOR shows it.
type Event struct {
	// Line is a RESP simple string. It is shared, and must not be changed.
	Line    []byte
	Subject Subject
}

// bytes returns about how much memory the event takes.
func (e *Event) bytes() int {
	size := 64 + len(e.Line)
	for _, name := range e.Subject.Keys {
		size += 16 + len(name)
	}
	return size
}

// newEvent formats a command as a line of MONITOR output, in Redis's format, and attaches the keys for the permission
// check. The line is truncated at about maxLineBytes, so that one large command cannot fill a monitor's buffer.
func newEvent(now time.Time, client Client, c *Command) Event {
	line := make([]byte, 0, 64+min(RequestBytes(c.Args), maxLineBytes))
	// The modulo shows the plain port's database 0, internally slot.Single, as 0.
	line = fmt.Appendf(line, "+%d.%06d [%d %s]",
		now.Unix(), now.Nanosecond()/1000, c.Operation.DB%slot.Single, client.Address)
	for i, arg := range c.Args {
		if len(line) >= maxLineBytes {
			line = fmt.Appendf(line, ` "... (%d more arguments)"`, len(c.Args)-i)
			break
		}
		line = appendQuoted(append(line, ' '), arg)
	}
	return Event{Line: append(line, "\r\n"...), Subject: subjectOf(&c.Operation)}
}

// appendQuoted appends a command's argument to a line of MONITOR output, quoted and escaped as Redis does. Once the
// line reaches maxLineBytes, the rest of the argument is replaced by the number of omitted bytes.
func appendQuoted(line, arg []byte) []byte {
	const special, letters, digits = "\\\"\n\r\t\a\b", `\"nrtab`, "0123456789abcdef"
	line = append(line, '"')
	for i, c := range arg {
		if len(line) >= maxLineBytes {
			line = fmt.Appendf(line, "... (%d more bytes)", len(arg)-i)
			break
		}
		if ' ' <= c && c <= '~' && c != '\\' && c != '"' {
			line = append(line, c)
		} else if at := strings.IndexByte(special, c); at >= 0 {
			line = append(line, '\\', letters[at])
		} else {
			line = append(line, '\\', 'x', digits[c>>4], digits[c&15])
		}
	}
	return append(line, '"')
}
