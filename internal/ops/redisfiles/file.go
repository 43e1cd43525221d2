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
)

// File is an open file of Redis. What is appended after it was opened is not read.
type File struct {
	Path    string
	Size    int64
	ModTime time.Time
	// OnlyRDB is set for the base of an AOF in the RDB format, which no commands follow.
	OnlyRDB bool
	file    *os.File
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
	return &File{Path: path, Size: info.Size(), ModTime: info.ModTime(), file: file}, nil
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
	// Written is the time of the data: a copy has a later ModTime. It is not stored.
	Written time.Time `json:"-"`
}

// hashStepBytes is how much is hashed between two checks of the context.
const hashStepBytes = 4 << 20

// Fingerprint returns the file's SHA-256 hash with its name, size and modification time, by which a later start
// recognizes Redis data that it has already loaded. If a fingerprint in known has the same name, size and time, its
// hash is used, so that a large file is not hashed at every start.
func (f *File) Fingerprint(ctx context.Context, known []Fingerprint) (Fingerprint, error) {
	p := Fingerprint{Name: filepath.Base(f.Path), Size: f.Size, ModTime: f.ModTime.UTC(), Written: f.written().UTC()}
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
