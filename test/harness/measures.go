package harness

import (
	"bufio"
	"fmt"
	"io/fs"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
)

// Sized returns full where a measurement runs at its full size, and otherwise the sample.
func Sized(sample, full int) int {
	if require.Full() {
		return full
	}
	return sample
}

// Figure reports a measurement, rounded to what is worth reading.
func Figure(t *testing.T, name string, value float64, unit string) {
	t.Helper()
	require.Figure(t, name, math.Round(value*10)/10, unit)
}

// Metric returns the sum of a metric's rows on a node.
func Metric(t *testing.T, n *localcluster.Node, name string) float64 {
	t.Helper()
	sum := 0.0
	for _, value := range MetricRows(t, n, name) {
		sum += value
	}
	return sum
}

// MetricRows returns the values of a metric's rows on a node, of which there must be some.
func MetricRows(t *testing.T, n *localcluster.Node, name string) []float64 {
	t.Helper()
	response, err := http.Get("http://" + n.HTTP + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var rows []float64
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		fields := strings.Fields(lines.Text())
		if len(fields) != 2 || fields[0] != name && !strings.HasPrefix(fields[0], name+"{") {
			continue
		}
		value, err := strconv.ParseFloat(fields[1], 64)
		if err != nil {
			t.Fatal(err)
		}
		rows = append(rows, value)
	}
	if len(rows) == 0 {
		t.Fatalf("node %d has no metric %s", n.ID, name)
	}
	return rows
}

// DiskBytes returns what a directory takes on disk, blocks and not lengths: logs are allocated ahead.
func DiskBytes(t *testing.T, dir string) int64 {
	t.Helper()
	const block = 512 // the unit of st_blocks, whatever the file system's
	var total int64
	err := filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		if stat, ok := info.Sys().(*syscall.Stat_t); ok {
			total += stat.Blocks * block
		}
		return nil
	})
	if err != nil && !os.IsNotExist(err) { // files come and go while they are counted
		t.Fatal(err)
	}
	return total
}

// Memory returns a row of /proc/PID/status in bytes: "VmRSS" is the resident memory now, "VmHWM" its peak.
func Memory(t *testing.T, n *localcluster.Node, row string) int64 {
	t.Helper()
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	if err != nil {
		t.Skipf("resident memory is not to be had here: %v", err)
	}
	for line := range strings.Lines(string(data)) {
		fields := strings.Fields(line)
		if len(fields) == 3 && fields[0] == row+":" {
			kib, err := strconv.ParseInt(fields[1], 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			return kib << 10
		}
	}
	t.Fatalf("/proc/%d/status has no %s", n.PID(), row)
	return 0
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// MaxResidentBytes is what a node stays below that was given the memory of memoryVariable.
const MaxResidentBytes = 1 << 30

// CheckMemory reports the peak of the node that used most.
func CheckMemory(t *testing.T, c *localcluster.Cluster, name string) {
	t.Helper()
	var peak, now int64
	for _, n := range c.Nodes {
		peak, now = max(peak, Memory(t, n, "VmHWM")), max(now, Memory(t, n, "VmRSS"))
	}
	Figure(t, name, float64(peak)/(1<<20), "MiB")
	t.Logf("the peak; %d MiB at the end", now>>20)
	if peak >= MaxResidentBytes {
		t.Errorf("a node used %d bytes, want less than %d", peak, MaxResidentBytes)
	}
}
