package bulkload

import (
	"fmt"
	"hash/maphash"
	"regexp"
	"slices"
	"strings"
)

const (
	// maxNotes is how many notes of each kind a run keeps: enough to see a pattern, and few enough for one screen.
	maxNotes = 20
	// maxRememberedKeys limits the search for duplicates to about 40 MB. An Excel sheet has at most 1,048,576 rows.
	maxRememberedKeys = 1_500_000
)

// NoteKind classifies a [Note].
type NoteKind string

// The kinds of notes.
const (
	NoteHeader    NoteKind = "header"    // the CSV header, or a repeat of it
	NoteSkipped   NoteKind = "skipped"   // an invalid record, with Config.SkipBad
	NoteDuplicate NoteKind = "duplicate" // an earlier record has the same key
	NoteTotal     NoteKind = "total"     // a CSV row that looks like a total
	NoteLimit     NoteKind = "limit"     // further notes are omitted
)

// Note is something about the input that does not stop a run, but that the user should check.
type Note struct {
	Kind    NoteKind `json:"kind"`
	Line    int64    `json:"line,omitempty"` // 0 if it is about the whole input
	Message string   `json:"message"`
}

func (n Note) String() string {
	if n.Line == 0 {
		return n.Message
	}
	return fmt.Sprintf("line %d: %s", n.Line, n.Message)
}

// duplicates finds repeated keys by their 64-bit hashes.
type duplicates struct {
	limit int
	lines map[uint64]int64 // the latest line with each key
	full  bool
}

var keySeed = maphash.MakeSeed()

// add remembers a record's key, and adds a note for the user if an earlier line had the same key, whose value the load
// overwrites. To bound memory it stores only hashes, and no new keys beyond the limit, which it reports once.
func (d *duplicates) add(r *record, addNote func(Note)) {
	hash := maphash.Bytes(keySeed, r.key)
	earlier, seen := d.lines[hash]
	if seen {
		addNote(Note{NoteDuplicate, r.line, fmt.Sprintf("duplicate key %.100q replaces line %d", r.key, earlier)})
	}
	switch {
	case seen || len(d.lines) < d.limit:
		d.lines[hash] = r.line
	case !d.full:
		d.full = true
		message := fmt.Sprintf("from here on, only duplicates of the first %d keys are found", d.limit)
		addNote(Note{NoteLimit, r.line, message})
	}
}

// totalLabel matches what spreadsheets and people call a row of totals, in several languages.
var totalLabel = regexp.MustCompile(`(?i)^((grand |sub-?|sous-)?tota(l|ls|le|al)( general| général| geral)?|sum|` +
	`sum(a|ma|me)|somme|gesamt(summe|ergebnis)?|ergebnis|razem|toplam|итого?|всего|合计|总计|合計|総計|합계) ?:?$`)

// maxLabelBytes spares longer cells the regular expression. So does a digit, which most keys have.
const maxLabelBytes = 32

// totalIn returns the label, such as "Total", that marks a CSV row as a spreadsheet's row of totals, or "". It checks
// the first cell with text, and the cell at index key. The row must not be blank.
func totalIn(cells []string, key int) string {
	for _, i := range []int{slices.IndexFunc(cells, func(cell string) bool { return !isBlank(cell) }), key} {
		mayBeLabel := i < len(cells) && len(cells[i]) <= maxLabelBytes && !strings.ContainsAny(cells[i], "0123456789")
		if mayBeLabel && totalLabel.MatchString(strings.TrimSpace(cells[i])) {
			return cells[i]
		}
	}
	return ""
}
