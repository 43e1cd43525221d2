package loopdev

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// loopControl is the device that assigns loop devices.
const loopControl = "/dev/loop-control"

// Mode is how a loop device accesses its image.
type Mode int

const (
	// Buffered uses the page cache of the image.
	Buffered Mode = iota
	// Direct uses asynchronous direct I/O, so that requests overlap.
	Direct
)

// Available returns nil if images can be formatted and attached on this machine, and otherwise the reason.
func Available() error {
	if runtime.GOOS != "linux" {
		return errors.New("mounting a loop device needs Linux")
	}
	if os.Geteuid() != 0 {
		return errors.New("mounting requires root: run with sudo")
	}
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		return errors.New("mkfs.ext4 is not installed")
	}
	if _, err := os.Stat(loopControl); err != nil {
		return fmt.Errorf("the kernel has no loop devices: %w", err)
	}
	return nil
}

// Format creates an ext4 file system in an existing image. It reserves no space for root, and leaves nothing to
// initialize in the background.
func Format(image string) error {
	cmd := exec.Command("mkfs.ext4", "-q", "-F", "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0", image)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("mkfs.ext4: %w: %s", err, strings.TrimSpace(string(out)))
	}
	return nil
}

// BackingFile returns the file of a loop device, "" if there is none.
func BackingFile(device string) string {
	name, err := os.ReadFile(filepath.Join("/sys/block", device, "loop/backing_file"))
	if err != nil {
		return ""
	}
	return strings.TrimSuffix(strings.TrimSuffix(string(name), "\n"), " (deleted)")
}
