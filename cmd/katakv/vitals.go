package main

import (
	"time"

	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/base/clock"
)

// diskUsageInterval is how often the size of the data directory is measured for charts, which visits every file.
const diskUsageInterval = 30 * time.Second

// vitalsReader returns the function for admin.Config.Vitals.
func (b *backend) vitalsReader() func() admin.Vitals {
	var diskBytes int64
	var measured time.Time
	return func() admin.Vitals {
		if time.Since(measured) >= diskUsageInterval && b.Topology().Map != nil {
			diskBytes, measured = dataInfo(b.config.Data).Bytes, time.Now()
		}
		v := admin.Vitals{CPU: clock.CPU(), MemoryBytes: residentBytes(), DiskBytes: diskBytes}
		for _, port := range b.redis {
			v.Errors += port.Figures().Errors
		}
		return v
	}
}
