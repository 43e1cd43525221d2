package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisfiles"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
)

// decodeChunkBytes is how much of a collection is decoded at a time. Short elements take 30 times as much memory.
const decodeChunkBytes = 128 << 10

// maxPackedBytes is the size of a key and its string up to which they share an MSET with others.
const maxPackedBytes = 4 << 10

var wordSet, wordPXAt, wordMSet = []byte("SET"), []byte("PXAT"), []byte("MSET")

// packedStrings is an MSET that is being filled. It costs the node much less than a SET for each key.
type packedStrings struct {
	args     [][]byte
	data     []byte // of args
	database int64
}

// pack adds a string without a TTL. The keys of RDB data are distinct, so later ones may overtake it.
func (r *replay) pack(database int64, key, value []byte) error {
	p := &r.packed
	if p.database != database || len(p.data) >= chunkBytes || len(p.args) >= chunkArgs {
		if err := r.sendPacked(); err != nil {
			return err
		}
	}
	if len(p.args) == 0 {
		p.args, p.database = append(p.args, wordMSet), database
	}
	// Key and value refer to blocks of the file. Copies keep those from staying in memory between large collections.
	start := len(p.data)
	p.data = append(append(p.data, key...), value...)
	p.args = append(p.args, p.data[start:start+len(key)], p.data[start+len(key):])
	return nil
}

func (r *replay) sendPacked() (err error) {
	p := &r.packed
	if len(p.args) > 0 {
		err = r.out.send(p.database, p.args)
	}
	p.args, p.data = p.args[:0], p.data[:0]
	return err
}

func (r *replay) openRDB(file *redisfiles.File) (*rdb.Reader, error) {
	return rdb.NewChunkReader(file.Reader(), rdb.ChunkOptions{
		MaxBytes: katakv.MaxValueBytes, ChunkBytes: decodeChunkBytes, IgnoreChecksum: r.IgnoreChecksum,
	})
}

// skipRDB returns the offset at which the RDB data of a file ends, or is damaged.
func (r *replay) skipRDB(ctx context.Context, file *redisfiles.File) (int64, error) {
	in, err := r.openRDB(file)
	if err != nil {
		return 0, err
	}
	for err == nil {
		if _, err = in.Next(); err == nil {
			err = ctx.Err()
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return in.Offset(), err
}

// loadRDB loads the RDB data with which a file begins.
func (r *replay) loadRDB(ctx context.Context, file *redisfiles.File) error {
	in, err := r.openRDB(file)
	if err != nil {
		return err
	}
	for {
		r.out.at.offset = in.Offset()
		record, err := in.Next()
		switch {
		case errors.Is(err, io.EOF) && file.OnlyRDB && in.Offset() < file.Size:
			return errors.New("the RDB file is damaged: unexpected data after the EOF marker")
		case errors.Is(err, io.EOF):
			return cmp.Or(r.sendPacked(), r.out.wait()) // commands must find all keys
		case err != nil:
			return err
		case record.Key == nil:
			err = r.loadExtra(ctx, record)
		default:
			if err = r.loadKey(ctx, record); err != nil {
				err = fmt.Errorf("key %.100q of database %d: %w", record.Key, record.Database, err)
			}
		}
		if err != nil {
			return err
		}
		if !record.More {
			r.out.mayReorder()
		}
	}
}

// loadExtra loads a record that is no key.
func (r *replay) loadExtra(ctx context.Context, record *rdb.Record) error {
	switch {
	case record.Library != "":
		return r.sendAny(0, "FUNCTION", "LOAD", record.Library)
	case record.Indexes != nil:
		return r.createIndexes(ctx, record.Indexes)
	}
	r.OnWarning(fmt.Sprintf("%s: not loaded: %s", r.out.at.path, record.Skipped))
	return nil
}

// loadKey writes a key, or a chunk of its elements.
func (r *replay) loadKey(ctx context.Context, record *rdb.Record) error {
	expired := record.ExpireAt < 0 || !r.aof && record.ExpireAt != 0 && record.ExpireAt < r.Now
	switch {
	case expired, record.Skipped == rdb.SkippedEmpty, command.IsStaging(record.Key):
		return nil
	case record.Skipped != "":
		return fmt.Errorf("it cannot be stored: %s. Delete it in Redis, and let Redis rewrite its files",
			record.Skipped)
	}
	database, err := r.findDatabase(int64(record.Database))
	if err != nil {
		return err
	}
	if !record.More {
		r.progress.Keys++
	}
	v := &record.Value
	if v.Type == rdb.String && record.ExpireAt == 0 && len(record.Key)+len(v.Text) <= maxPackedBytes {
		return r.pack(database, record.Key, v.Text)
	}
	return r.write(ctx, database, record)
}

// write writes the value and the expiry of a record.
func (r *replay) write(ctx context.Context, database int64, record *rdb.Record) error {
	if record.Value.Type == rdb.String {
		r.args = append(r.args[:0], wordSet, record.Key, record.Value.Text)
		if record.ExpireAt != 0 {
			r.argBytes = strconv.AppendInt(r.argBytes[:0], record.ExpireAt, 10)
			r.args = append(r.args, wordPXAt, r.argBytes)
		}
		return r.out.send(database, r.args)
	}
	if err := r.loadValue(ctx, database, record); err != nil || record.More || record.ExpireAt == 0 {
		return err
	}
	return r.sendAny(database, "PEXPIREAT", record.Key, record.ExpireAt)
}

// loadValue writes a value that is no string.
func (r *replay) loadValue(ctx context.Context, database int64, record *rdb.Record) error {
	v := &record.Value
	switch {
	case record.LongStream != nil:
		return r.loadLongStream(ctx, database, record)
	case v.Type == rdb.ModuleType, v.Type == rdb.StreamType:
		if payload := dump.Encode(v); v.Type == rdb.ModuleType || len(payload) <= decodeChunkBytes {
			return r.sendAny(database, "RESTORE", record.Key, 0, payload)
		}
	}
	return r.sendChunks(database, dump.Chunks(string(record.Key), v))
}

// loadLongStream writes a stream whose entries are still in the file.
func (r *replay) loadLongStream(ctx context.Context, database int64, record *rdb.Record) error {
	s, long := record.Value.Stream, record.LongStream
	if referenced := dump.Referenced(s); len(referenced) > 0 {
		err := long.Each(func(e rdb.Entry) bool {
			if referenced[e.ID] {
				s.Entries = append(s.Entries, rdb.Entry{ID: e.ID})
			}
			return len(s.Entries) < len(referenced) && ctx.Err() == nil
		})
		if err != nil {
			return err
		}
	}
	var readErr error
	entries := func(yield func(rdb.Entry) bool) { readErr = long.Each(yield) }
	err := r.sendChunks(database, dump.StreamChunks(string(record.Key), s, long.Len, entries))
	return errors.Join(err, readErr)
}

func (r *replay) sendChunks(database int64, chunks iter.Seq[[][]any]) error {
	for chunk := range chunks {
		for _, args := range chunk {
			if err := r.sendAny(database, args...); err != nil {
				return err
			}
		}
	}
	return nil
}

// sendAny is send for arguments that are strings, bytes or integers.
func (r *replay) sendAny(database int64, args ...any) error {
	r.args = appendWords(r.args[:0], args)
	return r.out.send(database, r.args)
}

func appendWords(words [][]byte, args []any) [][]byte {
	for _, arg := range args {
		switch arg := arg.(type) {
		case []byte:
			words = append(words, arg)
		case string:
			words = append(words, []byte(arg))
		default:
			words = append(words, fmt.Append(nil, arg))
		}
	}
	return words
}
