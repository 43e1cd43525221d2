package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/katakv/katakv/cmd/katakv/daemon"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/importer"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/ops/redisdata/replay"
	"github.com/katakv/katakv/internal/store/rdb"
)

// wholeAOFAdvice follows the refusal of a part of an AOF.
const wholeAOFAdvice = "Import the directory with all its files and the manifest"

// errAOFInPipe refuses an AOF in a pipe: without its name and manifest, a part cannot be told from the whole.
var errAOFInPipe = errors.New("the input is an append-only file (AOF), and a pipe must carry an RDB file. " +
	"Import the AOF by its path, or pipe the output of 'redis-cli --rdb -'")

// fileImport copies the keys of a file to the target of c.
type fileImport func(ctx context.Context, name string, c keycopy.Config) (keycopy.Progress, error)

// runFile imports an RDB file or an append-only file (AOF) into the cluster. An RDB file may also come through a pipe,
// or from standard input for "-". A file import saves no progress, so an interrupted one starts over.
func (f *importFlags) runFile(ctx context.Context, name string, c keycopy.Config) error {
	if f.look || f.switchOver || f.events || f.database != remote.AllDatabases {
		return usagef("--look, --switch, --events and --database require a server URL, not a file")
	}
	copyKeys, err := f.chooseImport(name)
	if err != nil {
		return err
	}
	target, err := openTarget(ctx, f.addrs)
	if err != nil {
		return err
	}
	defer target.Close()
	c.Target = importer.ToCluster(target)
	progress, err := copyKeys(ctx, name, c)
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

// chooseImport returns the function that imports name. It rejects a single file of a multi-part AOF, which has only
// some of the writes; --aof-base allows the base file.
func (f *importFlags) chooseImport(name string) (fileImport, error) {
	if namesStream(name, f.stdin) && isTerminal(f.stdin) {
		return nil, usagef("standard input is a terminal: redirect it, and run kubectl or docker exec with -i, not -it")
	}
	if name == "-" || isPipe(name) {
		return f.importPipe, nil
	}
	info, err := os.Stat(name)
	if err != nil {
		return nil, fmt.Errorf("import: %w", err)
	}
	switch format := redisfiles.Identify(name); {
	case format == redisfiles.AOFPart:
		return nil, fmt.Errorf("import: %s is only a part of an append-only file (AOF). %s", name, wholeAOFAdvice)
	case format == redisfiles.RDBDirectory:
		return nil, fmt.Errorf("import: directory %s has no AOF: import %s", name, filepath.Join(name, "dump.rdb"))
	case format == redisfiles.AOF || info.IsDir():
		return importAOF, nil
	}
	return func(ctx context.Context, name string, c keycopy.Config) (keycopy.Progress, error) {
		return importRDB(ctx, name, importer.File{AllowAOFBase: f.aofBase}, c)
	}, nil
}

// importPipe imports an RDB file from standard input or a pipe, in one pass and without temporary files.
func (f *importFlags) importPipe(ctx context.Context, name string, c keycopy.Config) (keycopy.Progress, error) {
	source := f.stdin
	if !namesStream(name, f.stdin) {
		pipe, err := openPipe(ctx, name, os.O_RDONLY)
		if err != nil {
			return keycopy.Progress{}, err
		}
		defer func() { _ = pipe.Close() }()
		source = pipe
	}
	in := interruptible(ctx, source)
	defer func() { _ = in.Close() }()
	buffered := bufio.NewReader(in)
	head, err := buffered.Peek(redisfiles.HeadBytes)
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return keycopy.Progress{}, err
	case len(head) == 0:
		return keycopy.Progress{}, errors.New("the input is empty: check the command that writes it, " +
			"and run kubectl or docker exec with -i")
	case redisfiles.FormatOf(head) == redisfiles.AOF:
		return keycopy.Progress{}, errAOFInPipe
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(buffered), nil }
	return importer.LoadFile(ctx, importer.File{Open: open, Size: keycopy.Streamed, AllowAOFBase: f.aofBase}, c)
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
