//go:build !portable

package disk

import (
	"time"

	"golang.org/x/sys/unix"
)

// birthTime returns [FileID.Born]. Old kernels and some file systems do not report it.
func birthTime(path string) int64 {
	var s unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &s)
	if err != nil || s.Mask&unix.STATX_BTIME == 0 {
		return 0
	}
	return s.Btime.Sec*int64(time.Second) + int64(s.Btime.Nsec)
}
