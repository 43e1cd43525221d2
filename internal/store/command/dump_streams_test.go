package command_test

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// streamCalls make streams of each kind: in the forms of Redis 5.0 and 7.0, large, with groups and without entries.
var streamCalls = map[string][]string{
	"never changed": {"XADD k 5-1 name ann age 40", "XADD k 5-2 name bob age -1", "XADD k 7-0 other 5000000000 x y"},
	"all read":      {"XADD k 1-1 f v", "XADD k 1-2 f v", "XGROUP CREATE k g 0", "XREADGROUP GROUP g ann STREAMS k >", "XREADGROUP GROUP g bob STREAMS k 0", "XACK k g 1-1"},
	"deleted":       {"XADD k 1-1 f v", "XADD k 1-2 f v", "XADD k 1-3 f v", "XGROUP CREATE k g 0", "XREADGROUP GROUP g ann COUNT 2 STREAMS k >", "XDEL k 1-2"},
	"empty":         {"XADD k 3-1 f v", "XGROUP CREATE k g $", "XGROUP CREATE k h 0", "XTRIM k MAXLEN 0"},
	"only a group":  {"XGROUP CREATE k g $ MKSTREAM"},
	"set by hand":   {"XADD k 3-1 f v", "XSETID k 9-9 ENTRIESADDED 70 MAXDELETEDID 8-0", "XGROUP CREATE k g 3-1 ENTRIESREAD 12"},
	"large":         append(strings.Split(strings.Repeat("XADD k * field "+strings.Repeat("v", 50)+"|", 700), "|")[:700], "XTRIM k MAXLEN 650", "XGROUP CREATE k g 0", "XREADGROUP GROUP g ann COUNT 300 STREAMS k >"),
}

var (
	// nodesOfRedis are numbers that depend on how Redis packs entries.
	nodesOfRedis = regexp.MustCompile(`"radix-tree-(keys|nodes)" \d+`)
	// activeTime is shown by Redis 7.2 and later.
	activeTime = regexp.MustCompile(`"active-time" -?\d+ `)
)

// What DUMP makes of a stream is restored here and by Redis with groups, consumers and pending entries, and what Redis
// makes of that is restored here.
func TestDumpOfStreams(t *testing.T) {
	full := []string{"XINFO", "STREAM", "k", "FULL", "COUNT", "0"}
	describe := func(text string) string {
		return activeTime.ReplaceAllString(nodesOfRedis.ReplaceAllString(text, ""), "")
	}
	for name, calls := range streamCalls {
		s := newStore(t)
		s.maxBytes = 1 << 20
		for _, call := range calls {
			if got := s.call(strings.Fields(call)...); strings.HasPrefix(got, "ERR") {
				t.Fatalf("%s: %s: %s", name, call, got)
			}
		}
		want := s.call(full...)
		dump := command.New("dump", []byte("k"))
		payload := string(s.execute(&dump).Bulk)
		if got := s.call("RESTORE", "k", "0", payload, "REPLACE") + s.call(full...); got != "OK"+want {
			t.Errorf("%s: restored here: got %.2000s, want %.2000s", name, got, want)
		}
		if payload[0] == 21 {
			continue // Redis 7.0 refuses it
		}
		answers := askRedis(t, [][][]byte{list("RESTORE", "k", "0", payload), list(full...), list("DUMP", "k")})
		if answers[0] != "OK" || describe(answers[1]) != describe(want) {
			t.Errorf("%s: restored by Redis: got %s, %.2000s, want %.2000s", name, answers[0], answers[1], want)
			continue
		}
		payload, err := strconv.Unquote(answers[2])
		if err != nil {
			t.Fatal(err)
		}
		if got := s.call("RESTORE", "k", "0", payload, "REPLACE") + s.call(full...); got != "OK"+want {
			t.Errorf("%s: restored from Redis: got %.2000s, want %.2000s", name, got, want)
		}
	}
}

// Older nodes would not understand a stream.
func TestLevelOfRestoredStreams(t *testing.T) {
	s := newStore(t)
	s.call("XADD", "k", "1-1", "f", "v")
	dump := command.New("dump", []byte("k"))
	restore := command.New("restore", []byte("k"), []byte("0"), s.execute(&dump).Bulk)
	if level := restore.FeatureLevel(); level != katakv.FeatureLevel(8) {
		t.Errorf("got feature level %d", level)
	}
}
