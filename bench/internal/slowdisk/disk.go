package slowdisk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/katakv/katakv/internal/lab/faultfs"
	"github.com/katakv/katakv/internal/lab/loopdev"
)

// Disk is a mounted slow disk.
type Disk struct {
	dir      string
	helper   *exec.Cmd
	requests io.WriteCloser
	replies  io.Reader
	stderr   strings.Builder
}

// Available returns nil if a disk can be created on this machine, and otherwise the reason.
func Available() error {
	if err := loopdev.Available(); err != nil {
		return err
	}
	return faultfs.Available()
}

// Create mounts an empty disk without a delay. It keeps its files in dir, which it creates, and which must not exist.
func Create(dir string, sizeBytes int64) (*Disk, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	d := &Disk{dir: dir, helper: exec.Command(program, helperArgument, dir, strconv.FormatInt(sizeBytes, 10))}
	d.helper.Stderr = &d.stderr
	d.helper.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C must not interrupt mkfs.ext4
	d.requests, err = d.helper.StdinPipe()
	if err != nil {
		return nil, err
	}
	d.replies, err = d.helper.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := d.helper.Start(); err != nil {
		return nil, fmt.Errorf("start the slow disk: %w", err)
	}
	_, err = d.SetDelay(0) // answered once the disk is mounted
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// Dir returns the mount point.
func (d *Disk) Dir() string { return filepath.Join(d.dir, mountName) }

// SetDelay sets the delay of each later read. It returns the number of reads that were delayed since Create.
func (d *Disk) SetDelay(delay time.Duration) (delayedReads int64, err error) {
	_, err = fmt.Fprintln(d.requests, delay.Nanoseconds())
	if err == nil {
		_, err = fmt.Fscanln(d.replies, &delayedReads)
	}
	if err != nil {
		return 0, fmt.Errorf("set the delay of the slow disk: %w", err)
	}
	return delayedReads, nil
}

// Close unmounts the disk and removes its files. Stop the processes that use it first.
func (d *Disk) Close() error {
	_ = d.requests.Close() // the helper's exit status has the result
	if err := d.helper.Wait(); err != nil {
		return fmt.Errorf("slow disk in %s: %w: %s", d.dir, err, strings.TrimSpace(d.stderr.String()))
	}
	return nil
}
