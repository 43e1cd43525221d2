package loopdev

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// attachAttempts bounds how often another process may take a free device first.
const attachAttempts = 20

// Attach attaches an image to a free loop device, and returns its name, such as "loop0". The device is freed when f is
// closed and nothing else uses it.
func Attach(image string, mode Mode) (device string, f *os.File, err error) {
	backing, err := os.OpenFile(image, os.O_RDWR, 0)
	if err != nil {
		return "", nil, err
	}
	defer backing.Close() // the device has its own reference
	control, err := os.OpenFile(loopControl, os.O_RDWR, 0)
	if err != nil {
		return "", nil, err
	}
	defer control.Close()
	// Finding a free device does not reserve it. If another process configures it first, EBUSY causes a retry.
	for range attachAttempts {
		number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return "", nil, err
		}
		device = fmt.Sprintf("loop%d", number)
		f, err = os.OpenFile(filepath.Join("/dev", device), os.O_RDWR, 0)
		if err != nil {
			return "", nil, err
		}
		config := unix.LoopConfig{Fd: uint32(backing.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
		if mode == Direct {
			config.Info.Flags |= unix.LO_FLAGS_DIRECT_IO
		}
		copy(config.Info.File_name[:len(config.Info.File_name)-1], image)
		err = unix.IoctlLoopConfigure(int(f.Fd()), &config)
		if err == nil {
			return device, f, nil
		}
		if err := errors.Join(err, f.Close()); !errors.Is(err, unix.EBUSY) {
			return "", nil, err
		}
	}
	return "", nil, unix.EBUSY
}
