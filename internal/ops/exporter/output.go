package exporter

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"

	"github.com/katakv/katakv/internal/ops/backup"
)

// output is where an RDB export goes.
type output interface {
	writeSnapshot(context.Context, backup.SnapshotSource, backup.ExportOptions) (backup.Exported, error)
	// writeScan takes the place of a snapshot that has failed.
	writeScan(context.Context, *scanner) error
}

// fileOutput is a regular file.
type fileOutput struct{ file *os.File }

func (o fileOutput) writeSnapshot(
	ctx context.Context, source backup.SnapshotSource, options backup.ExportOptions,
) (backup.Exported, error) {
	return backup.ExportRDB(ctx, o.file, source, options)
}

func (o fileOutput) writeScan(ctx context.Context, s *scanner) error {
	_, err := o.file.Seek(0, io.SeekStart)
	if err = cmp.Or(err, o.file.Truncate(0)); err != nil {
		return err
	}
	return s.write(ctx, o.file)
}

// streamOutput cannot be rewound.
type streamOutput struct {
	stream *backup.Stream
	dir    string // for temporary files
}

func (o streamOutput) writeSnapshot(
	ctx context.Context, source backup.SnapshotSource, options backup.ExportOptions,
) (backup.Exported, error) {
	return backup.StreamRDB(ctx, o.stream, o.dir, source, options)
}

func (o streamOutput) writeScan(ctx context.Context, s *scanner) error {
	if o.stream.Size > 0 {
		return errors.New("a node became unreachable during the snapshot")
	}
	return s.write(ctx, o.stream)
}
