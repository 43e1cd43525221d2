package slowdisk

import (
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"
)

const (
	// helperArgument is the helper's first argument. The directory and the size in bytes follow.
	helperArgument = "serve-slow-disk"

	// mountName is the mount point of ext4 in that directory.
	mountName = "ext4"
)

// RunIfHelper serves a disk and exits, if [Create] has started this process. Otherwise it returns at once.
func RunIfHelper() {
	if len(os.Args) != 4 || os.Args[1] != helperArgument {
		return
	}
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	sizeBytes, err := strconv.ParseInt(os.Args[3], 10, 64)
	if err == nil {
		err = serve(os.Args[2], sizeBytes)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}
