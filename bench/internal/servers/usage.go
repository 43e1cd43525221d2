package servers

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
	layersMetric     = "katakv_state_level0_layers"
	metricsTimeout   = 10 * time.Second

	// statBlockBytes is the unit of st_blocks in stat(2).
	statBlockBytes = 512

	// A server is quiet while it uses less than one CPU in quietShare, and writes less than quietBytes.
	quietShare = 10
	quietBytes = 1 << 20

	settleTimeout = 15 * time.Minute
)

// Counters are the cumulative counters of a server. A metric that it lacks is NaN.
type Counters struct{ WrittenBytes, Stalls, CoreReads, Elections float64 }

// Counters returns the present values.
func (p *Process) Counters(ctx context.Context) (Counters, error) {
	written, err := p.procNumber("io", "write_bytes:")
	metrics := p.metrics(ctx)
	return Counters{
		WrittenBytes: written, Stalls: sumOfSeries(metrics, stallsMetric),
		CoreReads: sumOfSeries(metrics, coreReadsMetric), Elections: sumOfSeries(metrics, electionsMetric),
	}, err
}

// Layers returns the depth of level 0, or NaN if the server does not report it.
func (p *Process) Layers(ctx context.Context) float64 {
	return sumOfSeries(p.metrics(ctx), layersMetric)
}

// ExpiredKeys returns expired_keys of INFO, or NaN if the server does not report it.
func (p *Process) ExpiredKeys(ctx context.Context) (float64, error) {
	info, err := p.Do(ctx, "INFO", "stats")
	return numberAfter(string(info.Bytes), "expired_keys:"), err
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
func (p *Process) metrics(ctx context.Context) string {
	if p.HTTPAddr == "" {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, metricsTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.HTTPAddr+"/metrics", nil)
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

// TakePeakBytes returns the largest resident set since the previous call.
func (p *Process) TakePeakBytes() (float64, error) {
	const resetPeak = "5" // see proc_pid_clear_refs(5)
	kibibytes, err := p.procNumber("status", "VmHWM:")
	if err != nil {
		return 0, err
	}
	return kibibytes * 1024, os.WriteFile(p.procFile("clear_refs"), []byte(resetPeak), 0)
}

// DiskBytes returns the allocated size of the data directory.
func (p *Process) DiskBytes() (total float64, err error) {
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

// CPUTime returns the CPU time that all nodes have used so far.
func (c Cluster) CPUTime() (total time.Duration, err error) {
	err = c.Each(func(p *Process) error {
		used, err := bench.ProcessorTime(system.Proc(), p.cmd.Process.Pid)
		total += used
		return err
	})
	return total, err
}

// Settle waits until the server's background work has ended: until it has been quiet for a window of time.
func (p *Process) Settle(ctx context.Context, window time.Duration) error {
	ctx, cancel := context.WithTimeoutCause(ctx, settleTimeout, fmt.Errorf("still busy after %v", settleTimeout))
	defer cancel()
	lastCPU, lastWritten := time.Duration(0), math.Inf(-1)
	for {
		cpu, cpuErr := bench.ProcessorTime(system.Proc(), p.cmd.Process.Pid)
		written, writtenErr := p.procNumber("io", "write_bytes:")
		if err := errors.Join(cpuErr, writtenErr); err != nil {
			return err
		}
		if cpu-lastCPU < window/quietShare && written-lastWritten < quietBytes {
			return nil
		}
		lastCPU, lastWritten = cpu, written
		if err := p.Wait(ctx, window); err != nil {
			return fmt.Errorf("wait for compactions: %w", err)
		}
	}
}

func (p *Process) procFile(name string) string {
	return fmt.Sprintf("/proc/%d/%s", p.cmd.Process.Pid, name)
}

func (p *Process) procNumber(file, label string) (float64, error) {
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
