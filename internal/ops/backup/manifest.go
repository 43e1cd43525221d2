package backup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/base/filelock"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/disk"
)

const (
	// Format is the version of manifest, frames and records. It must rise with every change that older programs would
	// misunderstand, but not for new fields that they may ignore.
	Format = 6

	manifestName = "manifest.json"
	shardSuffix  = ".backup"
	// progressPrefix begins the names of progress files, from which interrupted restores continue.
	progressPrefix = "restore-"
)

// Manifest describes a backup and its files.
type Manifest struct {
	Format  int    `json:"format"`
	Release string `json:"release"` // of the program that made the backup
	// Cluster is the id of the cluster. Epoch, FeatureLevel and Settings are those of its map at that time.
	Cluster      string              `json:"cluster"`
	Epoch        katakv.Epoch        `json:"epoch"`
	FeatureLevel katakv.FeatureLevel `json:"featureLevel"`
	Settings     placement.Settings  `json:"settings"`
	Extras
	// Consistent is set if all shards are from one snapshot. Old backups have each node's shards from a separate one.
	Consistent bool `json:"consistent"`
	// Each shard is as it was at some moment between From and To, by the clock of the machine that made the backup.
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	// Done is when all files were complete.
	Done time.Time `json:"done"`
	Counts
	Files []File `json:"files"` // sorted by their slots
}

// File describes the file of one shard.
type File struct {
	Name string `json:"name"`
	Head
	Counts
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"` // of the whole file, 64 hexadecimal digits
}

// String describes the file for messages.
func (f *File) String() string {
	return fmt.Sprintf("%s (%v, slots %v, %s)", f.Name, f.Shard, f.Slots, english.Count(f.Records, "record"))
}

// checksumLine is the beginning of the manifest. It has the checksum of everything after it.
const checksumLine = "{\n  \"checksum\": \"%08x\",\n"

// encode returns the manifest as JSON, with a CRC-32C of everything after its second line.
func (m *Manifest) encode() ([]byte, error) {
	data, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode the manifest: %w", err)
	}
	rest := append(data[len("{\n"):], '\n')
	return append(fmt.Appendf(nil, checksumLine, crc32.Checksum(rest, castagnoli)), rest...), nil
}

// ErrUnfinished says that a directory holds an interrupted backup.
var ErrUnfinished = errors.New("the backup was interrupted and is incomplete: " +
	"run katakv backup with the same directory to start over")

// ReadManifest reads and validates the manifest of the backup in dir. The manifest is written last, so shard files
// without one mean an interrupted backup: then the error wraps [ErrUnfinished].
func ReadManifest(dir string) (*Manifest, error) {
	data, err := os.ReadFile(filepath.Join(dir, manifestName))
	if errors.Is(err, fs.ErrNotExist) {
		content, err := readContent(dir)
		switch {
		case err != nil:
			return nil, err
		case content.files != nil:
			return nil, fmt.Errorf("%s: %w", dir, ErrUnfinished)
		}
		return nil, fmt.Errorf("%s holds no backup: it has no %s", dir, manifestName)
	}
	if err != nil {
		return nil, fmt.Errorf("read the manifest: %w", err)
	}
	m, err := decodeManifest(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, manifestName), err)
	}
	return m, nil
}

// decodeManifest decodes a backup's manifest. It checks the checksum, the format, that file names cannot leave the
// backup's directory, and that the files cover every slot exactly once.
func decodeManifest(data []byte) (*Manifest, error) {
	damaged := errors.New("the manifest is damaged: use another copy of it, or another backup")
	head := len(fmt.Sprintf(checksumLine, 0))
	if len(data) < head ||
		!bytes.Equal(data[:head], fmt.Appendf(nil, checksumLine, crc32.Checksum(data[head:], castagnoli))) {
		return nil, damaged
	}
	// The format is decoded alone first: the other fields of a newer one may not fit this release's types.
	var version struct{ Format int }
	if err := json.Unmarshal(data, &version); err != nil {
		return nil, damaged
	}
	if version.Format < 1 || version.Format > Format {
		return nil, fmt.Errorf("the backup has format %d, and this release reads formats up to %d: "+
			"use the release that wrote it, or a newer one", version.Format, Format)
	}
	m := &Manifest{}
	if err := json.Unmarshal(data, m); err != nil {
		return nil, fmt.Errorf("read the manifest: %w", err)
	}
	heads := make([]Head, len(m.Files))
	for i := range m.Files {
		heads[i] = m.Files[i].Head
		if name := m.Files[i].Name; name != filepath.Base(name) || !strings.HasSuffix(name, shardSuffix) {
			return nil, fmt.Errorf("the manifest has an invalid file name %q", name)
		}
	}
	if err := checkCoverage(heads); err != nil {
		return nil, fmt.Errorf("invalid manifest: %w", err)
	}
	return m, nil
}

// content is what a directory contains.
type content struct {
	manifest bool
	files    []string // of shards, complete or not
	foreign  string   // name of a file that does not belong to a backup, if any
}

// readContent classifies the files in a backup directory: the manifest, shard files or a half-written manifest, and
// foreign files. The progress files of restores and lost+found are ignored. A directory that does not exist is empty.
func readContent(dir string) (content, error) {
	var c content
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return c, fmt.Errorf("read the backup directory: %w", err)
	}
	for _, entry := range entries {
		switch name := entry.Name(); {
		case name == manifestName:
			c.manifest = true
		case strings.HasSuffix(name, shardSuffix), name == manifestName+disk.NewSuffix:
			c.files = append(c.files, name)
		case strings.HasPrefix(name, progressPrefix), name == "lost+found":
		default:
			c.foreign = name
		}
	}
	return c, nil
}

// replaceFile replaces a file atomically and durably.
func replaceFile(path string, data []byte) error {
	if err := disk.Replace(path, data, 0o600); err != nil {
		return err
	}
	return disk.SyncDir(filepath.Dir(path))
}

// Lock locks a directory against other processes until unlock is called. On file systems without locks it does nothing.
func Lock(dir string) (unlock func(), err error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := filelock.Try(d); errors.Is(err, filelock.ErrHeld) {
		_ = d.Close() // a failure does not matter: nothing was written
		return nil, fmt.Errorf("%s is in use by another katakv backup or restore: wait for it to finish", dir)
	}
	return func() { _ = filelock.Close(d) }, nil
}
