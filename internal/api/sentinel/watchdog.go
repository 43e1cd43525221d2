package sentinel

import (
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// watchdog has the kernel kill a master that hangs. The kernel keeps acknowledging packets for a hung process, so a
// client without a timeout would wait forever. The kill closes its connection, and it asks the sentinels again.
type watchdog struct {
	timeout   time.Duration // zero: disabled
	logger    *slog.Logger
	deadlines io.Writer // see Config.WatchdogDeadlines

	timer *clock.Watchdog // created on first use
	armed bool
}

// reset restarts the timeout if arm is set, and otherwise disarms the watchdog. Once armed, the kernel kills the
// process unless reset is called again within the timeout. Each new deadline is written to w.deadlines, and 0 for none.
// If the system has no such timer, the watchdog disables itself.
func (w *watchdog) reset(arm bool) {
	if w.timeout == 0 || !arm && !w.armed {
		return
	}
	if w.timer == nil {
		var err error
		if w.timer, err = clock.NewWatchdog(); err != nil {
			w.logger.Info("sentinel-watchdog is not available", "reason", err)
			w.timeout = 0
			return
		}
	}
	if !arm {
		w.timer.Reset(0)
		fmt.Fprintln(w.deadlines, 0)
		w.logger.Info("sentinel-watchdog disarmed")
		w.armed = false
		return
	}
	deadline := clock.Wall().Add(w.timeout) // read first, so that the timer cannot fire before it
	w.timer.Reset(w.timeout)
	fmt.Fprintln(w.deadlines, deadline.UnixMilli())
	if !w.armed {
		w.logger.Info("sentinel-watchdog armed: this node gets SIGKILL if it hangs while it is the Sentinel master",
			"timeout", w.timeout)
	}
	w.armed = true
}
