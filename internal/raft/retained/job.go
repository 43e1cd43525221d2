package retained

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv/internal/base/codec"
)

const (
	// EntryOverheadBytes is the memory that an entry needs besides its data: the struct, its pointers, its numbers.
	EntryOverheadBytes = 160
	// maxChunkBytes bounds the memory of a chunk's entries to about one append message. A larger entry is a chunk.
	maxChunkBytes = 1 << 20
	// writeBufferBytes joins small entries into one system call.
	writeBufferBytes = 64 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// File is a temporary file. Closing it frees its space. Its type must be comparable.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Evict starts to move what was written from the page cache to the disk, without waiting for that.
	Evict()
}

// Job is the disk work of a [Log].
type Job struct {
	log    *Log
	unused []File
	read   []chunk
	add    Append
	// tail is the last chunk of the log, if it has one. The new chunks follow it in its file if extendsTail is set.
	tail        chunk
	extendsTail bool

	// The results.
	created File
	written []chunk
	loaded  map[uint64][]*raftpb.Entry
	err     error
}

// Of reports whether j is a job of l.
func (j *Job) Of(l *Log) bool { return j.log == l }

// Abandon finishes a job whose replica was destroyed. It returns the job that closes the remaining files, or nil.
func (j *Job) Abandon() *Job {
	_ = j.log.Finish(0) // nobody needs the result
	j.log.Clear()
	return j.log.Next(Append{}, nil)
}

// Run does the work. It blocks on the disk.
func (j *Job) Run() {
	for _, f := range j.unused {
		_ = f.Close() // nobody needs its contents
	}
	j.err = j.write()
	if j.err == nil {
		j.err = j.load()
	}
}

// write appends the job's entries in chunks. Each entry is its type (1 byte), the length of its data (uvarint) and the
// data. Indexes, terms and checksums are only in the index.
func (j *Job) write() (err error) {
	if len(j.add.Entries) == 0 {
		return nil
	}
	// The first entries of a log stay in the page cache, since they are often released within a moment. After that, the
	// kernel must not collect so much that writing it back delays the syncs of the Raft log.
	if j.tail.file != nil {
		j.tail.file.Evict()
	}
	previous := j.tail
	previous.term = j.add.PreviousTerm
	if !j.extendsTail {
		j.created, err = j.add.Create()
		if err != nil {
			return fmt.Errorf("create a file for log entries: %w", err)
		}
		previous.file, previous.offset, previous.bytes = j.created, 0, 0
	}
	w := bufio.NewWriterSize(io.NewOffsetWriter(previous.file, previous.offset+previous.bytes), writeBufferBytes)
	for entries := j.add.Entries; len(entries) > 0; {
		count := chunkLength(entries)
		previous = writeChunk(w, entries[:count], &previous)
		j.written, entries = append(j.written, previous), entries[count:]
	}
	err = w.Flush()
	if err != nil {
		return fmt.Errorf("write log entries: %w", err)
	}
	return nil
}

// chunkLength returns how many of the entries form the next chunk.
func chunkLength(entries []*raftpb.Entry) int {
	bytes := 0
	for i, e := range entries {
		bytes += len(e.GetData()) + EntryOverheadBytes
		belongsToNext := bytes > maxChunkBytes || e.GetTerm() != entries[0].GetTerm()
		if i > 0 && belongsToNext {
			return i
		}
	}
	return len(entries)
}

// writeChunk writes entries directly after the previous chunk. An error stays in w.
func writeChunk(w *bufio.Writer, entries []*raftpb.Entry, previous *chunk) chunk {
	c := chunk{
		first: entries[0].GetIndex(), last: entries[len(entries)-1].GetIndex(),
		term: entries[0].GetTerm(), previousTerm: previous.term,
		file: previous.file, offset: previous.offset + previous.bytes,
	}
	var head []byte
	for _, e := range entries {
		head = binary.AppendUvarint(append(head[:0], byte(e.GetType())), uint64(len(e.GetData())))
		for _, part := range [][]byte{head, e.GetData()} {
			_, _ = w.Write(part) // Flush returns the error
			c.checksum = crc32.Update(c.checksum, castagnoli, part)
			c.bytes += int64(len(part))
		}
	}
	c.end = previous.end + c.bytes
	return c
}

// load reads the chunks that were missing.
func (j *Job) load() error {
	j.loaded = make(map[uint64][]*raftpb.Entry, len(j.read))
	for i := range j.read {
		c := &j.read[i]
		entries, err := c.load()
		if err != nil {
			return fmt.Errorf("read log entries %d to %d: %w", c.first, c.last, err)
		}
		j.loaded[c.first] = entries
	}
	return nil
}

// load reads and decodes the entries of the chunk. Their data shares one buffer.
func (c *chunk) load() ([]*raftpb.Entry, error) {
	data := make([]byte, c.bytes)
	_, err := c.file.ReadAt(data, c.offset)
	if err != nil {
		return nil, err
	}
	checksum := crc32.Checksum(data, castagnoli)
	if checksum != c.checksum {
		return nil, fmt.Errorf("checksum %08x, want %08x", checksum, c.checksum)
	}
	d, term := codec.Decoder{Data: data}, new(c.term)
	entries := make([]*raftpb.Entry, c.last-c.first+1)
	for i := range entries {
		kind := raftpb.EntryType(d.Byte())
		entries[i] = &raftpb.Entry{Index: new(c.first + uint64(i)), Term: term, Type: kind.Enum(), Data: d.Bytes()}
	}
	return entries, nil
}

// memoryBytes returns how much memory the entries of the chunk take.
func (c *chunk) memoryBytes() int64 { return c.bytes + int64(c.last-c.first+1)*EntryOverheadBytes }
