package bench

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
)

// builtKataKV returns the path of a katakv to measure beside Redis.
func builtKataKV(t *testing.T) string {
	t.Helper()
	require.Tool(t, "redis-server")
	require.Tool(t, "redis-cli")
	return require.Binary(t)
}

// TestMeasurePeers lets all systems have all loads for a moment.
func TestMeasurePeers(t *testing.T) {
	require.Measurement(t)
	report, err := MeasurePeers(t.Context(), PeersOptions{Binary: builtKataKV(t), Rounds: 1, Duration: 500 * time.Millisecond, Dir: t.TempDir(), Progress: t.Output()})
	if err != nil {
		t.Fatal(err)
	}
	for load := range peerLoads {
		for peer, name := range report.names {
			for column, head := range peerColumns {
				if value, _ := report.column(load, peer, column); value.Min <= 0 && column != processor { // the kernel counts that in steps of 10 ms
					t.Errorf("%s, %s: %s is %v", peerLoads[load].name, name, head, value)
				}
			}
		}
	}
}

func TestWithoutRedis(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if _, err := MeasurePeers(t.Context(), PeersOptions{Dir: t.TempDir()}); !errors.Is(err, ErrNoRedis) {
		t.Errorf("got %v", err)
	}
}

func TestPeersReport(t *testing.T) {
	report := newPeersReport([]peer{{name: "Redis, durable"}, {name: "KataKV"}}, peerLoads)
	for load := range peerLoads {
		for _, speed := range []float64{100, 200, 400} {
			report.add(load, 0, measured{perSecond: 1000, processor: 10, median: 1, p99: 2, p999: 3, memory: 50, disk: 60})
			report.add(load, 1, measured{perSecond: 10 * speed, processor: 5, median: 1, p99: 2, p999: 3, memory: 500, disk: 60})
		}
	}
	table := report.Table()
	for _, want := range []string{"| SET, 64 connections | operations/s |", "| Redis, durable | 1000 | 10.0 |", "| KataKV | 2000, 2.00x (1.00 to 4.00) | 5.0, 0.50x (0.50 to 0.50) |"} {
		if !strings.Contains(table, want) {
			t.Errorf("no %q in\n%s", want, table)
		}
	}
	if svg := report.SVG(); strings.Count(svg, `class="own"`) != len(peerLoads) || !strings.Contains(svg, ">2.00</text>") {
		t.Errorf("got %s", svg)
	}
}

// TestMeasureScale lets a few clients find a few keys.
func TestMeasureScale(t *testing.T) {
	require.Measurement(t)
	report, err := MeasureScale(t.Context(), ScaleOptions{
		PeersOptions: PeersOptions{Binary: builtKataKV(t), Rounds: 1, Duration: 400 * time.Millisecond, Dir: t.TempDir(), Progress: t.Output()},
		Clients:      []int{1, 10}, Keys: []int64{1000, 2000, 4000},
	})
	if err != nil {
		t.Fatal(err)
	}
	table, svg := report.Table(), report.SVG()
	for _, want := range []string{"| SET, 10 clients | operations/s |", "| GET, 4000 keys | operations/s |", "| keys written in a second | 1000 keys | 2000 keys | 4000 keys |"} {
		if !strings.Contains(table, want) {
			t.Errorf("no %q in\n%s", want, table)
		}
	}
	if strings.Count(svg, "<polyline") != 16 || strings.Contains(svg, "NaN") {
		t.Errorf("got %s", svg)
	}
}
