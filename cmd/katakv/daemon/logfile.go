package daemon

import (
	"bytes"
	"fmt"
	"io"
	"log/syslog"
	"os"
	"sync"

	"github.com/katakv/katakv/cmd/katakv/redisconf"
)

// OpenRedisLog opens the log destination that Redis's directives select: logfile or else stdout, and additionally
// syslog if that is enabled. Writes may block, and may come from several goroutines.
func OpenRedisLog(redis *redisconf.Config, stdout io.Writer) (io.Writer, error) {
	log := &redisLog{out: stdout}
	if redis.LogFile != "" {
		log.path = redis.LogFile
		if err := log.reopen(); err != nil {
			return nil, fmt.Errorf("logfile: %w", err)
		}
	}
	if redis.Syslog.Enabled {
		// As in Redis, a machine without a syslog daemon is no error.
		log.syslog, _ = syslog.New(facilities[redis.Syslog.Facility]|syslog.LOG_NOTICE, redis.Syslog.Ident)
	}
	return log, nil
}

var facilities = map[string]syslog.Priority{
	"user": syslog.LOG_USER, "local0": syslog.LOG_LOCAL0, "local1": syslog.LOG_LOCAL1, "local2": syslog.LOG_LOCAL2,
	"local3": syslog.LOG_LOCAL3, "local4": syslog.LOG_LOCAL4, "local5": syslog.LOG_LOCAL5, "local6": syslog.LOG_LOCAL6,
	"local7": syslog.LOG_LOCAL7,
}

// redisLog writes to standard output or a file, and optionally to syslog.
type redisLog struct {
	path   string         // empty for standard output
	syslog *syslog.Writer // may be nil

	// Only the goroutines of the log's queues take this lock, so blocking under it delays nothing else.
	mu   sync.Mutex
	out  io.Writer
	file *os.File // out, if that is a file
}

// Write implements [io.Writer] for whole log lines. It first reopens the log file if logrotate has renamed it. Each
// line is also sent to syslog as a separate message, if that is enabled; syslog errors are ignored.
func (l *redisLog) Write(lines []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.file != nil && l.rotated() {
		_ = l.reopen() // after a failure the log continues in the renamed file
	}
	if l.syslog != nil {
		for line := range bytes.Lines(lines) {
			_, _ = l.syslog.Write(line)
		}
	}
	return l.out.Write(lines)
}

// rotated reports whether the path no longer names the open file. Redis opens its log for each line, so rules for
// logrotate rename the file without sending a signal.
func (l *redisLog) rotated() bool {
	open, err := l.file.Stat()
	named, namedErr := os.Stat(l.path)
	return err != nil || namedErr != nil || !os.SameFile(open, named)
}

// reopen opens the log file for appending, and creates it if necessary. The previous file is closed only after that has
// succeeded, so that a failure does not end logging.
func (l *redisLog) reopen() error {
	file, err := os.OpenFile(l.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	if l.file != nil {
		_ = l.file.Close()
	}
	l.out, l.file = file, file
	return nil
}
