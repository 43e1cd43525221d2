package main

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/katakv/katakv/internal/node/activity"
)

func TestTopFitsTheTerminal(t *testing.T) {
	s, long := &activity.Summary{Hidden: []string{"slow_commands"}}, strings.Repeat("é", 200)
	client := activity.Client{Name: "worker", Address: "10.0.0.1:50000"}
	for range activity.MaxRows {
		s.HotKeys = append(s.HotKeys, activity.HotKey{Location: activity.Location{Key: long}, Load: activity.Load{OpsPerSecond: 1}, Client: &client})
		s.BigKeys = append(s.BigKeys, activity.BigKey{Type: "list", Length: 1_000_000})
		s.Clients = append(s.Clients, activity.BusyClient{Client: client})
		s.CrossShardScripts = append(s.CrossShardScripts, activity.CrossShardScript{Keys: []string{long}})
	}
	for _, size := range [][2]int{{79, 23}, {10, 3}} {
		lines := topScreen(s, size[0], size[1])
		for _, line := range lines {
			if utf8.RuneCountInString(line) > size[0] || len(lines) > size[1] {
				t.Fatalf("%v: got %d lines, with %q", size, len(lines), line)
			}
		}
	}
	screen := strings.Join(topScreen(s, 79, 23), "\n")
	for _, want := range []string{"é…", "worker 10.0.0.1:50000", "1000000 elements", "SLOW COMMANDS: not permitted", "hash tag"} {
		if !strings.Contains(screen, want) {
			t.Errorf("%q is missing from\n%s", want, screen)
		}
	}
}
