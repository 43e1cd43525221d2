package beyond

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/katakv/katakv/internal/base/system"
	"github.com/katakv/katakv/internal/lab/bench"
)

const (
	stallsMetric     = "katakv_state_write_stalls_total"
	coreReadsMetric  = "katakv_state_core_disk_reads_total"
	electionsMetric  = "katakv_replica_elections_total"
	leaderlessMetric = "katakv_replicas_without_leader"
	metricsTimeout   = 10 * time.Second

	// statBlockBytes is the unit of st_blocks in stat(2).
	statBlockBytes = 512

	// A server has settled if it stays below quietCPU and quietBytes for quietWindow. The window is longer than KataKV
	// postpones compactions after a bulk load.
	quietWindow = 4 * time.Second
	quietCPU    = quietWindow / 10
	quietBytes  = 1 << 20

	settleTimeout = 15 * time.Minute
)

// counters are the cumulative counters of a server. A metric that it lacks is NaN.
type counters struct{ writtenBytes, stalls, coreReads, elections float64 }

func (p *process) counters(ctx context.Context) (counters, error) {
	written, err := p.procNumber("io", "write_bytes:")
	metrics := p.metrics(ctx)
	return counters{
		writtenBytes: written, stalls: sumOfSeries(metrics, stallsMetric),
		coreReads: sumOfSeries(metrics, coreReadsMetric), elections: sumOfSeries(metrics, electionsMetric),
	}, err
}

// sumOfSeries returns the sum of a metric's series, or NaN if it has none.
func sumOfSeries(metrics, name string) float64 {
	line := regexp.MustCompile(`(?m)^` + name + `(?:\{.*\})? (.+)$`)
	series := line.FindAllStringSubmatch(metrics, -1)
	if len(series) == 0 {
		return math.NaN()
	}
	sum := 0.0
	for _, match := range series {
		sum += numberAfter(match[1], "")
	}
	return sum
}

// metrics returns KataKV's Prometheus metrics, or nothing if they are unavailable.
func (p *process) metrics(ctx context.Context) string {
	if p.httpAddr == "" {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, metricsTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.httpAddr+"/metrics", nil)
	if err != nil {
		return ""
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return ""
	}
	return string(text)
}

// takePeakBytes returns the largest resident set since the previous call.
func (p *process) takePeakBytes() (float64, error) {
	const resetPeak = "5" // see proc_pid_clear_refs(5)
	kibibytes, err := p.procNumber("status", "VmHWM:")
	if err != nil {
		return 0, err
	}
	return kibibytes * 1024, os.WriteFile(p.procFile("clear_refs"), []byte(resetPeak), 0)
}

// diskBytes returns the allocated size of the data directory.
func (p *process) diskBytes() (total float64, err error) {
	err = filepath.Walk(p.dir, func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // a compaction has deleted the file
		}
		if err == nil {
			total += float64(info.Sys().(*syscall.Stat_t).Blocks * statBlockBytes)
		}
		return err
	})
	return total, err
}

// settle waits until the server's background work has ended.
func (p *process) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, settleTimeout, fmt.Errorf("still busy after %v", settleTimeout))
	defer cancel()
	lastCPU, lastWritten := time.Duration(0), math.Inf(-1)
	for {
		cpu, cpuErr := bench.ProcessorTime(system.Proc(), p.cmd.Process.Pid)
		written, writtenErr := p.procNumber("io", "write_bytes:")
		if err := errors.Join(cpuErr, writtenErr); err != nil {
			return err
		}
		if cpu-lastCPU < quietCPU && written-lastWritten < quietBytes {
			return nil
		}
		lastCPU, lastWritten = cpu, written
		if err := p.wait(ctx, quietWindow); err != nil {
			return fmt.Errorf("wait for compactions: %w", err)
		}
	}
}

func (p *process) procFile(name string) string {
	return fmt.Sprintf("/proc/%d/%s", p.cmd.Process.Pid, name)
}

func (p *process) procNumber(file, label string) (float64, error) {
	text, err := os.ReadFile(p.procFile(file))
	return numberAfter(string(text), label), err
}

// numberAfter returns the number that follows a label at the start of a line, or NaN.
func numberAfter(text, label string) float64 {
	_, rest, _ := strings.Cut("\n"+text, "\n"+label)
	var number float64
	if _, err := fmt.Sscan(rest, &number); err != nil {
		return math.NaN()
	}
	return number
}
