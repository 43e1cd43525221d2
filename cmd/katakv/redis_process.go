package main

import (
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/katakv/katakv/cmd/katakv/daemon"
	"github.com/katakv/katakv/cmd/katakv/redisconf"
	"github.com/katakv/katakv/internal/base/system"
)

// becomeRedisProcess makes this process look like Redis to signals and to tools such as ps and pkill. It may execute
// the program again. It returns a copy of args, because it overwrites the passwords in the original command line.
func becomeRedisProcess(args []string) (copied []string) {
	signal.Ignore(syscall.SIGHUP)
	daemon.RelaxTimers()
	// The second execution has replaced the name of a link with that of the program. Only Linux has this file.
	_ = os.WriteFile("/proc/self/comm", []byte(filepath.Base(os.Args[0])), 0)
	for _, arg := range args {
		copied = append(copied, strings.Clone(arg))
	}
	for _, secret := range redisconf.Secrets(os.Args) {
		system.HideArgument(secret)
	}
	return copied
}
