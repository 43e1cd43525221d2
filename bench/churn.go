package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/client"
)

// churnPhases divides a run for its summary, which compares the last phase with the second: in 30 minutes, the last
// five with minutes 5 to 10.
const churnPhases = 6

// ChurnOptions say what [MeasureChurn] measures. Duration is rounded down to whole intervals.
type ChurnOptions struct {
	PeersOptions
	Interval time.Duration
	Nodes    int
	// Items is the length of each queue, the number of players, and the number of cache keys.
	Items int
}

// MeasureChurn runs two queues, a leaderboard and a cache with TTLs through one plain port. It writes a table row to out
// after each interval, and at the end how the results have drifted. It needs Linux's /proc.
func MeasureChurn(ctx context.Context, o ChurnOptions, out io.Writer) (err error) {
	if o.Interval <= 0 || o.Duration/o.Interval < churnPhases {
		return fmt.Errorf("%v is not at least %d intervals of %v: change -duration or -interval",
			o.Duration, churnPhases, o.Interval)
	}
	dir, remove, err := temporaryDir(o.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	s, err := startUp(ctx, exec.Command(o.Binary, "up", "--nodes", fmt.Sprint(o.Nodes)), dir)
	if err != nil {
		return err
	}
	defer s.stop()
	var filling, running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	connect := func(workload, n int, meter *churnMeter, use func(*churnClient)) {
		conn, err := client.Dial(ctx, s.plain[0], client.Options{})
		if err != nil {
			cancel(err)
			return
		}
		defer func() { _ = conn.Close() }()
		use(&churnClient{ctx, cancel, conn, rand.New(rand.NewPCG(uint64(workload), uint64(n))), o.Items, meter})
	}
	for i, w := range churnWorkloads {
		filling.Go(func() { connect(i, churnConnections, nil, func(c *churnClient) { c.fill(w) }) })
	}
	filling.Wait()
	meters := make([]churnMeter, len(churnWorkloads))
	for i, w := range churnWorkloads {
		var added atomic.Int64
		loop := func(c *churnClient) {
			for ctx.Err() == nil {
				w.step(c, o.Items+int(added.Add(1)))
			}
		}
		for n := range churnConnections {
			running.Go(func() { connect(i, n, &meters[i], loop) })
		}
	}
	return o.report(ctx, s, meters, out)
}

func (o *ChurnOptions) report(ctx context.Context, s *system, meters []churnMeter, out io.Writer) error {
	columns := []string{"time"}
	for _, w := range churnWorkloads {
		columns = append(columns, w.name+", ops/s", "p99.9, ms")
	}
	columns = append(columns, "total, ops/s", "CPU, µs/op", "write amplification", "disk, MiB", "RSS, MiB")
	_, _ = fmt.Fprintf(out, "| %s |\n|%s\n", strings.Join(columns, " | "), strings.Repeat(" --- |", len(columns)))
	before, err := s.usage()
	if err != nil {
		return err
	}
	ticker := time.NewTicker(o.Interval)
	defer ticker.Stop()
	var rows [][]float64
	for elapsed := o.Interval; elapsed <= o.Duration; elapsed += o.Interval {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		after, err := s.usage()
		if err != nil {
			return err
		}
		row := churnRow(meters, before, after, len(s.pids))
		printRow(out, elapsed.String(), "%.1f", row)
		rows, before = append(rows, row), after
	}
	printRow(out, "last sixth / second sixth", "%.2fx", drift(rows))
	return context.Cause(ctx)
}

// churnRow ends an interval. Write amplification, disk use and memory are the means of the nodes.
func churnRow(meters []churnMeter, before, after usage, nodes int) (row []float64) {
	seconds, commands, written := after.at.Sub(before.at).Seconds(), 0.0, 0.0
	for i := range meters {
		c := meters[i].take()
		n := float64(c.latencies.Count())
		row = append(row, n/seconds, c.latencies.Quantile(0.999).Seconds()*1000)
		commands, written = commands+n, written+float64(c.writtenBytes)
	}
	mean := func(bytes int64) float64 { return float64(bytes) / float64(nodes) }
	return append(row, commands/seconds, float64((after.cpu-before.cpu).Microseconds())/commands,
		mean(after.writtenBytes-before.writtenBytes)/written, mean(after.diskBytes)/(1<<20), mean(after.rssBytes)/(1<<20))
}

// drift returns for each column the mean of the last phase divided by that of the second.
func drift(rows [][]float64) []float64 {
	n, ratios := len(rows)/churnPhases, make([]float64, len(rows[0]))
	for column := range ratios {
		early, late := 0.0, 0.0
		for i := range n {
			early, late = early+rows[n+i][column], late+rows[len(rows)-n+i][column]
		}
		ratios[column] = late / early
	}
	return ratios
}

func printRow(out io.Writer, name, format string, values []float64) {
	for _, value := range values {
		name += " | " + fmt.Sprintf(format, value)
	}
	_, _ = fmt.Fprintf(out, "| %s |\n", name)
}

// usage is the sum over the processes of a system.
type usage struct {
	at                                time.Time
	cpu                               time.Duration
	writtenBytes, diskBytes, rssBytes int64
}

func (s *system) usage() (u usage, err error) {
	u.cpu, err = s.processorTime()
	for _, pid := range s.pids {
		written, ioErr := procNumber(pid, "io", "write_bytes")
		rssKiB, statusErr := procNumber(pid, "status", "VmRSS")
		u.writtenBytes, u.rssBytes = u.writtenBytes+written, u.rssBytes+rssKiB<<10
		err = errors.Join(err, ioErr, statusErr)
	}
	walkErr := filepath.Walk(s.dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			u.diskBytes += info.Size()
		} else if errors.Is(err, fs.ErrNotExist) { // deleted by a compaction meanwhile
			return nil
		}
		return err
	})
	u.at = time.Now()
	return u, errors.Join(err, walkErr)
}

// procNumber reads a line "field: number", other than the first, of a file in /proc/PID.
func procNumber(pid int, file, field string) (n int64, err error) {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	if err == nil {
		_, rest, _ := strings.Cut(string(data), "\n"+field+":")
		_, err = fmt.Sscan(rest, &n)
	}
	if err != nil {
		return 0, fmt.Errorf("read %s of process %d: %w", field, pid, err)
	}
	return n, nil
}
