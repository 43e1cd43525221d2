package main

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/bytesize"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/ops/redisdata/importer"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy"
)

// importDisplay shows the progress of an import: a line that is redrawn on a terminal, lines elsewhere.
type importDisplay struct {
	mu    sync.Mutex // notes come from other goroutines than the progress
	lines *copyDisplay
	began time.Time
	last  time.Time
	phase keycopy.Phase
	since time.Time // when the phase began
	from  float64   // the part of the phase that was done by then, as in a resumed import
}

func newImportDisplay(out io.Writer) *importDisplay {
	return &importDisplay{lines: newCopyDisplay(out, 0, false), began: time.Now()}
}

func (d *importDisplay) showNote(text string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lines.say("%s", strings.ToUpper(text[:1])+text[1:]+".")
}

func (d *importDisplay) end() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lines.end()
}

// show shows the progress line of an import or export: the phase, its percentage and time left, the keys read, and
// while changes are replicated, the lag. Without a terminal each update adds a line, so updates are throttled, except
// when the phase changes.
func (d *importDisplay) show(p keycopy.Progress) {
	d.mu.Lock()
	defer d.mu.Unlock()
	every := plainProgressInterval
	if d.lines.terminal {
		every = 0
	}
	if p.Phase == d.phase && time.Since(d.last) < every {
		return
	}
	done := min(float64(p.Done)/float64(max(p.Total, 1)), 1)
	if p.Phase != d.phase || done < d.from {
		d.since, d.from = time.Now(), done
	}
	d.phase, d.last = p.Phase, time.Now()
	text := string(p.Phase)
	if p.Phase != keycopy.PhaseFollowing && p.Total > 0 {
		text += fmt.Sprintf(" %3.0f %%", 100*done)
		if done > d.from && done < 1 {
			text += fmt.Sprintf(", %s left", secondsText(time.Since(d.since).Seconds()*(1-done)/(done-d.from)))
		}
	}
	rate := float64(p.Bytes) / max(time.Since(d.began).Seconds(), 1)
	text += fmt.Sprintf("  %s read, %s transferred, %s/s",
		english.Count(p.Keys, "key"), sizeText(p.Bytes), sizeText(int64(rate)))
	if p.Phase == keycopy.PhaseFollowing {
		text += fmt.Sprintf(", %.1f s behind", p.Lag.Seconds())
	}
	if p.Refused+p.Differed > 0 {
		text += fmt.Sprintf(", %d refused, %d differed", p.Refused, p.Differed)
	}
	if p.Trouble != "" {
		text += ", trying again: " + p.Trouble
	}
	d.lines.redraw(text)
}

// surveyText formats the report of 'katakv import --look': what the source Redis holds, how long copying takes, and
// what prevents a migration. rate is the copy limit in bytes per second, or 0 for none.
func surveyText(s *importer.Survey, rate int64) string {
	var b strings.Builder
	_, _ = fmt.Fprintf(&b, "%s: %s, %s in memory\n", s.Server, english.Count(s.Keys(), "key"), sizeText(s.Bytes))
	for _, d := range s.Databases {
		_, _ = fmt.Fprintf(&b, "  database %-2d %12d %s\n", d.Number, d.Keys, english.Plural(d.Keys, "key", "keys"))
	}
	if len(s.Types) > 0 {
		about := ""
		if s.Sampled < s.Keys() {
			about = fmt.Sprintf(", estimated from %d keys", s.Sampled)
		}
		_, _ = fmt.Fprintf(&b, "By type%s:\n", about)
	}
	for _, t := range s.Types {
		_, _ = fmt.Fprintf(&b, "  %-11s %12d %-4s  %s\n",
			t.Type, t.Keys, english.Plural(t.Keys, "key", "keys"), sizeText(t.Bytes))
	}
	if rate > 0 && s.Bytes > rate {
		_, _ = fmt.Fprintf(&b, "Copying takes at least %s at --rate %s, and comparing as long again.\n",
			secondsText(float64(s.Bytes)/float64(rate)), bytesize.Format(rate))
	}
	if !s.Follows {
		b.WriteString("It does not support PSYNC: set notify-keyspace-events to KA, and import with --events.\n")
	}
	if s.CommandsUnknown {
		b.WriteString("It does not report INFO commandstats, so the commands in use were not checked.\n")
	}
	if len(s.MissingCommands) > 0 {
		b.WriteString("Commands in use that KataKV lacks:\n")
	}
	for _, c := range s.MissingCommands {
		_, _ = fmt.Fprintf(&b, "  %s (calls: %d): %s\n", c.Name, c.Calls, c.Reason)
	}
	for _, text := range s.Obstacles {
		_, _ = fmt.Fprintf(&b, "Problem: %s\n", text)
	}
	return b.String()
}

// targetNames are what each command writes to.
var targetNames = map[string]string{"import": "cluster", "export": "Redis server"}

// importText formats the final report of an import or export (command): the keys with problems, and the totals. After a
// cutover it adds the commands that make the source writable again, for a rollback. s is nil if no cutover was
// requested, and s.Closed, the time for which writes were blocked, is zero if none happened.
func importText(command string, s *keycopy.Switch, p keycopy.Progress) string {
	var b strings.Builder
	for _, problem := range p.Problems {
		_, _ = fmt.Fprintf(&b, "%q in database %d: %s\n", problem.Key, problem.Database, problem.Problem)
	}
	for _, problem := range p.LeftOut {
		_, _ = fmt.Fprintf(&b, "LEFT OUT: %s\n", problem)
	}
	_, _ = fmt.Fprintf(&b, "%s read, %d compared: %d refused, %d differed and were copied again\n",
		english.Count(p.Keys, "key"), p.Compared, p.Refused, p.Differed)
	if s == nil || s.Closed == 0 {
		return b.String()
	}
	_, _ = fmt.Fprintf(&b, "Cutover complete. Point the clients to the %s now.\n", targetNames[command])
	if command == "export" && len(s.Reopen) > 0 {
		_, _ = fmt.Fprintf(&b, "The cluster has been read-only for %.1f s. "+
			"To make it writable again:\n  %s --addr %s\n",
			s.Closed.Seconds(), strings.Join(s.Reopen[0].Words, " "), s.Reopen[0].Addr)
		return b.String()
	}
	if len(s.Reopen) > 0 {
		_, _ = fmt.Fprintf(&b, "The source has rejected writes for %.1f s, and will until it restarts. "+
			"To roll back, make it writable again:\n", s.Closed.Seconds())
	}
	for _, command := range s.Reopen {
		flags := "-s " + command.Addr
		if host, port, err := net.SplitHostPort(command.Addr); err == nil {
			flags = "-h " + host + " -p " + port
		}
		if command.TLS {
			flags = "--tls " + flags // and the certificates that the import was given
		}
		_, _ = fmt.Fprintf(&b, "  redis-cli %s %s\n", flags, strings.Join(command.Words, " "))
	}
	return b.String()
}
