package parameters

import (
	"math"
	"time"

	"github.com/katakv/katakv/internal/placement"
)

// maxMilliseconds is the longest time.Duration, about 292 years.
const maxMilliseconds = int64(math.MaxInt64 / time.Millisecond)

// scriptParameters returns the cluster settings for scripts that run long.
func scriptParameters() []parameter {
	busy := milliseconds("busy-reply-threshold", 0, math.MaxInt64, (*placement.Settings).BusyAfter,
		func(d time.Duration) placement.Change {
			return placement.Change{SetBusyReplyThreshold: &placement.SetBusyReplyThreshold{Threshold: d}}
		})
	alias := busy
	alias.name = "lua-time-limit"
	timeout := milliseconds("script-timeout",
		placement.MinScriptTimeout.Milliseconds(), placement.MaxScriptTimeout.Milliseconds(),
		(*placement.Settings).ScriptTimeLimit,
		func(d time.Duration) placement.Change {
			return placement.Change{SetScriptTimeout: &placement.SetScriptTimeout{Timeout: d}}
		})
	return []parameter{busy, alias, timeout}
}

// milliseconds returns the parameter of a cluster setting that is a duration of least to most milliseconds.
func milliseconds(
	name string, least, most int64, get func(*placement.Settings) time.Duration,
	set func(time.Duration) placement.Change,
) parameter {
	p := setting(name, func(s *placement.Settings) string { return formatInt(get(s).Milliseconds()) })
	p.set = func(c *change, value string) string {
		n, wrong := parseRange(least, most)(value)
		if wrong == "" {
			c.add(set(time.Duration(min(n, maxMilliseconds)) * time.Millisecond))
		}
		return wrong
	}
	return p
}
