package kv_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
)

func TestCollectionThatIsWrittenWholeIsOneRecord(t *testing.T) {
	for name, test := range map[string]struct {
		write  func(elements []string) command.Operation
		length string
	}{
		"hash": {func(e []string) command.Operation { return do("hset", pairsOf("k", "f", e)...) }, "hlen"},
		"zset": {func(e []string) command.Operation { return do("zadd", pairsOf("k", "1", e)...) }, "zcard"},
		"set":  {func(e []string) command.Operation { return do("sadd", append([]string{"k"}, e...)...) }, "scard"},
		"list": {func(e []string) command.Operation { return do("rpush", append([]string{"k"}, e...)...) }, "llen"},
	} {
		elements := names(strings.Repeat("v", 100), 50)
		l := newLeader(t)
		for _, step := range []struct {
			ops        []command.Operation
			length     string
			hasSubkeys bool
		}{
			{[]command.Operation{test.write(elements[:30])}, "30", false},
			{[]command.Operation{do("expire", "k", "100")}, "30", false},
			{[]command.Operation{test.write(elements[30:31])}, "31", false},
			{[]command.Operation{test.write(elements[31:])}, "50", true},
			{[]command.Operation{do("del", "k"), test.write(elements[:30])}, "30", false},
			{[]command.Operation{do("del", "k"), test.write(elements)}, "50", true},
		} {
			l.run(t, noon, step.ops...)
			length, hasSubkeys := text(read(l.machine, l.engine, do(test.length, "k"))), len(subkeysIn(t, l.engine)) > 0
			if length != step.length || hasSubkeys != step.hasSubkeys {
				t.Errorf("%s: got %s elements, and subkeys: %t; want %s and %t",
					name, length, hasSubkeys, step.length, step.hasSubkeys)
			}
		}
	}
}

// An older leader may execute a participant again, and must find the same order of members.
func TestFirstChangeUnpacksAtOlderLevels(t *testing.T) {
	l := newLeader(t)
	l.evaluator.Settings().FeatureLevel = feature.LateUnpacking - 1
	l.run(t, noon, do("sadd", append([]string{"k"}, names(strings.Repeat("v", 100), 30)...)...))
	l.run(t, noon, do("sadd", "k", "new"))
	if len(subkeysIn(t, l.engine)) == 0 {
		t.Error("the set is still packed")
	}
}

// pairsOf returns the arguments of HSET or ZADD. first is a score, or the start of the fields' names.
func pairsOf(key, first string, elements []string) []string {
	args := []string{key}
	for _, element := range elements {
		args = append(args, first+strings.TrimLeft(element, "v"), element)
	}
	return args
}
