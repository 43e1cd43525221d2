package backup

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Damage describes a file that differs from what the manifest says.
type Damage struct {
	File    File   `json:"file"`
	Problem string `json:"problem"`
}

// Verify reads a complete backup and returns its damaged files. progress, if not nil, is called with the counts so far.
// An error means that the files could not be checked.
func Verify(ctx context.Context, dir string, progress func(Counts)) (*Manifest, []Damage, error) {
	m, err := ReadManifest(dir)
	if err != nil {
		return nil, nil, err
	}
	var damaged []Damage
	var read Counts
	for i := range m.Files {
		file := &m.Files[i]
		err := verifyFile(ctx, dir, file, func(records, bytes int64) {
			read.Records += records
			read.Bytes += bytes
			if progress != nil {
				progress(read)
			}
		})
		if ctx.Err() != nil {
			return m, damaged, ctx.Err()
		}
		if err != nil {
			damaged = append(damaged, Damage{*file, err.Error()})
		}
	}
	return m, damaged, nil
}

// verifyFile reads one shard's backup file, and checks each frame, the frames' order and the counts. It then compares
// the counts and the SHA-256 with the manifest, which detects an intact file from another backup. progress is called
// after each frame, with that frame's records and bytes.
func verifyFile(ctx context.Context, dir string, file *File, progress func(records, bytes int64)) (err error) {
	in, err := openFile(dir, file)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // a failure does not matter after reading
	sum := sha256.New()
	check, at := checker{head: &file.Head}, int64(0)
	buffer := make([]byte, 2*frameBytes)
	for buffered := bufio.NewReaderSize(in, frameBytes); ctx.Err() == nil; {
		frame, err := ReadFrame(buffered, buffer)
		if errors.Is(err, io.EOF) {
			break
		}
		before := check.counts
		if err == nil {
			err = check.add(frame)
		}
		if err != nil {
			return fmt.Errorf("damaged from byte %d on, after %d intact records: %w", at, check.counts.Records, err)
		}
		at += int64(len(frame))
		_, _ = sum.Write(frame) // a hash never returns an error
		progress(check.counts.Records-before.Records, check.counts.Bytes-before.Bytes)
	}
	switch {
	case !check.ended:
		return fmt.Errorf("after %d records: %w", check.counts.Records, errTruncated)
	case !check.counts.equal(&file.Counts) || hex.EncodeToString(sum.Sum(nil)) != file.SHA256:
		return errors.New("it is intact, but does not belong to this backup")
	}
	return nil
}

// openFile opens a file of a backup, and checks its size.
func openFile(dir string, file *File) (*os.File, error) {
	in, err := os.Open(filepath.Join(dir, file.Name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errors.New("it is missing")
	}
	if err != nil {
		return nil, err
	}
	info, err := in.Stat()
	if err == nil && info.Size() != file.Size {
		err = fmt.Errorf("it has %d bytes, and not %d", info.Size(), file.Size)
	}
	if err != nil {
		_ = in.Close() // a failure does not matter: nothing was written
		return nil, err
	}
	return in, nil
}
