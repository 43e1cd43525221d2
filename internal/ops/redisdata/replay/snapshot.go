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
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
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

// pack adds a small string without a TTL from an RDB file to a shared MSET, which costs the node much less than a SET
// for each key. It first sends the MSET if that is full or for another database. Delaying the key is safe, because the
// keys of RDB data are distinct.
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
	// key and value point into blocks that were read from the file. Copy them, or one small string would keep a whole
	// block in memory until the MSET is sent.
	start := len(p.data)
	p.data = append(append(p.data, key...), value...)
	p.args = append(p.args, p.data[start:start+len(key)], p.data[start+len(key):])
	return nil
}

// sendPacked sends the MSET in which small strings of an RDB file were collected, if there are any, and empties it for
// reuse.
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

// skipRDB parses the RDB preamble of an AOF without loading it, and returns the offset at which the commands begin. RDB
// data has no length field, so every record must be read. With an error, the offset is that of the damage.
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

// loadRDB loads the RDB data with which a file begins into the node, record by record. At its end it waits for all
// replies: the keys were spread over several connections, and AOF commands that follow must find them all.
func (r *replay) loadRDB(ctx context.Context, file *redisfiles.File) error {
	in, err := r.openRDB(file)
	if err != nil {
		return err
	}
	for {
		r.out.at.offset = in.Offset()
		record, err := in.Next()
		switch {
		case errors.Is(err, io.EOF):
			return cmp.Or(r.checkRest(in, file), r.sendPacked(), r.out.wait())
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
		// The chunks of one key must stay in order, so the connection may change only between keys.
		if !record.More {
			r.out.allowReorder()
		}
	}
}

// checkRest decides about what follows the RDB data of a file.
func (r *replay) checkRest(in *rdb.Reader, file *redisfiles.File) error {
	leftover := in.Leftover()
	if leftover != "" {
		r.OnWarning(file.Path + ": " + leftover)
	} else if file.OnlyRDB && in.Offset() < file.Size {
		return errors.New("the RDB file is damaged: unexpected data after the EOF marker")
	}
	return nil
}

// loadExtra loads an RDB record that is not a key: a function library or search index definitions. For any other record
// it warns that it was not loaded.
func (r *replay) loadExtra(ctx context.Context, record *rdb.Record) error {
	switch {
	case record.Library != "":
		return r.sendAny(0, "FUNCTION", "LOAD", record.Library)
	case record.Indexes != nil:
		return r.createIndexes(ctx, record)
	}
	r.OnWarning(fmt.Sprintf("%s: not loaded: %s", r.out.at.path, record.Skipped))
	return nil
}

// loadKey writes a key of RDB data to the node, or one chunk of a large collection. It skips empty collections and
// KataKV's hidden staging keys. Small strings without a TTL are collected into an MSET.
func (r *replay) loadKey(ctx context.Context, record *rdb.Record) error {
	// Expired keys in the RDB data of an AOF are loaded, because the commands that follow may depend on them.
	expired := record.ExpireAt < 0 || !r.aof && record.ExpireAt != 0 && record.ExpireAt < r.Now
	switch {
	case expired, record.Skipped == rdb.SkippedEmpty, command.IsStaging(record.Key):
		return nil
	case record.Skipped != "" && record.SkippedType == "":
		return fmt.Errorf("it cannot be stored: %s. To load the rest, %s", record.Skipped, deleteAdvice(r.aof))
	}
	database, err := r.findDatabase(int64(record.Database))
	if err != nil {
		return err
	}
	if record.SkippedType != "" {
		return r.sendPlaceholder(database, record.Key, record.SkippedType, record.ExpireAt)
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

// write sends the commands that create the key of an RDB record, with its expiry time. A collection may come in several
// records, and gets its expiry time after the last one.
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

// loadValue writes an RDB value other than a string to the node. JSON documents and small streams are sent whole with
// RESTORE. Everything else is sent as commands that add the elements in chunks, which bounds memory.
func (r *replay) loadValue(ctx context.Context, database int64, record *rdb.Record) error {
	v := &record.Value
	switch {
	case record.LongStream != nil:
		return r.loadLongStream(ctx, database, record)
	case v.Filter != nil:
		return r.loadFilter(database, record)
	case v.Type == rdb.ModuleType, v.Type == rdb.StreamType:
		if payload := dump.Encode(v); v.Type == rdb.ModuleType || len(payload) <= decodeChunkBytes {
			return r.sendAny(database, "RESTORE", record.Key, 0, payload)
		}
	}
	return r.sendChunks(database, dump.Chunks(string(record.Key), v))
}

// loadLongStream writes a stream that is too large for memory, reading its entries from the RDB file as it sends them.
func (r *replay) loadLongStream(ctx context.Context, database int64, record *rdb.Record) error {
	s, long := record.Value.Stream, record.LongStream
	// Pending entries and idempotency ids may refer to deleted entries. StreamChunks must know beforehand which of the
	// referenced entries still exist, so a first pass collects their ids.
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

// sendChunks sends, in order, the commands that build one collection of an RDB file chunk by chunk on the node.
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

// appendWords appends command arguments to words as bytes. Numbers are formatted in decimal.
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
