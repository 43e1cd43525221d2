package sequencer_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/server/sequencer"
)

// TestScripts runs the files in testdata. Each line is an event with its facts, an arrow, and the effect that must be
// due afterwards, perhaps followed by what the sequencer refuses, and after a semicolon by the state of its batch.
// "new" begins another sequencer, "after 1s" lets time pass, and "repeat N: a; b" repeats events.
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
			if got := p.describe(strings.Contains(want, ";")); checked && got != strings.TrimSpace(want) {
				t.Fatalf("%s:%d: %s: got %s", file, i+1, strings.TrimSpace(line), got)
			}
		}
	}
}

type player struct {
	sequencer.Sequencer
	elapsed time.Duration
}

func (p *player) describe(withBatch bool) string {
	text := p.Next().String()
	if p.RefusesWrites() {
		text += ", refuses writes"
	}
	if p.RefusesExec() {
		text += ", refuses EXEC"
	}
	if withBatch {
		text += "; " + p.describeBatch()
	}
	return text
}

func (p *player) describeBatch() string {
	attempts := map[sequencer.Attempt]string{
		sequencer.First: "first", sequencer.AfterPostponement: "after postponement", sequencer.AfterDrop: "after drop",
	}
	text := fmt.Sprintf("due %d-%d, %s", p.Due().From, p.Due().To, attempts[p.Attempt()])
	if p.RefusesDeferred() {
		text += ", refuses deferred"
	}
	if p.KeepsLastReply() {
		text += ", keeps last reply"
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
	batch := sequencer.Batch{
		Commands: 1, HasControl: has("control"), Last: has("last"),
		TrackedCalls: has("tracked"), TrackedControl: has("tracked-exec"), ReceivesPushes: has("subscribed"),
	}
	if has("several") {
		batch.Commands = 3
	}
	if has("calls") {
		batch.Calls = batch.Commands
	}
	progress := sequencer.Progress{
		OutputDue: has("output-due"), ControlNeedsSync: has("needs-sync"), InputLeft: has("input-left"),
		MayHaveGone: has("may-have-gone"), Postponed: sequencer.Range{To: 1},
	}
	if has("at-second") {
		progress.Postponed = sequencer.Range{From: 1, To: 2}
	}
	input := sequencer.Input{
		Now: now, More: has("more") || has("partial"), Partial: has("partial"), Unsent: !has("all-sent"),
		InTransaction: has("in-transaction"), Dismissed: has("dismissed"), Overdue: has("overdue"),
	}
	arrival := sequencer.Arrival{At: now, Drained: has("drained"), Dismissed: has("dismissed")}
	completion := sequencer.Completion{Calls: p.Due().To - p.Due().From, AnyPostponed: has("postponed")}
	if has("calls-left") {
		completion.Calls = 1
	}
	reservation := sequencer.Covered
	if has("again") {
		reservation = sequencer.Dropped
	} else if has("needs-sync") {
		reservation = sequencer.NeedsSync
	}
	return map[string]func(){
		"Received":           func() { p.Received(arrival) },
		"Collected":          func() { p.Collected(batch) },
		"Started":            p.Started,
		"Completed":          func() { p.Completed(completion) },
		"Reserved":           func() { p.Reserved(reservation) },
		"Postponed":          p.Postponed,
		"PushesChecked":      func() { p.PushesChecked(has("messages-due")) },
		"EncodedFailedWrite": p.EncodedFailedWrite,
		"Encoded":            func() { p.Encoded(sequencer.AtEnd, progress) },
		"EncodedSome":        func() { p.Encoded(sequencer.AtDueOutput, progress) },
		"EncodedToPostponed": func() { p.Encoded(sequencer.AtPostponedCall, progress) },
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
