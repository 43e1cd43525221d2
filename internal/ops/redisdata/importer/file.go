package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy"
	"github.com/katakv/katakv/internal/store/rdb"
)

// File is an RDB file.
type File struct {
	// Open opens the file, once for copying and once for comparing, or only once if it is streamed.
	Open func() (io.ReadCloser, error)
	// Size is the length of the file in bytes, for the progress, or [keycopy.Streamed].
	Size int64
	// AllowAOFBase imports the base of an append-only file instead of returning [ErrAOFBase].
	AllowAOFBase bool
	// Indexes are created in database 0, besides those of the file.
	Indexes []rdb.SearchIndex

	// note gets [rdb.Reader.Leftover].
	note func(text string)
}

// ErrAOFBase refuses a file that is valid but probably incomplete.
var ErrAOFBase = errors.New("this is only the base of an append-only file (AOF): " +
	"it lacks all writes since the last rewrite")

// LoadFile copies the keys of an RDB file to the target, and verifies them; see [keycopy.Load].
func LoadFile(ctx context.Context, file File, config keycopy.Config) (keycopy.Progress, error) {
	var once sync.Once // the file is read twice
	file.note = func(text string) {
		if text != "" && config.OnNote != nil {
			once.Do(func() { config.OnNote(text) })
		}
	}
	return keycopy.Load(ctx, config, file.Size, file.records)
}

// records implements [keycopy.Records]: it reads the RDB file from its beginning, and calls add with each record and
// advance with the bytes read. The search indexes in f.Indexes come first, as a record of their own. An error of the
// file names the last key that was read, to help locate the damage.
func (f File) records(add func(*rdb.Record) error, advance func(bytes int)) error {
	in, err := f.Open()
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	records, err := rdb.NewReader(&counter{in, advance}, math.MaxInt32)
	if err != nil {
		return err
	}
	if f.Indexes != nil {
		if err := add(&rdb.Record{Indexes: f.Indexes, Skipped: "search indexes"}); err != nil {
			return err
		}
	}
	var lastKey []byte
	for lastDatabase := 0; ; {
		record, err := records.Next()
		switch {
		case !f.AllowAOFBase && records.Info("aof-base") == "1": // known after the first call, before any write
			return ErrAOFBase
		case errors.Is(err, io.EOF):
			f.note(records.Leftover())
			return nil
		case err != nil && lastKey == nil:
			return fmt.Errorf("after its beginning: %w", err)
		case err != nil:
			return fmt.Errorf("after key %.60q of database %d: %w", lastKey, lastDatabase, err)
		case record.Key != nil:
			lastKey, lastDatabase = record.Key, record.Database
		}
		if err := add(record); err != nil {
			return err
		}
	}
}

// counter counts what is read of a file.
type counter struct {
	io.Reader
	advance func(bytes int)
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.advance(n)
	return n, err
}
