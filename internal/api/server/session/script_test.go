package session_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/server/session"
)

// TestScripts runs the files in testdata. Each line is an event with its facts, an arrow, and the effect that must be
// due afterwards, perhaps followed by what the session refuses. "new" begins another session, "after 1s" lets time
// pass, and "repeat N: a; b" repeats events.
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("got the scripts %v and the error %v", files, err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var p player
		for i, line := range strings.Split(string(text), "\n") {
			line, _, _ = strings.Cut(line, "#")
			event, want, checked := strings.Cut(line, "->")
			p.play(event)
			if got := p.describe(); checked && got != strings.TrimSpace(want) {
				t.Fatalf("%s:%d: %s: got %s", file, i+1, strings.TrimSpace(line), got)
			}
		}
	}
}

type player struct {
	session.Session
	elapsed time.Duration
}

func (p *player) describe() string {
	text := p.Next().String()
	if p.RefusesWrites() {
		text += ", refuses writes"
	}
	if p.RefusesExec() {
		text += ", refuses EXEC"
	}
	return text
}

func (p *player) play(line string) {
	words := strings.Fields(line)
	if len(words) == 0 {
		return
	}
	switch words[0] {
	case "new":
		*p = player{}
	case "after":
		d, err := time.ParseDuration(words[1])
		if err != nil {
			panic(err)
		}
		p.elapsed += d
	case "repeat":
		p.repeat(line)
	default:
		p.events(func(fact string) bool { return slices.Contains(words[1:], fact) })[words[0]]()
	}
}

func (p *player) repeat(line string) {
	head, events, _ := strings.Cut(line, ":")
	times := 0
	_, err := fmt.Sscanf(strings.TrimSpace(head), "repeat %d", &times)
	if err != nil {
		panic(err)
	}
	for range times {
		for event := range strings.SplitSeq(events, ";") {
			p.play(event)
		}
	}
}

// events returns all events by name. has reports whether the line has a fact.
func (p *player) events(has func(string) bool) map[string]func() {
	now := time.Unix(0, 0).Add(p.elapsed)
	batch := session.Batch{
		Commands: 1, HasCalls: has("calls"), HasControl: has("control"), Last: has("last"), TrackedCalls: has("tracked"),
		TrackedControl: has("tracked-exec"),
	}
	if has("several") {
		batch.Commands = 2
	}
	progress := session.Progress{
		OutputDue: has("output-due"), ControlNeedsSync: has("needs-sync"), InputLeft: has("input-left"),
		MayHaveGone: has("may-have-gone"),
	}
	input := session.Input{
		Now: now, More: has("more") || has("partial"), Partial: has("partial"), Unsent: !has("all-sent"),
		InTransaction: has("in-transaction"), Dismissed: has("dismissed"), Overdue: has("overdue"),
	}
	arrival := session.Arrival{At: now, Drained: has("drained"), Dismissed: has("dismissed")}
	completion := session.Completion{CallsLeft: has("calls-left"), NeedsSync: has("needs-sync")}
	return map[string]func(){
		"Received":           func() { p.Received(arrival) },
		"Collected":          func() { p.Collected(batch) },
		"Started":            p.Started,
		"Completed":          func() { p.Completed(completion) },
		"Reserved":           func() { p.Reserved(has("again")) },
		"Encoded":            func() { p.Encoded(session.AtEnd, progress) },
		"EncodedSome":        func() { p.Encoded(session.AtDueOutput, progress) },
		"EncodedToPostponed": func() { p.Encoded(session.AtPostponedCall, progress) },
		"Handled":            func() { p.Handled(progress) },
		"Probed":             func() { p.Probed(has("reset")) },
		"Inspected":          func() { p.Inspected(input) },
		"Lingered":           p.Lingered,
		"PushesSwitched":     p.PushesSwitched,
		"Confirmed":          func() { p.Confirmed(!has("failed")) },
		"Written":            func() { p.Written(!has("failed")) },
		"Admitted":           func() { p.Admitted(!has("paused")) },
		"Waited":             func() { p.Waited(!has("gone")) },
		"BeginSharedSync":    p.BeginSharedSync,
		"WantWrite":          p.WantWrite,
		"WantAdmission":      p.WantAdmission,
		"WriteFailed":        p.WriteFailed,
		"WatchFailed":        p.WatchFailed,
		"TransactionEnded":   p.TransactionEnded,
		"End":                p.End,
	}
}
