package e2e

import (
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestSnapshotSpeed saves a million keys of 100 bytes, in turns with Redis: alone, and while 50 clients are busy.
func TestSnapshotSpeed(t *testing.T) {
	require.Measurement(t)
	const fill = `for i = 0, 999999 do
		local hash = redis.sha1hex(i)
		redis.call('SET', string.format('key:%012d', i), hash .. redis.sha1hex(hash) .. hash:reverse():sub(21))
	end`
	dir, patient := t.TempDir(), client.Options{Timeout: adoptPatience}
	redis := startIn(t, require.LatestRedis, dir, "--save", "")
	harness.Do(t, harness.DialWith(t, redis, patient), "EVAL", fill, 0)
	harness.Do(t, harness.DialWith(t, redis, patient), "SAVE")
	ours := adopt(t, dirWith(t, readFile(t, dir, "dump.rdb")), "--save", "", "--rdbcompression", "no").addr

	figures := map[string][]float64{}
	for range 5 {
		var seconds []float64
		for _, addr := range []string{ours, redis} {
			conn, began := harness.DialWith(t, addr, patient), time.Now()
			harness.Do(t, conn, "SAVE")
			seconds = append(seconds, time.Since(began).Seconds())
		}
		figures["SAVE, in Redis's time"] = append(figures["SAVE, in Redis's time"], seconds[0]/seconds[1])
	}
	for range 5 {
		for _, command := range []string{"get", "set"} {
			alone, name := requestsPerSecond(t, ours, command), "throughput during a snapshot, "+command
			stop := keepSaving(t, harness.DialWith(t, ours, patient))
			figures[name] = append(figures[name], requestsPerSecond(t, ours, command)/alone)
			stop()
		}
	}
	for name, ratios := range figures {
		slices.Sort(ratios)
		harness.Figure(t, name+", lowest", ratios[0], "")
		harness.Figure(t, name+", median", ratios[len(ratios)/2], "")
		harness.Figure(t, name+", highest", ratios[len(ratios)-1], "")
	}
}

// keepSaving runs one SAVE after the other until stop is called.
func keepSaving(t *testing.T, conn *client.Conn) (stop func()) {
	var saving sync.WaitGroup
	stopped := make(chan struct{}, 1)
	saving.Go(func() {
		for len(stopped) == 0 {
			if _, err := conn.Do(t.Context(), "SAVE"); err != nil {
				t.Error(err)
				return
			}
		}
	})
	return func() {
		stopped <- struct{}{}
		saving.Wait()
	}
}

func requestsPerSecond(t *testing.T, addr, command string) float64 {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), require.Tool(t, "redis-benchmark"), "-u", "redis://"+addr, "-q",
		"-t", command, "-n", "200000", "-r", "1000000", "-d", "100").CombinedOutput()
	match := regexp.MustCompile(`([0-9.]+) requests per second`).FindSubmatch(out)
	if err != nil || match == nil {
		t.Fatalf("redis-benchmark: %v: %s", err, out)
	}
	rate, err := strconv.ParseFloat(string(match[1]), 64)
	check(t, err)
	return rate
}
