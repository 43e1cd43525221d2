package tour

import (
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

const (
	// margin is the number of free columns on the left.
	margin = 2
	// minWidth and maxWidth bound the length of lines: longer ones are hard to read.
	minWidth, maxWidth = 40, 92
)

// style is the style of text on a terminal with colours.
type style string

const (
	plain  style = ""
	strong style = "1"  // bold
	soft   style = "2"  // dim
	accent style = "36" // cyan: KataKV, and good results
	alarm  style = "33" // yellow: faults and costs
)

// screen writes text for people, wrapped to the width of their terminal. Write errors are ignored, because the summary
// repeats the results.
type screen struct {
	out         io.Writer
	width       func() int // of the terminal; zero if there is none
	colour      bool
	hasProgress bool // a progress line is shown
	afterBlank  bool // the last line was empty
}

// columns returns the width at which the tour wraps text: that of the terminal without the margins, between minWidth
// and maxWidth. Output that is no terminal counts as 80 columns wide.
func (s *screen) columns() int {
	width := 0
	if s.width != nil {
		width = s.width()
	}
	if width == 0 {
		width = 80
	}
	return min(max(width-2*margin, minWidth), maxWidth)
}

// paint applies a style to text.
func (s *screen) paint(look style, text string) string {
	if !s.colour || look == plain || text == "" {
		return text
	}
	return "\x1b[" + string(look) + "m" + text + "\x1b[0m"
}

// line writes one line without wrapping.
func (s *screen) line(format string, args ...any) {
	s.clearProgress()
	text := strings.Repeat(" ", margin) + fmt.Sprintf(format, args...)
	text = strings.TrimRight(text, " ")
	_, _ = fmt.Fprintln(s.out, text)
	s.afterBlank = text == ""
}

// blankLine writes an empty line unless the last one was empty.
func (s *screen) blankLine() {
	if !s.afterBlank {
		s.line("")
	}
}

// heading starts a section.
func (s *screen) heading(text string) {
	rule := max(s.columns()-utf8.RuneCountInString(text)-4, 0)
	s.blankLine()
	s.line("%s %s %s", s.paint(soft, "──"), s.paint(strong, text), s.paint(soft, strings.Repeat("─", rule)))
	s.blankLine()
}

// text writes a paragraph.
func (s *screen) text(format string, args ...any) {
	for _, line := range wrap(fmt.Sprintf(format, args...), s.columns()) {
		s.line("%s", line)
	}
	s.blankLine()
}

// lesson writes what a step has shown.
func (s *screen) lesson(text string) {
	mark := s.paint(accent, "→")
	for _, line := range wrap(text, s.columns()-2) {
		s.line("%s %s", mark, s.paint(strong, line))
		mark = " "
	}
	s.blankLine()
}

// block writes lines that are formatted already.
func (s *screen) block(text string) {
	for line := range strings.Lines(text) {
		s.line("%s", strings.TrimRight(line, "\n"))
	}
	s.blankLine()
}

// progress shows a line that the next output overwrites. Without a terminal it shows nothing.
func (s *screen) progress(format string, args ...any) {
	if s.width == nil || s.width() == 0 {
		return
	}
	text := []rune(fmt.Sprintf(format, args...))
	text = text[:min(len(text), s.columns())]
	_, _ = fmt.Fprintf(s.out, "\r\x1b[K%s%s", strings.Repeat(" ", margin), string(text))
	s.hasProgress = true
}

// clearProgress removes the progress line.
func (s *screen) clearProgress() {
	if s.hasProgress {
		_, _ = fmt.Fprint(s.out, "\r\x1b[K")
		s.hasProgress = false
	}
}

// wrap breaks text between words into lines of up to width characters. A longer word gets a line of its own.
func wrap(text string, width int) []string {
	var lines []string
	line := ""
	for _, word := range strings.Fields(text) {
		switch {
		case line == "":
			line = word
		case utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) <= width:
			line += " " + word
		default:
			lines = append(lines, line)
			line = word
		}
	}
	if line != "" {
		lines = append(lines, line)
	}
	return lines
}

// cell is a cell of a table.
type cell struct {
	text string
	look style
}

// table writes rows with aligned columns.
func (s *screen) table(rows [][]cell) {
	var widths []int
	for _, row := range rows {
		for i, c := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], utf8.RuneCountInString(c.text))
		}
	}
	for _, row := range rows {
		text := ""
		for i, c := range row {
			text += s.paint(c.look, c.text)
			if i < len(row)-1 {
				text += strings.Repeat(" ", widths[i]-utf8.RuneCountInString(c.text)+2)
			}
		}
		s.line("%s", text)
	}
	s.blankLine()
}

// row returns cells in plain style.
func row(texts ...string) []cell {
	cells := make([]cell, len(texts))
	for i, text := range texts {
		cells[i] = cell{text: text}
	}
	return cells
}

// head returns the header row of a table.
func head(texts ...string) []cell {
	cells := row(texts...)
	for i := range cells {
		cells[i].look = soft
	}
	return cells
}

// bar draws a fraction from 0 to 1 as a bar of up to width characters, with a resolution of an eighth of a character.
func bar(fraction float64, width int) string {
	eighths := int(min(max(fraction, 0), 1)*float64(8*width) + 0.5)
	text := strings.Repeat("█", eighths/8)
	if rest := eighths % 8; rest > 0 {
		text += string([]rune("▏▎▍▌▋▊▉")[rest-1])
	}
	return text
}
