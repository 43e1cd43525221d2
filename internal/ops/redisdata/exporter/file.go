package exporter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/searchindex"
)

// File is the result of an RDB export.
type File struct {
	keycopy.Progress
	Name         string    `json:"file"`
	Size         int64     `json:"fileBytes"`
	SnapshotTime time.Time `json:"snapshotTime,omitzero"`
}

// Snapshots finds the source of a consistent snapshot.
type Snapshots func() (backup.SnapshotSource, error)

// WriteFile writes a consistent snapshot of a cluster to an RDB file, which gets its name only once it is complete. It
// uses Source, OnProgress and OnNote of config.
func WriteFile(ctx context.Context, name string, snapshots Snapshots, config keycopy.Config) (File, error) {
	out, err := os.OpenFile(name+".part", os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return File{}, err
	}
	f, err := write(ctx, backup.FileOutput(out), snapshots, config)
	if err == nil {
		f.Name = name
		f.Size, err = out.Seek(0, io.SeekEnd)
	}
	if err = cmp.Or(err, out.Sync(), out.Close()); err == nil {
		err = os.Rename(out.Name(), name)
	}
	if err != nil {
		_ = os.Remove(out.Name())
	}
	return f, err
}

// WriteStream is [WriteFile] for an output that cannot be rewound, such as a pipe. After an error, the output is no
// complete RDB file. Large collections pass through a temporary file in dir.
func WriteStream(
	ctx context.Context, out io.Writer, dir string, snapshots Snapshots, config keycopy.Config,
) (File, error) {
	stream := backup.StreamOutput(out, dir)
	f, err := write(ctx, stream, snapshots, config)
	f.Size = stream.Streamed()
	return f, err
}

// write writes a consistent snapshot to out, and reports the search indexes that it leaves out.
func write(ctx context.Context, out *backup.Output, snapshots Snapshots, config keycopy.Config) (File, error) {
	config.OnProgress = throttled(config.OnProgress)
	f, err := writeSnapshot(ctx, out, snapshots, &config)
	if err == nil {
		f.LeftOut = reportIndexes(ctx, &config)
	}
	return f, err
}

// reportIndexes warns the user of each search index of the source, since Redis does not get them from the RDB file,
// and returns those warnings.
func reportIndexes(ctx context.Context, config *keycopy.Config) (leftOut []string) {
	indexes, err := searchindex.Read(ctx, config.Source)
	if err != nil {
		config.OnNote(fmt.Sprintf("LEFT OUT: search indexes, if there are any: %v", err))
	}
	for _, ix := range indexes {
		problem := fmt.Sprintf("%v: in Redis, run FT.CREATE after loading the file, or export to the server", ix)
		config.OnNote("LEFT OUT: " + problem)
		leftOut = append(leftOut, problem)
	}
	return leftOut
}

// writeSnapshot writes a consistent snapshot of the cluster to out in RDB format, and reports progress and omissions
// through config.
func writeSnapshot(ctx context.Context, out *backup.Output, snapshots Snapshots, config *keycopy.Config) (File, error) {
	source, err := snapshots()
	if err != nil {
		return File{}, err
	}
	progress := func(e backup.Exported) keycopy.Progress {
		return keycopy.Progress{Phase: keycopy.PhaseCopying, Done: e.Keys, Keys: e.Keys, Bytes: e.Bytes}
	}
	exported, err := backup.ExportRDB(ctx, out, source, backup.ExportOptions{
		OnRetry:    func(err error) { config.OnNote(fmt.Sprintf("The export restarts: %v", err)) },
		OnProgress: func(e backup.Exported) { config.OnProgress(progress(e)) },
	})
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" && ctx.Err() == nil {
		return File{}, fmt.Errorf("a snapshot needs the HTTP ports of all nodes (%w): "+
			"run the export where it can reach them, or use redis-cli --rdb", failed)
	}
	for _, sentence := range exported.LeftOut {
		config.OnNote("LEFT OUT: " + sentence)
	}
	return File{Progress: progress(exported), SnapshotTime: exported.Time.UTC()}, err
}

// progressInterval is how often an RDB export reports its progress.
const progressInterval = 200 * time.Millisecond

// throttled returns a function that calls report at most once in progressInterval.
func throttled(report func(keycopy.Progress)) func(keycopy.Progress) {
	var last time.Time
	return func(p keycopy.Progress) {
		if now := clock.Wall(); now.Sub(last) >= progressInterval {
			last = now
			report(p)
		}
	}
}
