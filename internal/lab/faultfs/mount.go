package faultfs

import (
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

const (
	// typeName is the file system's type in /proc/self/mountinfo.
	typeName = "fuse.katakv-faultfs"

	// nameTimeout is how long the kernel caches names. It does not cache attributes, because a dropped write changes a
	// size without its knowledge.
	nameTimeout = time.Second

	// maxWriteBytes is the largest write request.
	maxWriteBytes = 1 << 20

	// unmountTimeout is how long Unmount waits for users to end, and then for the library.
	unmountTimeout = 2 * time.Second
	unmountRetry   = 20 * time.Millisecond
)

// FS is a mounted file system.
type FS struct {
	dir   string
	state *state
	ended chan struct{} // closed when the library has stopped serving

	once sync.Once
	err  error // of the first Unmount
}

// Available returns nil if such a file system can be mounted on this machine, and otherwise the reason.
func Available() error {
	if runtime.GOOS != "linux" {
		return errors.New("mounting a FUSE file system needs Linux")
	}
	if os.Geteuid() != 0 {
		return errors.New("mounting requires root: run with sudo")
	}
	f, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("FUSE is not available: %w", err)
	}
	return f.Close()
}

// Mount mounts a fault-injecting FUSE file system at mountpoint, which stores its files in the directory backing. Both
// must exist. It first removes what a killed process has left mounted there. A goroutine serves the mount until
// Unmount.
func Mount(backing, mountpoint string, options Options) (*FS, error) {
	dir, err := filepath.Abs(mountpoint)
	if err != nil {
		return nil, fmt.Errorf("find %s: %w", mountpoint, err)
	}
	if err := SweepStale(dir); err != nil {
		return nil, err
	}
	f := &FS{dir: dir, state: newState(options.Seed), ended: make(chan struct{})}
	server, err := f.mount(backing)
	if err != nil {
		return nil, fmt.Errorf("mount %s at %s: %w", backing, dir, err)
	}
	go func() {
		defer close(f.ended)
		server.Serve()
	}()
	if err := preventPollHang(dir); err != nil {
		return nil, errors.Join(fmt.Errorf("ask %s: %w", dir, err), f.Unmount())
	}
	return f, nil
}

// mount mounts the fault-injecting FUSE file system over the directory backing, and returns a server that is ready to
// serve. It opens /dev/fuse itself, with O_CLOEXEC. go-fuse's own mount would leak that descriptor to child processes,
// and a mount whose server has died would then hang instead of failing.
func (f *FS) mount(backing string) (*fuse.Server, error) {
	inner, err := fs.NewLoopbackRoot(backing)
	if err != nil {
		return nil, err
	}
	root := &node{LoopbackNode: inner.(*fs.LoopbackNode), state: f.state}
	root.RootData.RootNode = root
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	data := fmt.Sprintf("fd=%d,rootmode=%o,user_id=0,group_id=0,max_read=%d", fd, unix.S_IFDIR, maxWriteBytes)
	if err := mountFUSE(filepath.Base(backing), f.dir, data); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	// Attributes, reads and writes are neither cached nor passed through by the kernel, which would bypass the faults.
	names, attributes := nameTimeout, time.Duration(0)
	raw := fs.NewNodeFS(root, &fs.Options{EntryTimeout: &names, AttrTimeout: &attributes, NullPermissions: true})
	server, err := fuse.NewServer(raw, fmt.Sprintf("/dev/fd/%d", fd), &fuse.MountOptions{
		MaxWrite:             maxWriteBytes,
		DisableXAttrs:        true, // otherwise the kernel asks for security.capability before each write
		DisableSplice:        true, // a write of maxWriteBytes does not fit into a pipe with its header
		Logger:               log.New(io.Discard, "", 0),
		DisabledCapabilities: fuse.CAP_PASSTHROUGH | fuse.CAP_WRITEBACK_CACHE,
	})
	if err != nil {
		return nil, errors.Join(err, unix.Unmount(f.dir, unix.MNT_FORCE|unmountDetach))
	}
	return server, nil
}

// preventPollHang avoids a deadlock when this process opens files on its own FUSE mount. Package os registers each file
// with epoll, in a system call that Go's scheduler does not know of. The kernel forwards that as a poll request, whose
// handler may need the scheduler slot (P) that the call blocks. So this function polls one file first, with an ordinary
// system call. The kernel remembers that polling is unsupported, and never asks again.
func preventPollHang(dir string) error {
	// go-fuse provides this virtual file for the purpose.
	fd, err := unix.Open(filepath.Join(dir, ".go-fuse-epoll-hack"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	_, err = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	return errors.Join(err, unix.Close(fd))
}

// Unmount clears the faults and unmounts. If the mount is still in use, it is removed all the same, its users get
// errors from then on, and Unmount returns an error. It takes a bounded time and may be called more than once.
func (f *FS) Unmount() error {
	f.once.Do(func() { f.err = f.unmount() })
	return f.err
}

// unmount removes the FUSE mount within a bounded time. It clears the faults first, because a hanging sync keeps the
// mount busy. It retries while the mount is busy, and after unmountTimeout detaches it by force and returns an error.
func (f *FS) unmount() error {
	f.Clear()
	err := unix.Unmount(f.dir, 0)
	for deadline := time.Now().Add(unmountTimeout); errors.Is(err, unix.EBUSY) && time.Now().Before(deadline); {
		time.Sleep(unmountRetry)
		err = unix.Unmount(f.dir, 0)
	}
	if err != nil {
		// MNT_FORCE ends the connection, so that no user can hang on it. MNT_DETACH removes the mount.
		err = errors.Join(fmt.Errorf("unmount %s: %w: detached while still in use", f.dir, err),
			unix.Unmount(f.dir, unix.MNT_FORCE|unmountDetach))
	}
	select {
	case <-f.ended:
	case <-time.After(unmountTimeout):
		// Other mount namespaces, such as those of processes that a test runs beside this one, have copies of the
		// mount. It is served until they end, and nobody uses it there.
	}
	return err
}

// SweepStale cleans up after killed test runs: it unmounts this package's FUSE file systems at or below dir whose
// serving process has ended.
func SweepStale(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return fmt.Errorf("find %s: %w", dir, err)
	}
	table, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return err
	}
	var failed error
	for line := range strings.Lines(string(table)) {
		mounted, details, _ := strings.Cut(line, " - ")
		fields := strings.Fields(mounted)
		if len(fields) < 5 || !strings.HasPrefix(details, typeName+" ") {
			continue
		}
		at := unescape.Replace(fields[4])
		if at != dir && !strings.HasPrefix(at, strings.TrimSuffix(dir, "/")+"/") {
			continue
		}
		// A FUSE mount without a server fails with ENOTCONN. Any other mount may belong to a running test.
		var stat unix.Statfs_t
		if err := unix.Statfs(at, &stat); !errors.Is(err, unix.ENOTCONN) {
			continue
		}
		if err := unix.Unmount(at, unmountDetach); err != nil {
			failed = errors.Join(failed, fmt.Errorf("unmount %s: %w", at, err))
		}
	}
	return failed
}

// unescape decodes the names in mountinfo.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
