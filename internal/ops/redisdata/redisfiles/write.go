package redisfiles

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/katakv/katakv/internal/store/disk"
)

func temporaryPath(path string) string {
	return filepath.Join(filepath.Dir(path), temporaryPrefix+filepath.Base(path))
}

func renameDurably(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return disk.SyncDir(filepath.Dir(to))
}

// pinModTime sets the mtime of a complete file explicitly, so that later starts see the recorded one. gVisor reports
// the time of a write by its own clock, and after a restart by the host's.
func pinModTime(path string) {
	info, err := os.Stat(path)
	if err == nil {
		_ = os.Chtimes(path, time.Time{}, info.ModTime()) // at worst, the file is later kept as if it were a backup
	}
}

// copyStepBytes is how much of a file is copied between two syncs, which keep dirty pages from filling a container's
// memory.
const copyStepBytes = 16 << 20

// copyFile durably copies a file. The kernel shares its blocks where the file system can.
func (p *Publisher) copyFile(to, from string, mode fs.FileMode, beforeWrite func(bytes int) error) error {
	source, err := open(from)
	if err != nil {
		return err
	}
	defer source.close()
	return p.createFile(to, mode, func(file *os.File) error {
		for left := source.Size; left > 0; left -= copyStepBytes {
			step := min(left, copyStepBytes)
			err := beforeWrite(int(step))
			if err == nil {
				_, err = io.CopyN(file, source.file, step)
			}
			if err == nil && left > step {
				err = file.Sync()
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// replaceFile replaces a file atomically and durably.
func (p *Publisher) replaceFile(path string, mode fs.FileMode, contents io.Reader) error {
	err := p.createFile(temporaryPath(path), mode, func(file *os.File) error {
		_, err := io.Copy(file, contents)
		return err
	})
	if err != nil {
		return err
	}
	return renameDurably(temporaryPath(path), path)
}

// createFile creates a file, fills it and syncs it. After an error it leaves none, since the disk may be full.
func (p *Publisher) createFile(path string, mode fs.FileMode, fill func(*os.File) error) error {
	_ = os.Remove(path) // a killed process may have left it
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	p.handOver(path)
	err = fill(file)
	if err == nil {
		err = file.Sync()
	}
	err = errors.Join(err, file.Close())
	if err != nil {
		_ = os.Remove(path)
	}
	return err
}

// makeDir durably creates a directory below Redis's dir, with its parents.
func (p *Publisher) makeDir(path string) error {
	if exists(path) {
		return nil
	}
	if err := p.makeDir(filepath.Dir(path)); err != nil {
		return err
	}
	mode := fs.FileMode(0o755)
	if p.Mode&0o077 == 0 {
		mode = 0o700
	}
	if err := os.Mkdir(path, mode); err != nil {
		return err
	}
	p.handOver(path)
	return disk.SyncDir(filepath.Dir(path))
}

// handOver gives a file that root has created to the owner of Redis's dir, as whom Redis would run.
func (p *Publisher) handOver(path string) {
	if info, err := os.Stat(p.Settings.Dir); err == nil && os.Geteuid() == 0 {
		owner := info.Sys().(*syscall.Stat_t)
		_ = os.Lchown(path, int(owner.Uid), int(owner.Gid)) // root may lack the capability
	}
}
