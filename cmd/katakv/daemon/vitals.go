package daemon

import (
	"fmt"
	"os"
	"time"

	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/disk"
)

// diskUsageInterval is how often the size of the data directory is measured for charts, which visits every file.
const diskUsageInterval = 30 * time.Second

// vitalsReader returns the function that samples the process's CPU time, memory, disk usage and error replies for the
// charts of /v1/history (admin.Config.Vitals). Measuring the data directory visits every file, so its size is cached
// for diskUsageInterval. The function is not safe for concurrent use.
func (b *backend) vitalsReader() func() admin.Vitals {
	var diskBytes int64
	var measured time.Time
	return func() admin.Vitals {
		if time.Since(measured) >= diskUsageInterval && b.Topology().Map != nil {
			diskBytes, measured = dataInfo(b.config.Data).Bytes, time.Now()
		}
		v := admin.Vitals{CPU: clock.CPU(), MemoryBytes: residentBytes(), DiskBytes: diskBytes}
		for _, port := range b.series.Redis {
			v.Errors += port.Metrics().Errors
		}
		return v
	}
}

// residentBytes returns the resident memory of this process, or zero if /proc cannot be read.
func residentBytes() int64 {
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	var all, resident int64
	_, _ = fmt.Sscan(string(text), &all, &resident) // resident stays zero if this fails
	return resident * int64(os.Getpagesize())
}

// dataInfo returns the total size of the files in a data directory, and the free and total space of its file system.
// Files that cannot be read are not counted.
func dataInfo(dir string) adminapi.DataInfo {
	info := adminapi.DataInfo{Path: dir, Bytes: disk.TreeBytes(dir)}
	info.FreeBytes, info.TotalBytes, _ = disk.Space(dir)
	return info
}
