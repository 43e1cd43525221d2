package main

import (
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"unsafe"

	"github.com/katakv/katakv/cmd/katakv/daemon"
	"github.com/katakv/katakv/cmd/katakv/redisconf"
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
	// The runtime does not copy the arguments: os.Args points to the memory that the kernel shows.
	for _, secret := range redisconf.Secrets(os.Args) {
		copy(unsafe.Slice(unsafe.StringData(secret), len(secret)), strings.Repeat("*", len(secret)))
	}
	return copied
}
