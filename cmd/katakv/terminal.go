package main

import (
	"cmp"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// isTerminal reports whether stream is a terminal.
func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ) // other devices, such as /dev/null, have no size
	return err == nil
}

// terminalWidth returns the number of columns of a terminal, and zero if stream is not a terminal.
func terminalWidth(stream any) int {
	if !isTerminal(stream) {
		return 0
	}
	return cmp.Or(int(windowSize(stream).Col), 80) // the traditional width
}

// terminalHeight returns the number of rows of a terminal.
func terminalHeight(terminal any) int {
	return cmp.Or(int(windowSize(terminal).Row), 24) // the traditional height
}

// windowSize returns the size of a terminal, or zeros if it is unknown.
func windowSize(stream any) unix.Winsize {
	if f, ok := stream.(*os.File); ok {
		if size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ); err == nil {
			return *size
		}
	}
	return unix.Winsize{}
}

// barWidth is the width of a progress bar in characters. With the numbers after the bar a line still fits 80 columns.
const barWidth = 30

// bar returns a progress bar. done is a fraction from 0 to 1.
func bar(done float64) string {
	filled := min(max(int(done*barWidth), 0), barWidth)
	return "[" + strings.Repeat("=", filled) + strings.Repeat(" ", barWidth-filled) + "] "
}
