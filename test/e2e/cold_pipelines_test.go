//go:build linux

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// largeValues are keys of one type and size, which together exceed the caches of warm-ups many times.
type largeValues struct {
	name string
	// verb creates a key. A string has one element.
	verb                         string
	keys, elements, elementBytes int
	// commands are sent in one pipeline each, for all keys. K is the key.
	commands []string
}

func largeValueCases() []largeValues {
	return []largeValues{
		{"long strings", "SET", harness.Sized(30, 60), 1, 10 << 20, []string{"COPY K {K}copy", "GET K"}},
		{"strings", "SET", 400, 1, 300 << 10, []string{"COPY K {K}copy", "GETDEL K"}},
		{"hashes", "HSET", 40, 500, 4000, []string{"COPY K {K}copy", "HGETALL K"}},
		{"sets", "SADD", 120, 100, 2000, []string{"SUNIONSTORE {K}copy K"}},
		{"lists", "RPUSH", 24, 500, 4000, []string{"LREM K 0 absent"}},
	}
}

func (v largeValues) bytes() int64 { return int64(v.keys * v.elements * v.elementBytes) }

func (v largeValues) create(t *testing.T, conn *client.Conn) {
	t.Helper()
	for key := range v.keys {
		command := []any{v.verb, fmt.Sprint("key", key)}
		for element := range v.elements {
			if v.verb == "HSET" {
				command = append(command, element)
			}
			command = append(command, randomHex(v.elementBytes))
		}
		harness.Do(t, conn, command...)
	}
}

func (v largeValues) pipeline(command string) (commands [][]any) {
	words := strings.Fields(command)
	for key := range v.keys {
		args := []any{words[0]}
		for _, word := range words[1:] {
			args = append(args, strings.ReplaceAll(word, "K", fmt.Sprint("key", key)))
		}
		commands = append(commands, args)
	}
	return commands
}

// bytesRead returns what a node has read by system calls, also from the page cache, except for compactions.
func bytesRead(t *testing.T, n *localcluster.Node) float64 {
	t.Helper()
	compacted := harness.Metric(t, n, "katakv_state_compaction_read_bytes_total")
	counters, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", n.PID()))
	if err != nil {
		t.Skipf("the kernel does not count reads: %v", err)
	}
	var all float64
	_, err = fmt.Sscanf(string(counters), "rchar: %f", &all)
	check(t, err)
	return all - compacted
}

// TestColdPipelinesOfLargeValues checks that warm-ups neither load more than memory holds, nor load it again and again.
func TestColdPipelinesOfLargeValues(t *testing.T) {
	t.Parallel()
	const memoryMiB = 384
	for _, values := range largeValueCases() {
		t.Run(values.name, func(t *testing.T) {
			memory := []string{"--memory", fmt.Sprint(memoryMiB, "MiB")}
			c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, ServeArgs: memory})
			node := c.Nodes[0]
			values.create(t, harness.Dial(t, node.Plain))
			for _, command := range values.commands {
				check(t, node.Terminate()) // empties the node's own caches
				harness.StartAll(t, c)
				harness.WaitReady(t, c)
				evictTables(t, c.Nodes)
				before := bytesRead(t, node)
				doTogether(t, harness.Dial(t, node.Plain), values.pipeline(command)...)
				times := (bytesRead(t, node) - before) / float64(values.bytes())
				peakMiB := harness.Memory(t, node, "VmHWM") >> 20
				t.Logf("%s: read the values %.2f times, with %d MiB of memory", command, times, peakMiB)
				if times > 2 || peakMiB > memoryMiB {
					t.Errorf("%s: want at most 2 times and %d MiB", command, memoryMiB)
				}
			}
		})
	}
}
