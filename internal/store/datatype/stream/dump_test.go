package stream_test

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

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
	for name, calls := range commandtest.StreamCalls {
		s := commandtest.NewStore(t)
		s.MaxBytes = 1 << 20
		for _, call := range calls {
			if got := s.Call(strings.Fields(call)...); strings.HasPrefix(got, "ERR") {
				t.Fatalf("%s: %s: %s", name, call, got)
			}
		}
		want := s.Call(full...)
		dump := command.New("dump", []byte("k"))
		payload := string(s.Run(&dump).Bulk)
		if got := s.Call("RESTORE", "k", "0", payload, "REPLACE") + s.Call(full...); got != "OK"+want {
			t.Errorf("%s: restored here: got %.2000s, want %.2000s", name, got, want)
		}
		if payload[0] == 21 {
			continue // Redis 7.0 refuses it
		}
		answers := commandtest.AskRedis(t, [][][]byte{commandtest.List("RESTORE", "k", "0", payload), commandtest.List(full...), commandtest.List("DUMP", "k")})
		if answers[0] != "OK" || describe(answers[1]) != describe(want) {
			t.Errorf("%s: restored by Redis: got %s, %.2000s, want %.2000s", name, answers[0], answers[1], want)
			continue
		}
		payload, err := strconv.Unquote(answers[2])
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Call("RESTORE", "k", "0", payload, "REPLACE") + s.Call(full...); got != "OK"+want {
			t.Errorf("%s: restored from Redis: got %.2000s, want %.2000s", name, got, want)
		}
	}
}
