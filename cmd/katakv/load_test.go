package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/ops/bulkload"
)

func TestLoadUsage(t *testing.T) {
	for _, args := range [][]string{
		{"load"},
		{"load", "-"},
		{"load", "x", "--key", "name", "--verify", "--restart"},
		{"load", "-", "--key", "name", "--addr", "127.0.0.1"},
		{"load", "-", "--key", "name", "--addr", "127.0.0.1:99999"},
		{"load", "x", "y", "--key", "name"},
		{"bench", "--connections", "0"},
		{"bench", "--reads", "101"},
		{"bench", "more"},
	} {
		var stdout, stderr strings.Builder
		if code := run(t.Context(), args, strings.NewReader(`{"name":"a"}`), &stdout, &stderr); code != exitUsage {
			t.Errorf("%q: got exit code %d, %s", args, code, stderr.String())
		}
	}
	var stdout, stderr strings.Builder
	args := []string{"load", filepath.Join(t.TempDir(), "none"), "--key", "name"}
	if code := run(t.Context(), args, strings.NewReader(""), &stdout, &stderr); code != exitFailure || !strings.Contains(stderr.String(), "none") {
		t.Errorf("a file that is not there: got exit code %d, %s", code, stderr.String())
	}
}

func TestLoadDisplay(t *testing.T) {
	var lines strings.Builder
	display := newLoadDisplay(&lines, 200)
	display.show(bulkload.Progress{Position: bulkload.Position{Bytes: 50}, Records: 5, Bad: 1})
	display.show(bulkload.Progress{Position: bulkload.Position{Bytes: 176}, Complete: true, Records: 20, Retries: 3})
	display.end()
	got := strings.Split(lines.String(), "\n")
	if len(got) != 3 || !strings.HasPrefix(got[0], " 25 %  5 records") || !strings.Contains(got[0], "1 bad") ||
		!strings.HasPrefix(got[1], "100 %  20 records") || !strings.Contains(got[1], "3 retried") {
		t.Errorf("lines: got %q", got)
	}
	lines.Reset()
	stuck := &loadDisplay{copyDisplay: &copyDisplay{out: &lines, total: -1, from: -1}, progressed: time.Now().Add(-time.Minute)}
	for range 3 {
		stuck.show(bulkload.Progress{Retries: 3, Problem: "connection refused"})
	}
	if got := strings.Count(lines.String(), "connection refused"); got != 1 {
		t.Errorf("what is in the way was told %d times: %s", got, lines.String())
	}
	var bar strings.Builder
	terminal := &loadDisplay{copyDisplay: &copyDisplay{out: &bar, terminal: true, total: 200, from: -1}}
	terminal.show(bulkload.Progress{Position: bulkload.Position{Bytes: 100}})
	terminal.end()
	if !strings.HasPrefix(bar.String(), "\r["+strings.Repeat("=", barWidth/2)+" ") || !strings.HasSuffix(bar.String(), "\n") {
		t.Errorf("bar: got %q", bar.String())
	}
}
