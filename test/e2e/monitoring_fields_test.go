package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/test/harness"
)

func TestInfoFieldsOfExporters(t *testing.T) {
	t.Parallel()
	conn := dialPatiently(t, harness.Borrow(t).Nodes[0])
	info := func() map[string]float64 {
		numbers := map[string]float64{}
		for line := range strings.FieldsSeq(harness.Do(t, conn, "INFO").Text()) {
			name, value, _ := strings.Cut(line, ":")
			numbers[name], _ = strconv.ParseFloat(strings.TrimSuffix(value, "%"), 64)
		}
		return numbers
	}
	before := info()
	for name, most := range map[string]float64{
		"hz": 1000, "configured_hz": 1000, "used_memory_peak_perc": 100, "used_memory_dataset": before["used_memory"],
	} {
		if got := before[name]; got <= 0 || got > most {
			t.Errorf("%s is %v, want a positive value up to %v", name, got, most)
		}
	}
	for range 10 {
		harness.Do(t, conn, "INCR", "n")
	}
	harness.Eventually(t, func() error {
		if grown := info()["master_repl_offset"] - before["master_repl_offset"]; grown < 10 {
			return fmt.Errorf("10 writes have advanced master_repl_offset by %v", grown)
		}
		return nil
	})
}

// TestIdleTimeWithoutLimit asks in a cross-shard transaction too, which is what a pipeline of redis-py sends.
func TestIdleTimeWithoutLimit(t *testing.T) {
	t.Parallel()
	conn := dialPatiently(t, harness.Borrow(t).Nodes[0])
	harness.Do(t, conn, "MSET", "a", 1, "b", 1)
	harness.Eventually(t, func() error {
		harness.Do(t, conn, "GET", "a")
		replies, err := exchange(t.Context(), conn, parse("OBJECT IDLETIME b; MULTI; OBJECT IDLETIME a; OBJECT IDLETIME b; EXEC")...)
		if err != nil {
			t.Fatal(err)
		}
		if both := replies[4].Elems; replies[0].Int < 1 || both[0].Int >= both[1].Int {
			return fmt.Errorf("the used and the unused key are idle for %s", plainText(replies[4]))
		}
		return nil
	})
}

// TestInfoShowsNoReplicaLag checks the offsets that exporters subtract from master_repl_offset.
func TestInfoShowsNoReplicaLag(t *testing.T) {
	t.Parallel()
	replicas := 0
	for _, n := range harness.Borrow(t).Nodes {
		info := harness.Do(t, harness.Dial(t, n.Cluster), "INFO", "replication").Text()
		_, offset, _ := strings.Cut(info, "master_repl_offset:")
		online := strings.Count(info, "state=online")
		if strings.Count(info, ",offset="+strings.Fields(offset)[0]+",") != online {
			t.Errorf("the offsets differ: %q", info)
		}
		replicas += online
	}
	if replicas == 0 {
		t.Error("no node lists a replica")
	}
}
