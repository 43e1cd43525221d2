package panics

import (
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
)

// LogMessage is the message with which a recovered panic is logged.
const LogMessage = "a request failed with a panic, and the node continues: please report this bug"

// The first loggedPanics are logged, and then one in logInterval, so that a client in a retry loop does not fill the
// disk with stack traces.
const loggedPanics, logInterval = 100, 1000

// recorder logs and counts recovered panics.
type recorder struct {
	log   *slog.Logger
	count atomic.Uint64
}

// active is nil while panics are not contained.
var active atomic.Pointer[recorder]

// Contain enables recovery for the whole process, until stop is called. Writing to log must not block.
func Contain(log *slog.Logger) (stop func()) {
	active.Store(&recorder{log: log})
	return func() { active.Store(nil) }
}

// Count returns the number of panics recovered since [Contain].
func Count() uint64 {
	if r := active.Load(); r != nil {
		return r.count.Load()
	}
	return 0
}

// Recover keeps a panic in one request from stopping the node. It stops the panic, logs and counts it, and calls failed
// unless that is nil. It must be deferred directly. where names the component or command for the log. Until [Contain]
// is called it does nothing, so that tests see every panic.
func Recover(where string, failed func()) {
	if active.Load() == nil {
		return
	}
	if cause := recover(); cause != nil {
		Report(where, cause)
		if failed != nil {
			failed()
		}
	}
}

// Report logs and counts a panic that the calling deferred function has recovered. After the first loggedPanics it logs
// only a sample, so that a retrying client cannot fill the disk. Without [Contain], as in tests, it panics again.
func Report(where string, cause any) {
	r := active.Load()
	if r == nil {
		panic(cause)
	}
	if n := r.count.Add(1); n <= loggedPanics || n%logInterval == 0 {
		r.log.Error(LogMessage, "in", where, "panic", fmt.Sprint(cause), "total", n, "stack", string(debug.Stack()))
	}
}

// Fatal makes a panic end the process, even if a caller would recover it. Code that changes state which requests share
// defers it, because that state cannot be trusted after a panic. It must be deferred directly. Until [Contain] is
// called it does nothing, since this package then recovers no panics.
func Fatal() {
	if active.Load() == nil {
		return
	}
	if cause := recover(); cause != nil {
		text := fmt.Sprintf("%v\n\n%s", cause, debug.Stack())
		go func() { panic(text) }() // out of reach of every recover, including that of net/http
		select {}                   // this goroutine must not continue while the process dies
	}
}
