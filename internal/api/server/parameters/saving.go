package parameters

import (
	"fmt"
	"math"

	"github.com/katakv/katakv/internal/ops/redisdata/bgsave"
)

// savingParameters returns the parameters about Redis's files. Only `katakv redis-server` writes those.
func (c *Config) savingParameters() []parameter {
	if c.Savers == nil {
		return []parameter{
			fixed("appendonly", "yes", "every acknowledged write is on the disks of a majority"),
			fixed("save", "", "every acknowledged write is on disk already"),
		}
	}
	s := c.Savers.Local
	parsePoints := func(value string) (_ bgsave.Points, wrong string) {
		points, err := bgsave.ParsePoints(value)
		if err != nil {
			wrong = "Invalid save parameters"
		}
		return points, wrong
	}
	points := func() bgsave.Points { return s.Schedule().Points }
	return []parameter{
		variable("appendonly", func() bool { return s.Schedule().AppendOnly }, s.SetAppendOnly, yesNo, parseYesNo),
		variable("rdbcompression", s.Compress.Load, s.Compress.Store, yesNo, parseYesNo),
		variable("save", points, s.SetPoints, bgsave.Points.String, parsePoints),
		c.rewritePercentage(),
	}
}

// rewritePercentage returns the parameter that scripts set to zero before they copy the AOF.
func (c *Config) rewritePercentage() parameter {
	return parameter{
		name: "auto-aof-rewrite-percentage",
		get:  func(scope) string { return formatInt(c.Savers.Local.Status().RewritePercentage) },
		set: func(staged *change, text string) string {
			percent, wrong := parseRange(0, math.MaxInt32)(text)
			staged.snapshot = func() error {
				err := c.Savers.SetRewritePercentage(c.Context, percent)
				if err == nil || percent != 0 { // a member that misses the end of a suspension ends it by itself
					return nil
				}
				return fmt.Errorf("the snapshot failed: %w", err)
			}
			return wrong
		},
	}
}
