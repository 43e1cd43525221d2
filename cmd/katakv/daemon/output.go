package daemon

import (
	"bytes"
	"io"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/base/logqueue"
)

// Output is what a node writes to its supervisor. A reader that stalls or exits does not affect the node.
type Output struct {
	Stdout, Stderr *logqueue.Writer
	Logger         *slog.Logger
	level          slog.LevelVar // of Logger; clients can change it
	// deadlines gets the deadlines of the Sentinel watchdog.
	deadlines io.Writer
}

// NewOutput returns the logger and output streams of a node. Each stream gets a queue, which drops lines instead of
// blocking the node if the reader stalls. watchdogFD is an inherited descriptor that receives the deadlines of the
// Sentinel watchdog, or zero.
func NewOutput(stdout, stderr io.Writer, cfg *config.Config, watchdogFD uint) *Output {
	signal.Ignore(syscall.SIGPIPE) // by default, a broken pipe on descriptor 1 or 2 ends a Go program
	o := newOutput(stdout, stderr, cfg)
	log.SetOutput(o.Stderr) // for libraries
	if watchdogFD != 0 {
		o.deadlines = logqueue.New(os.NewFile(uintptr(watchdogFD), "watchdog"), nil)
	}
	return o
}

// newOutput is the part of [NewOutput] that changes nothing in the process.
func newOutput(stdout, stderr io.Writer, cfg *config.Config) *Output {
	o := &Output{Stdout: logqueue.New(stdout, nil), deadlines: io.Discard}
	o.Stderr = logqueue.New(stderr, func(dropped uint64) []byte {
		var line bytes.Buffer
		newLogger(cfg, slog.LevelWarn, &line).Warn(
			"log lines were dropped: check the pipe or disk behind standard error", "lines", dropped)
		return line.Bytes()
	})
	o.level.Set(cfg.LogLevel)
	o.Logger = newLogger(cfg, &o.level, o.Stderr)
	return o
}

func newLogger(cfg *config.Config, level slog.Leveler, w io.Writer) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	if cfg.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}
