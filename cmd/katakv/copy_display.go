package main

import (
	"fmt"
	"io"
	"time"

	"github.com/katakv/katakv/internal/base/english"
)

// plainProgressInterval is the time between two lines of progress where the output is not a terminal.
const plainProgressInterval = 5 * time.Second

// copyDisplay shows the progress of a backup or restore: on a terminal in one line that it redraws, elsewhere as a new
// line every plainProgressInterval.
type copyDisplay struct {
	out      io.Writer
	terminal bool
	quiet    bool  // show ignores progress; say still writes
	total    int64 // bytes; zero if unknown
	began    time.Time
	last     time.Time
	from     int64 // bytes that an earlier run has copied, which do not count for the rate
	width    int   // of the line on the terminal
}

func newCopyDisplay(out io.Writer, total int64, quiet bool) *copyDisplay {
	now := time.Now()
	return &copyDisplay{out: out, terminal: isTerminal(out), quiet: quiet, total: total, began: now, last: now}
}

func (d *copyDisplay) show(records, bytes int64) { d.showAs(english.Count(records, "key")+", ", bytes) }

// showAs shows a progress line: the label what, the bytes done and the rate, and if the total is known, the percentage
// and the time left. Updates are throttled, more strongly without a terminal, where each one adds a line.
func (d *copyDisplay) showAs(what string, bytes int64) {
	every := plainProgressInterval
	if d.terminal {
		every = 200 * time.Millisecond
	}
	now := time.Now()
	if d.quiet || now.Sub(d.last) < every {
		return
	}
	d.last = now
	rate := float64(bytes-d.from) / max(now.Sub(d.began).Seconds(), 1e-9)
	text := fmt.Sprintf("%s%s, %s/s", what, sizeText(bytes), sizeText(int64(rate)))
	if d.total > 0 {
		text = fmt.Sprintf("%3.0f %%  %s", 100*min(float64(bytes)/float64(d.total), 1), text)
		if rate > 0 && bytes < d.total {
			text += fmt.Sprintf(", %v left",
				time.Duration(float64(d.total-bytes)/rate*float64(time.Second)).Round(time.Second))
		}
	}
	d.redraw(text)
}

// redraw replaces the line on a terminal. Elsewhere it writes a new one.
func (d *copyDisplay) redraw(text string) {
	if !d.terminal {
		d.say("%s", text)
		return
	}
	_, _ = fmt.Fprintf(d.out, "\r%-*s", d.width, text) // blanks over what is left of a longer line
	d.width = len(text)
}

// say writes a separate line.
func (d *copyDisplay) say(format string, args ...any) {
	d.end()
	_, _ = fmt.Fprintf(d.out, format+"\n", args...)
}

// end finishes the line that show redraws.
func (d *copyDisplay) end() {
	if d.width > 0 {
		_, _ = fmt.Fprintln(d.out)
		d.width = 0
	}
}
