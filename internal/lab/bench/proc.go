package bench

import (
	"bytes"
	"fmt"
	"io/fs"
	"strconv"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// cpuTick is the unit of CPU times in /proc: USER_HZ, which is 100 on every Linux that Go supports.
	cpuTick = 10 * time.Millisecond

	// pageBytes is the unit of memory sizes in /proc/PID/stat on common server platforms.
	pageBytes = 4096
)

// processUsage is what a process has used so far.
type processUsage struct {
	pid      int
	started  uint64 // ticks since boot; distinguishes processes that had the same pid
	cpu      time.Duration
	rssBytes int64
}

// readUsage reads /proc/PID/stat: user and system time of all threads, including those that have ended. Source:
// proc_pid_stat(5).
func readUsage(proc fs.FS, pid int) (processUsage, error) {
	data, err := fs.ReadFile(proc, strconv.Itoa(pid)+"/stat")
	if err != nil {
		return processUsage{}, fmt.Errorf("read CPU usage of process %d: %w", pid, err)
	}
	// The second field is the program's name in parentheses, which may hold spaces and parentheses itself.
	name := bytes.LastIndexByte(data, ')')
	if name < 0 {
		return processUsage{}, fmt.Errorf("read CPU usage of process %d: no name in %q", pid, data)
	}
	fields := bytes.Fields(data[name+1:])
	var numbers [4]uint64
	for i, index := range [4]int{14, 15, 22, 24} { // utime, stime, starttime, rss; counted from 1
		if len(fields) <= index-3 {
			return processUsage{}, fmt.Errorf("read CPU usage of process %d: only %d fields", pid, len(fields)+2)
		}
		numbers[i], err = strconv.ParseUint(string(fields[index-3]), 10, 63)
		if err != nil {
			return processUsage{}, fmt.Errorf("read CPU usage of process %d: field %d: %w", pid, index, err)
		}
	}
	return processUsage{
		pid: pid, started: numbers[2], cpu: time.Duration(numbers[0]+numbers[1]) * cpuTick,
		rssBytes: int64(numbers[3]) * pageBytes,
	}, nil
}

// ProcessorTime returns the CPU time of a process, all its threads together. proc is the machine's /proc.
func ProcessorTime(proc fs.FS, pid int) (time.Duration, error) {
	used, err := readUsage(proc, pid)
	return used.cpu, err
}

// readBusy returns the CPU time of everything on the machine except idle time, from the first line of /proc/stat.
func readBusy(proc fs.FS) (time.Duration, error) {
	data, err := fs.ReadFile(proc, "stat")
	if err != nil {
		return 0, fmt.Errorf("read system CPU usage: %w", err)
	}
	line, _, _ := bytes.Cut(data, []byte("\n"))
	fields := bytes.Fields(line)
	// cpu user nice system idle iowait irq softirq steal
	if len(fields) < 8 || string(fields[0]) != "cpu" {
		return 0, fmt.Errorf("read system CPU usage: unexpected first line: %q", line)
	}
	var ticks uint64
	for _, i := range []int{1, 2, 3, 6, 7} {
		n, err := strconv.ParseUint(string(fields[i]), 10, 63)
		if err != nil {
			return 0, fmt.Errorf("read system CPU usage: %w", err)
		}
		ticks += n
	}
	return time.Duration(ticks) * cpuTick, nil
}

// meter reads the usage of the servers, of this process and of the whole machine.
type meter struct {
	proc fs.FS
	pids []int
}

// sample is the usage at one moment.
type sample struct {
	servers []processUsage
	self    time.Duration
	busy    time.Duration
}

// read samples the CPU time of this process, the servers and the whole machine, before or after a benchmark's
// measurement. It returns an error if a server process has ended. Without a /proc it measures only this process.
func (m *meter) read() (sample, error) {
	r := sample{self: clock.CPU()}
	if m.proc == nil {
		return r, nil
	}
	for _, pid := range m.pids {
		server, err := readUsage(m.proc, pid)
		if err != nil {
			return r, err
		}
		r.servers = append(r.servers, server)
	}
	var err error
	r.busy, err = readBusy(m.proc)
	return r, err
}

// addUsage adds the CPU usage between two samples, and the servers' resident memory, to a benchmark's result. interval
// is the time between the samples, which differs a little from the measured time. A changed start time means that a
// server's process id was reused.
func (r *Result) addUsage(before, after sample, interval time.Duration) error {
	var servers time.Duration
	for i := range after.servers {
		from, to := before.servers[i], after.servers[i]
		if from.started != to.started {
			return fmt.Errorf("process %d exited during the run: check its log and run the benchmark again", to.pid)
		}
		servers += to.cpu - from.cpu
		r.Servers = append(r.Servers, Server{
			PID: to.pid, CPUMicros: (to.cpu - from.cpu).Microseconds(), RSSBytes: to.rssBytes,
		})
		r.ServerRSSBytes += to.rssBytes
	}
	r.ServerCores = servers.Seconds() / interval.Seconds()
	r.ClientCores = (after.self - before.self).Seconds() / interval.Seconds()
	if after.busy > 0 {
		r.OtherCores = (after.busy-before.busy).Seconds()/interval.Seconds() - r.ServerCores - r.ClientCores
	}
	if r.Operations > 0 {
		r.ServerMicrosPerOperation = r.ServerCores * r.Seconds * 1e6 / float64(r.Operations)
	}
	return nil
}
