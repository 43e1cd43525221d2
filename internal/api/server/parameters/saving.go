package parameters

import (
	"math"

	"github.com/katakv/katakv/internal/ops/saving"
)

// savingParameters returns the parameters about Redis's files. Only `katakv redis-server` writes those.
func (c *Config) savingParameters() []parameter {
	s := c.Saver
	if s == nil {
		return []parameter{
			fixed("appendonly", "yes", "every acknowledged write is on the disks of a majority"),
			fixed("save", "", "every acknowledged write is on disk already"),
		}
	}
	parsePoints := func(value string) (_ saving.Points, wrong string) {
		points, err := saving.ParsePoints(value)
		if err != nil {
			wrong = "Invalid save parameters"
		}
		return points, wrong
	}
	points := func() saving.Points { return s.Schedule().Points }
	percentage := func() int64 { return s.Status().RewritePercentage }
	setPercentage := func(percent int64) {
		_ = s.SetRewritePercentage(c.Context, percent) // INFO and the log report a failed snapshot
	}
	return []parameter{
		variable("appendonly", func() bool { return s.Schedule().AppendOnly }, s.SetAppendOnly, yesNo, parseYesNo),
		variable("rdbcompression", s.Compress.Load, s.Compress.Store, yesNo, parseYesNo),
		variable("save", points, s.SetPoints, saving.Points.String, parsePoints),
		variable("auto-aof-rewrite-percentage", percentage, setPercentage, formatInt, parseRange(0, math.MaxInt32)),
	}
}
