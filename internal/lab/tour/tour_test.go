package tour

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
)

func TestChoose(t *testing.T) {
	for _, test := range []struct {
		answer string
		want   int
		known  bool
	}{
		{"", 3, true},
		{" q ", quit, true},
		{"QUIT", quit, true},
		{"1", 0, true},
		{"6", 5, true},
		{"kill", 2, true},
		{"0", 0, false},
		{"7", 0, false},
		{"-1", 0, false},
		{"what", 0, false},
	} {
		if at, known := choose(test.answer, 3); known != test.known || known && at != test.want {
			t.Errorf("%q: got %d, %v, want %d, %v", test.answer, at, known, test.want, test.known)
		}
	}
}

func TestPlan(t *testing.T) {
	for _, test := range []struct {
		names []string
		want  []int
	}{
		{nil, []int{0, 1, 2, 3, 4, 5}},
		{[]string{"join", "2", "kill", "2"}, []int{1, 2, 5}},
		{[]string{"nowhere"}, nil},
		{[]string{"q"}, nil},
		{[]string{""}, nil},
	} {
		plan, err := Plan(test.names)
		if !slices.Equal(plan, test.want) || (err == nil) != (test.want != nil) {
			t.Errorf("%q: got %v, %v, want %v", test.names, plan, err, test.want)
		}
	}
	if got := nextStep([]int{1, 2, 5}, 2); got != 5 {
		t.Errorf("after 2 comes %d, want 5", got)
	}
	if got := nextStep([]int{1, 2, 5}, 5); got != quit {
		t.Errorf("after the last comes %d, want the end", got)
	}
}

func TestWrap(t *testing.T) {
	const text = "A key’s place is a hash and a look-up in a table that all nodes agree on."
	for width := 1; width < 90; width++ {
		lines := wrap(text, width)
		if strings.Join(lines, " ") != text {
			t.Fatalf("width %d: %q", width, lines)
		}
		for _, line := range lines {
			if utf8.RuneCountInString(line) > width && strings.Contains(line, " ") {
				t.Errorf("width %d: %q is longer", width, line)
			}
		}
	}
}

// TestScreen looks at the widths and the colours of what is written.
func TestScreen(t *testing.T) {
	var out strings.Builder
	write := func(s *screen) string {
		out.Reset()
		s.heading("A heading")
		s.text("%s", strings.Repeat("words ", 60))
		s.progress("halfway")
		s.lesson(strings.Repeat("more words ", 20))
		s.table([][]cell{head("a", "b"), {{"long cell", accent}, {"x", alarm}}})
		return out.String()
	}
	piped := write(&screen{out: &out})
	if strings.Contains(piped, "\x1b") || strings.Contains(piped, "halfway") {
		t.Errorf("without a terminal there are colours or progress:\n%q", piped)
	}
	if strings.Contains(piped, "\n\n\n") {
		t.Errorf("two lines are free:\n%s", piped)
	}
	for _, width := range []int{50, 80, 300} {
		page := write(&screen{out: &out, width: func() int { return width }})
		for line := range strings.Lines(page[:strings.Index(page, "\r")]) {
			if n := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); n > min(width, maxWidth+2*margin) {
				t.Errorf("on %d columns a line has %d: %q", width, n, line)
			}
		}
	}
	if coloured := write(&screen{out: &out, width: func() int { return 80 }, colour: true}); !strings.Contains(coloured, "\x1b[36mlong cell\x1b[0m") {
		t.Errorf("there are no colours:\n%q", coloured)
	}
}

func TestNumbers(t *testing.T) {
	for _, test := range []struct{ got, want string }{
		{thousands(7), "7"},
		{thousands(29746), "29,746"},
		{thousands(1234567), "1,234,567"},
		{milliseconds(1234 * time.Microsecond), "1.23 ms"},
		{milliseconds(251 * time.Millisecond), "251 ms"},
		{milliseconds(2018 * time.Millisecond), "2.02 s"},
		{percent(1, 4), "25.0 %"},
		{percent(1, 0), "-"},
		{bar(0, 10), ""},
		{bar(0.5, 3), "█▌"},
		{bar(7, 2), "██"},
		{median([]time.Duration{3, 1, 2}).String(), "2ns"},
	} {
		if test.got != test.want {
			t.Errorf("got %q, want %q", test.got, test.want)
		}
	}
}

// TestOutage finds the gap around a fault, and no other.
func TestOutage(t *testing.T) {
	failed := errors.New("no answer")
	var attempts []attempt
	for _, a := range []struct {
		ended time.Duration
		err   error
	}{{10, nil}, {60, nil}, {70, nil}, {75, nil}, {80, failed}, {90, failed}, {105, nil}, {110, nil}, {115, nil}} {
		attempts = append(attempts, attempt{ended: a.ended, err: a.err})
	}
	o := newOutage(attempts, 72)
	if o.acked != 7 || o.lastWrite != 75 || o.resumed != 105 || o.gap() != 30 {
		t.Errorf("got %+v", o)
	}
	if got, want := o.strip(60, 120, 12), "█·██·····███"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestLocate(t *testing.T) {
	view := &adminapi.ClusterView{Shards: []adminapi.ShardRow{{ID: 0, Leader: 3}}}
	for i, r := range slot.Split(2) {
		view.Shards = append(view.Shards, adminapi.ShardRow{
			ID: katakv.ShardID(i + 1), Slots: &r, Leader: katakv.NodeID(i + 1), Replicas: []placement.Replica{{Node: 4}, {Node: katakv.NodeID(i + 1)}},
		})
	}
	a := locate(view, "user:123")
	if a.slot != slot.Of([]byte("user:123")) || a.shard != 2 || a.leader != 2 || a.replicas() != "n2 n4" || !a.on(4) || a.on(1) {
		t.Errorf("got %+v", a)
	}
}

// TestFunctions reads the names in this very test.
func TestFunctions(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	functions, err := readFunctions(program)
	if err != nil {
		t.Fatal(err)
	}
	at := slices.IndexFunc(functions, func(f function) bool { return strings.HasSuffix(f.Name, "tour.TestFunctions") })
	if at < 0 || functions[at].File != "tour_test.go" || functions[at].Line == 0 || functions[at].Bytes == 0 {
		t.Fatalf("of %d functions this one is not right, at %d", len(functions), at)
	}
	text, err := records(functions)
	if err != nil || strings.Count(text, "\n") != len(functions) {
		t.Errorf("%d lines for %d functions: %v", strings.Count(text, "\n"), len(functions), err)
	}
	if _, err := readFunctions("/dev/null"); err == nil {
		t.Error("there are functions in nothing")
	}
}

func TestSummary(t *testing.T) {
	s := &Summary{Version: "1.2.3", Date: time.Unix(0, 0), Processors: 2, Took: 21 * time.Second}
	if page := s.Markdown(); !strings.Contains(page, "No step") {
		t.Errorf("an empty tour says:\n%s", page)
	}
	s.record("kill", []Fact{{What: "no writes for", Value: "first"}})
	s.record("place", []Fact{{What: "a|b", Value: "75.0 %"}})
	s.record("kill", []Fact{{What: "no writes for", Value: "251 ms"}})
	page := s.Markdown()
	for _, want := range []string{"katakv 1.2.3", "2 processors", "## A leader dies", "| no writes for | 251 ms |", `| a\|b | 75.0 % |`, "--steps kill"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page does not say %q:\n%s", want, page)
		}
	}
	if strings.Contains(page, "first") || strings.Index(page, "Where keys live") > strings.Index(page, "A leader dies") {
		t.Errorf("the steps are not each there once and in order:\n%s", page)
	}
	if !slices.Equal(s.Ran, []string{"place", "kill"}) {
		t.Errorf("ran %v", s.Ran)
	}
}
