package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/katakv/katakv/cmd/katakv/daemon"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/importer"
	"github.com/katakv/katakv/internal/ops/keycopy"
	"github.com/katakv/katakv/internal/ops/keycopy/remote"
	"github.com/katakv/katakv/internal/ops/redisfiles"
	"github.com/katakv/katakv/internal/ops/replay"
	"github.com/katakv/katakv/internal/store/rdb"
)

// wholeAOFAdvice follows the refusal of a part of an AOF.
const wholeAOFAdvice = "Import the directory with all its files and the manifest"

// runFile imports an RDB file or an append-only file (AOF) into the cluster. It rejects a single file of a multi-part
// AOF, which has only some of the writes; --aof-base allows the base file. A file import saves no progress, so an
// interrupted one starts over.
func (f *importFlags) runFile(ctx context.Context, name string, c keycopy.Config) error {
	if f.look || f.switchOver || f.events || f.database != remote.AllDatabases {
		return usagef("--look, --switch, --events and --database require a server URL, not a file")
	}
	info, err := os.Stat(name)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	format := redisfiles.Identify(name)
	switch format {
	case redisfiles.AOFPart:
		return fmt.Errorf("import: %s is only a part of an append-only file (AOF). %s", name, wholeAOFAdvice)
	case redisfiles.RDBDirectory:
		return fmt.Errorf("import: directory %s has no AOF: import %s", name, filepath.Join(name, "dump.rdb"))
	}
	target, err := openTarget(ctx, f.addrs)
	if err != nil {
		return err
	}
	defer target.Close()
	c.Target = importer.ToCluster(target)
	var progress keycopy.Progress
	if info.IsDir() || format == redisfiles.AOF {
		progress, err = importAOF(ctx, name, c)
	} else {
		progress, err = importRDB(ctx, name, importer.File{AllowAOFBase: f.aofBase}, c)
	}
	switch {
	case interrupted(ctx):
		err = errors.New("interrupted; run the command again to start over")
	case errors.Is(err, importer.ErrAOFBase):
		err = fmt.Errorf("%w. %s, or add --aof-base to import this file anyway", err, wholeAOFAdvice)
	case errors.Is(err, rdb.ErrAOF):
		err = fmt.Errorf("%w. %s", err, wholeAOFAdvice)
	}
	return f.report(nil, progress, err)
}

// importRDB imports the RDB file name into the target of c. file has the caller's options, and gets the size and the
// opener here.
func importRDB(ctx context.Context, name string, file importer.File, c keycopy.Config) (keycopy.Progress, error) {
	info, err := os.Stat(name)
	if err != nil {
		return keycopy.Progress{}, err
	}
	file.Size, file.Open = info.Size(), func() (io.ReadCloser, error) { return os.Open(name) }
	return importer.LoadFile(ctx, file, c)
}

// importAOF replays an AOF in a temporary directory, and imports the result. Its commands must not run on the target:
// they would change, or flush, the keys that are there.
func importAOF(ctx context.Context, name string, c keycopy.Config) (keycopy.Progress, error) {
	files, err := redisfiles.OpenAOF(name)
	if err != nil {
		return keycopy.Progress{}, err
	}
	defer files.Close()
	dir, err := os.MkdirTemp("", "katakv-import-")
	if err != nil {
		return keycopy.Progress{}, fmt.Errorf("%w: set TMPDIR to a directory with room for twice the data", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	nextNote := clock.Monotonic() + plainProgressInterval
	converted, err := daemon.ConvertAOF(ctx, files, dir, slog.Default(), replay.Options{
		LoadTruncated: true, SkipIndexes: true, OnWarning: c.OnNote,
		OnProgress: func(p replay.Progress) {
			if now := clock.Monotonic(); now >= nextNote {
				nextNote = now + plainProgressInterval
				c.OnNote(fmt.Sprintf("replaying the AOF in %s: %d %%", dir, 100*p.Bytes/files.Size()))
			}
		},
	})
	if err != nil {
		return keycopy.Progress{}, err
	}
	file := importer.File{}
	for _, ix := range converted.Indexes {
		if ix.Database == 0 {
			file.Indexes = append(file.Indexes, ix.SearchIndex)
		} else {
			c.OnNote(fmt.Sprintf("LEFT OUT: %v: only those of database 0 are imported from files", ix))
		}
	}
	return importRDB(ctx, converted.Path, file, c)
}
