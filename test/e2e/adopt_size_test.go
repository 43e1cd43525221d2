package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// processCost returns the CPU time so far and the peak resident memory of a process.
func processCost(t *testing.T, pid int) (seconds, mebibytes float64) {
	t.Helper()
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	check(t, err)
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	check(t, err)
	for _, ticks := range strings.Fields(string(stat))[13:15] { // in user mode and in the kernel
		n, _ := strconv.ParseFloat(ticks, 64)
		seconds += n / 100
	}
	kibibytes, _ := strconv.ParseFloat(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindStringSubmatch(string(status))[1], 64)
	return seconds, kibibytes / 1024
}

// TestAdoptionAtSize compares the first start with Redis's, and checks that it stays within the node's memory.
func TestAdoptionAtSize(t *testing.T) {
	require.Measurement(t)
	require.Linux(t, "/proc")
	const hugeKeys = `for i = 1, 2e6 do
		redis.call('HSET', 'hash', i, string.rep('v', 20) .. i); redis.call('RPUSH', 'list', 'element ' .. i)
		if i % 2 == 0 then redis.call('XADD', 'stream', i, 'f', i); redis.call('ZADD', 'zset', i, 'member ' .. i) end
	end`
	for _, test := range []struct {
		name      string
		fill      []any
		keys      int64
		memoryMiB int // zero: the default
	}{
		{"million", []any{"DEBUG", "POPULATE", 1_000_000, "key", 100}, 1_000_000, 0},
		{"million-with-ttls", []any{"EVAL", "for i = 1, 1e6 do redis.call('SET', 'key:' .. i, string.rep('v', 100), 'EX', 36000 + i % 3600) end", 0}, 1_000_000, 0},
		{"ten-million", []any{"DEBUG", "POPULATE", 10_000_000, "key", 100}, 10_000_000, 192},
		{"collections", []any{"EVAL", hugeKeys, 0}, 4, 192},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := t.TempDir()
			addr := startIn(t, require.LatestRedis, dir, "--enable-debug-command", "local")
			harness.Do(t, harness.DialWith(t, addr, client.Options{Timeout: adoptPatience}), test.fill...)
			shutDown(t, addr, "SAVE")

			pidFile, began := filepath.Join(t.TempDir(), "pid"), time.Now()
			addr = startIn(t, require.LatestRedis, dir, "--pidfile", pidFile)
			harness.Figure(t, "Redis's start", time.Since(began).Seconds(), "s")
			text, err := os.ReadFile(pidFile)
			check(t, err)
			pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
			cpu, peak := processCost(t, pid)
			harness.Figure(t, "Redis's CPU time", cpu, "s")
			harness.Figure(t, "Redis's peak memory", peak, "MiB")
			shutDown(t, addr, "NOSAVE")

			var words []string
			if test.memoryMiB > 0 {
				words = append(words, fmt.Sprintf("KATAKV_MEMORY=%dMiB", test.memoryMiB))
			}
			began = time.Now()
			a := adopt(t, dir, words...)
			harness.Figure(t, "adoption", time.Since(began).Seconds(), "s")
			cpu, peak = processCost(t, a.cmd.Process.Pid)
			harness.Figure(t, "CPU time", cpu, "s")
			harness.Figure(t, "peak memory", peak, "MiB")
			if test.memoryMiB > 0 && peak > float64(test.memoryMiB) {
				t.Errorf("the adoption took %.0f MiB, and the node may use %d", peak, test.memoryMiB)
			}
			conn := harness.DialWith(t, a.addr, client.Options{Timeout: adoptPatience})
			if got := harness.DoIdempotent(t, conn, "DBSIZE").Int; got != test.keys {
				t.Errorf("got %d keys, want %d", got, test.keys)
			}
		})
	}
}
