package main

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// verdict is the outcome of the search for a mutant.
type verdict string

const (
	found  verdict = "found"
	missed verdict = "MISSED"
	broken verdict = "ERROR"   // something failed, but not because of the mutant
	notRun verdict = "not run" // the hunt ended before this search did
)

// finding is the result for one mutant.
type finding struct {
	*mutant
	verdict verdict
	finds   int    // how many seeds failed
	seed    uint64 // the first of them
	by      string // its violation, or the error of the search
	seeds   int    // per find, like cpu
	cpu     time.Duration
}

// longestReason keeps the table readable.
const longestReason = 160

// reason returns what found the mutant, in one line. Errors are not truncated.
func (f *finding) reason() string {
	line := strings.Join(strings.Fields(f.by), " ")
	if f.verdict == found && len(line) > longestReason {
		return line[:longestReason] + "..."
	}
	return line
}

// line returns the finding as a row of a plain table.
func (f *finding) line() string {
	return fmt.Sprintf("%-29s %-7s %5d seeds %7.2f s  %s\n", f.name, f.verdict, f.seeds, f.cpu.Seconds(), f.reason())
}

const tableHead = "| mutant | what it does | | seeds | CPU s | by |\n| --- | --- | --- | --- | --- | --- |\n"

// row returns the finding as a row of a Markdown table.
func (f *finding) row() string {
	return fmt.Sprintf("| %s | %s | %s | %d | %.2f | %s |\n", f.name, f.about, f.verdict, f.seeds, f.cpu.Seconds(),
		strings.ReplaceAll(f.reason(), "|", "\\|"))
}

// conclude prints how many mutants were found. The last line has the form of a test runner's.
func conclude(w io.Writer, findings []finding) error {
	count := make(map[verdict]int)
	for i := range findings {
		count[findings[i].verdict]++
	}
	if count[notRun] > 0 {
		fmt.Fprintf(w, "\n%d not run: the time is up", count[notRun])
	}
	failed := count[missed] + count[broken]
	fmt.Fprintf(w, "\n%d passed, %d failed\n", count[found], failed)
	if failed > 0 {
		return errFailed
	}
	return nil
}
