package main

import (
	"bytes"
	"io"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/base/logqueue"
)

// nodeOutput is what a node writes to its supervisor. A reader that stalls or exits does not affect the node.
type nodeOutput struct {
	stdout, stderr *logqueue.Writer
	logger         *slog.Logger
	level          slog.LevelVar // of logger; clients can change it
	// deadlines gets the deadlines of the Sentinel watchdog.
	deadlines io.Writer
}

// newNodeOutput puts queues in front of the output streams of cmd. watchdogFD is an inherited descriptor, or zero.
func newNodeOutput(cmd *cobra.Command, cfg *config.Config, watchdogFD uint) *nodeOutput {
	signal.Ignore(syscall.SIGPIPE) // by default, a broken pipe on descriptor 1 or 2 ends a Go program
	o := &nodeOutput{stdout: logqueue.New(cmd.OutOrStdout(), nil), deadlines: io.Discard}
	o.stderr = logqueue.New(cmd.ErrOrStderr(), func(dropped uint64) []byte {
		var line bytes.Buffer
		newLogger(cfg, slog.LevelWarn, &line).Warn(
			"log lines were dropped: check the pipe or disk behind standard error", "lines", dropped)
		return line.Bytes()
	})
	o.level.Set(cfg.LogLevel)
	o.logger = newLogger(cfg, &o.level, o.stderr)
	cmd.SetOut(o.stdout)
	cmd.SetErr(o.stderr)
	log.SetOutput(o.stderr) // for libraries
	if watchdogFD != 0 {
		o.deadlines = logqueue.New(os.NewFile(uintptr(watchdogFD), "watchdog"), nil)
	}
	return o
}

// flushOutput writes what is left in the queues of a command that has run a node.
func flushOutput(cmd *cobra.Command) {
	for _, w := range []io.Writer{cmd.OutOrStdout(), cmd.ErrOrStderr()} {
		if queue, ok := w.(*logqueue.Writer); ok {
			queue.Flush()
		}
	}
}

func newLogger(cfg *config.Config, level slog.Leveler, w io.Writer) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	if cfg.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}
