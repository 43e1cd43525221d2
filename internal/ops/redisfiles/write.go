package redisfiles

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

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

// writeFile replaces a file atomically and durably. It gets the mode of the file snapshot, and the contents text, or if
// that is nil, those of snapshot.
func (p *Publisher) writeFile(path, snapshot string, text []byte) error {
	source, err := os.Open(snapshot)
	if err != nil {
		return err
	}
	defer source.Close()
	info, err := source.Stat()
	if err != nil {
		return err
	}
	var contents io.Reader = source
	if text != nil {
		contents = bytes.NewReader(text)
	}
	temporary := temporaryPath(path)
	_ = os.Remove(temporary) // a killed process may have left it
	file, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm())
	if err != nil {
		return err
	}
	p.handOver(temporary)
	if _, err = io.Copy(file, contents); err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = renameDurably(temporary, path)
	}
	if err != nil {
		_ = os.Remove(temporary) // the disk may be full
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
