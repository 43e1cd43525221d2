package bulkload

import (
	"context"
	"fmt"
	"strings"
	"testing"
)

type counting struct{ *tracker }

func (c counting) close() {}

func (c counting) process(_ context.Context, records batch) error {
	c.count(len(records))
	return nil
}

func dryRun(t *testing.T, text string, config Config) Progress {
	t.Helper()
	config.Key, config.Connections, config.Pipeline = "id", 2, 2
	p, err := distribute(t.Context(), strings.NewReader(text), config, func(f *distributor, _ int) worker { return counting{f.tracker} })
	if err != nil || !p.Complete {
		t.Fatalf("got %+v, %v", p, err)
	}
	return p
}

func TestNotes(t *testing.T) {
	const sheet = "Report\n\nid,n\n1,\"a\nb\"\n2,b,c\n1,c\nid,n\nTotally,1\n Total: ,3\n,\n,\n"
	for name, test := range map[string]struct {
		text    string
		config  Config
		records int64
		notes   string
	}{
		"sheet":          {sheet, Config{SkipBad: true}, 4, "header 3, skipped 6, duplicate 7, header 8, total 10"},
		"without totals": {sheet, Config{SkipBad: true, CSV: CSV{SkipTotals: true}}, 3, "header 3, skipped 6, duplicate 7, header 8, total 10"},
		"keyless total":  {"n,id\na,1\nSumme\n", Config{CSV: CSV{SkipTotals: true}}, 1, "header 1, total 3"},
		"summed keys":    {"n,id\na,1\nb,2\nGrand Total,3\n", Config{}, 3, "header 1, total 4"},
		"no header":      {"1,a\n", Config{CSV: CSV{Columns: []string{"id", "n"}}}, 1, ""},
		"JSON":           {"{\"id\":1}\n{}\n{\"id\":\"1\"}\n", Config{SkipBad: true}, 2, "skipped 2, duplicate 3"},
	} {
		p := dryRun(t, test.text, test.config)
		var got []string
		for _, n := range p.Notes {
			got = append(got, fmt.Sprint(n.Kind, " ", n.Line))
		}
		if strings.Join(got, ", ") != test.notes || p.Records != test.records {
			t.Errorf("%s: got %d records and %q, want %d and %s", name, p.Records, p.Notes, test.records, test.notes)
		}
	}
}

func TestNotesAreBounded(t *testing.T) {
	p := dryRun(t, "id,n\n"+strings.Repeat("1,a\n,b\n", 100), Config{SkipBad: true})
	if p.Duplicates != 99 || p.Bad != 100 || len(p.Notes) != 1+2*(maxNotes+1) {
		t.Errorf("got %+v", p)
	}
	d := duplicates{limit: 2, lines: map[uint64]int64{}}
	var notes []Note
	for i, key := range []byte("abcdca") {
		d.add(&record{key: []byte{key}, line: int64(i + 1)}, func(n Note) { notes = append(notes, n) })
	}
	if len(d.lines) != 2 || len(notes) != 2 || notes[0].Kind != NoteLimit || notes[1].String() != `line 6: duplicate key "a" replaces line 1` {
		t.Errorf("got %d keys and %q", len(d.lines), notes)
	}
}
