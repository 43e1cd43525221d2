package costs_test

import (
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
)

const (
	// smallSize is above the limits of what a command may read in any case, such as the keys of a brief scan.
	smallSize, largeSize = 3000, 30_000
	// repeats is on how many elements a command is tried, because its cost depends on their positions.
	repeats = 40
	// fewRecords is the least that a call is charged, because a value in subkeys takes three lookups instead of one.
	fewRecords = 4
)

// allLines returns the commands of all tables.
func allLines() []string {
	return slices.Concat(constant, linear, slices.Sorted(maps.Keys(exceptions)))
}

// costsOf returns the mean cost of each command, on collections with so many elements.
func (s *shard) costsOf(d dataSet, elements int) map[string]cost {
	s.collect()
	s.try(words("dbsize")) // its cost follows the writes since the last count: see TestCountsFollowTheWrites
	costs := make(map[string]cost)
	for _, line := range allLines() {
		tries, least := repeats, int64(fewRecords)
		if slices.Contains(linear, line) {
			tries, least = 1, survivors // a linear command may visit each element
		} else if e, excepted := exceptions[line]; excepted && e.records == 0 {
			tries = 1
		}
		total := s.measure(func() {
			for i := range tries {
				share := func(n int) int { return (2*i + 1) * n / (2 * tries) }
				s.try(words(strings.NewReplacer(
					"#", number(d.kept[share(survivors/2)]), "@", strconv.Itoa(share(elements)),
					"^", strconv.Itoa(share(longFactor*elements)),
				).Replace(line)))
			}
		})
		costs[line] = cost{records: max(total.records/int64(tries), least), logged: total.logged / int64(tries)}
	}
	return costs
}

// measureStates returns the costs of all commands on a data set, by the name of its state.
func measureStates(t *testing.T, size int) map[string]map[string]cost {
	d, costs := newDataSet(size), make(map[string]map[string]cost)
	load := func() *shard {
		s := newShard(t)
		s.load(d.all)
		for _, f := range keys.add {
			s.each(f, d.all)
		}
		s.pass(1000)
		return s
	}
	s := load()
	costs["fresh"] = s.costsOf(d, size)
	s.removeMost(d)
	costs["removed"] = s.costsOf(d, survivors)
	s = load()
	s.expireMost(d)
	costs["expired"] = s.costsOf(d, survivors)
	return costs
}

// With ten times the data, a command that is O(1) or O(log N) in Redis may cost twice as much. Once most elements are
// gone, both data sets have the same size, and that holds for every command.
func TestCostsDoNotGrowWithTheData(t *testing.T) {
	small, large := measureStates(t, smallSize), measureStates(t, largeSize)
	for _, state := range []string{"fresh", "removed", "expired"} {
		for _, line := range allLines() {
			before, after := small[state][line], large[state][line]
			grows := after.records > 2*before.records || after.logged > 2*before.logged
			e, excepted := exceptions[line]
			switch {
			case excepted && e.records > 0 && after.records > e.records:
				t.Errorf("%s, %s: the cost %+v exceeds %d records", line, state, after, e.records)
			case excepted, state == "fresh" && slices.Contains(linear, line):
			case grows:
				t.Errorf("%s, %s: the cost grows from %+v to %+v", line, state, before, after)
			}
		}
	}
}

func TestEveryDataCommandHasARow(t *testing.T) {
	tested := make(map[string]bool)
	for _, line := range allLines() {
		spec, err := command.Resolve(words(line))
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		tested[spec.FullName()] = true
	}
	for _, parent := range command.All() {
		for _, spec := range append([]*command.Spec{parent}, parent.Subcommands...) {
			// The cost of a script is that of its commands, and Redis has no KATA.
			onData := spec.Exec != nil && spec.Group != command.GroupScripting && spec.Group != command.GroupKata
			if name := spec.FullName(); onData && tested[name] == (untested[name] != "") {
				t.Errorf("%s needs either a row or a reason", name)
			}
		}
	}
}

func TestExceptionsAreInTheManual(t *testing.T) {
	manual, err := os.ReadFile("../../docs/reference/redis.md")
	check(t, err)
	_, section, _ := strings.Cut(string(manual), "\n## Cost of commands\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for line, e := range exceptions {
		if !strings.Contains(section, "\n| "+e.row) {
			t.Errorf("%s: the manual has no row for %s", line, e.row)
		}
	}
}
