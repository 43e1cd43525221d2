package redisfiles

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/store/disk"
)

// File is an open file of Redis. What is appended after it was opened is not read.
type File struct {
	Path    string
	Size    int64
	ModTime time.Time
	// OnlyRDB is set for the base of an AOF in the RDB format, which no commands follow.
	OnlyRDB bool
	// Inode is the file's state when it was opened.
	Inode disk.Inode
	file  *os.File
}

// open opens a regular file, and records its current size, beyond which it is never read.
func open(path string) (*File, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a pipe would block
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil {
		_ = file.Close()
		return nil, err
	}
	inode, _ := disk.ReadInode(path) // without it, the file is not known to be any other
	return &File{Path: path, Size: info.Size(), ModTime: info.ModTime(), Inode: inode, file: file}, nil
}

func (f *File) close() { _ = f.file.Close() } // it was only read

// Reader returns a new reader of the whole file.
func (f *File) Reader() *io.SectionReader { return io.NewSectionReader(f.file, 0, f.Size) }

// Grown reports whether the file's size has changed since it was opened, as it does while Redis appends to it.
func (f *File) Grown() bool {
	info, err := f.file.Stat()
	return err == nil && info.Size() != f.Size
}

// Fingerprint identifies the contents of a file.
type Fingerprint struct {
	Name    string    `json:"name"`
	Size    int64     `json:"size"`
	ModTime time.Time `json:"modTime"`
	SHA256  string    `json:"sha256"`
	// ID is zero in the records of releases before 0.8.0, and after [Record.FollowCopy].
	ID disk.FileID `json:"id,omitzero"`
	// Written is the time of the data: a copy has a later ModTime. It is not stored.
	Written time.Time `json:"-"`
	// changed is the ctime, which also shows that a file was moved away and back. It is not stored either.
	changed time.Time
}

// emptyFile returns the fingerprint of an empty file.
func emptyFile(name string) Fingerprint {
	sum := sha256.Sum256(nil)
	return Fingerprint{Name: name, SHA256: hex.EncodeToString(sum[:])}
}

// isSameSnapshot reports whether two files have the same name and contents.
func (f Fingerprint) isSameSnapshot(other Fingerprint) bool {
	return f.Name == other.Name && f.SHA256 == other.SHA256
}

// isSameFile reports whether f is a recorded file itself, and has not been written to since.
func (f Fingerprint) isSameFile(recorded Fingerprint) bool {
	return f.isSameSnapshot(recorded) && recorded.describes(f.ID, f.ModTime)
}

// describes reports whether an inode has the recorded times. Its number may differ: see [disk.FileID].
func (f Fingerprint) describes(id disk.FileID, modified time.Time) bool {
	sameBirth := f.ID.Born == 0 || f.ID.Born == id.Born
	return sameBirth && f.ModTime.Equal(modified)
}

// isUntouched is isSameFile for a file that has not been renamed or linked either, as far as that is known.
func (f Fingerprint) isUntouched(recorded Fingerprint) bool {
	return f.isSameFile(recorded) && (recorded.changed.IsZero() || f.changed.Equal(recorded.changed))
}

// LastWritten returns the time of the newest data in the files. An empty increment does not count.
func LastWritten(files []Fingerprint) (last time.Time) {
	for i, file := range files {
		if i == 0 || file.Size > 0 && file.Written.After(last) {
			last = file.Written
		}
	}
	return last
}

// fingerprintAt returns the fingerprint of the file at a path.
func fingerprintAt(ctx context.Context, path string) (Fingerprint, error) {
	f, err := open(path)
	if err != nil {
		return Fingerprint{}, err
	}
	defer f.close()
	return f.Fingerprint(ctx, nil)
}

// hashStepBytes is how much is hashed between two checks of the context.
const hashStepBytes = 4 << 20

// Fingerprint returns the file's SHA-256 hash with its name, size and modification time, by which a later start
// recognizes Redis data that it has already loaded. If a fingerprint in known has the same name, size and time, its
// hash is used, so that a large file is not hashed at every start.
func (f *File) Fingerprint(ctx context.Context, known []Fingerprint) (Fingerprint, error) {
	p := Fingerprint{
		Name: filepath.Base(f.Path), Size: f.Size, ModTime: f.ModTime.UTC(), ID: f.Inode.ID, Written: f.written().UTC(),
		changed: f.Inode.Changed,
	}
	same := func(k Fingerprint) bool { return k.Name == p.Name && k.Size == p.Size && k.ModTime.Equal(p.ModTime) }
	if at := slices.IndexFunc(known, same); at >= 0 {
		p.SHA256 = known[at].SHA256
		return p, nil
	}
	hash, in := sha256.New(), f.Reader()
	for left := f.Size; left > 0 && ctx.Err() == nil; left -= hashStepBytes {
		if _, err := io.CopyN(hash, in, min(left, hashStepBytes)); err != nil {
			return p, fmt.Errorf("read %s: %w", f.Path, err)
		}
	}
	p.SHA256 = hex.EncodeToString(hash.Sum(nil))
	return p, ctx.Err()
}

// Fingerprints returns [File.Fingerprint] of each file.
func (s *Set) Fingerprints(ctx context.Context, known []Fingerprint) ([]Fingerprint, error) {
	prints := make([]Fingerprint, len(s.Files))
	for i, f := range s.Files {
		var err error
		if prints[i], err = f.Fingerprint(ctx, known); err != nil {
			return nil, err
		}
	}
	return prints, nil
}
