package bloom

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

// maxChunkBytes bounds a reply of BF.SCANDUMP, so that a shard later applies its BF.LOADCHUNK within some tens of
// milliseconds. Redis returns up to 16 MiB, which BF.LOADCHUNK accepts too.
const maxChunkBytes = 1 << 20

var (
	errCursor = syntax.Invalidf("Second argument must be numeric")
	errHeader = syntax.Invalidf("received bad data")
	errOffset = syntax.Invalidf("invalid offset: the chunk does not lie within a sub-filter")
)

func parseCursor(args [][]byte) (int64, *katakv.Error) {
	cursor, ok := syntax.ParseInt(args[2])
	if !ok {
		return 0, errCursor
	}
	return cursor, nil
}

// restOfLayer returns how many bytes follow an offset in its layer; zero if it lies beyond the filter.
func (f *filter) restOfLayer(offset uint64) uint64 {
	end := uint64(0)
	for _, l := range f.Layers {
		end += l.Bytes
		if offset < end {
			return end - offset
		}
	}
	return 0
}

var _ = commands.Add(&command.Spec{
	Name: "bf.scandump", Syntax: "key iterator", Arity: 3, Flags: command.SpecReadOnly | command.SpecFast,
	Since: "1.0.0", Complexity: "O(N) for a chunk of N bytes",
	Options: syntax.Check(parseCursor), Exec: open.Then(scanDump),
	Summary: "Returns the next chunk of a Bloom filter, for BF.LOADCHUNK; the iterator begins and ends with 0",
})

func scanDump(tx command.Tx, args [][]byte, f *filter) command.Reply {
	if !f.exists() {
		return command.ErrorReply(errNotFound)
	}
	cursor, _ := parseCursor(args)
	if cursor == 0 {
		return chunkReply(rdb.HeaderCursor, f.Header())
	}
	offset := uint64(cursor - rdb.HeaderCursor) // a negative cursor lies beyond every filter
	size := min(f.restOfLayer(offset), maxChunkBytes)
	if size == 0 || !tx.Hold(int(size)) {
		return chunkReply(0, []byte{})
	}
	chunk := make([]byte, 0, size)
	f.pages.scan(offset, offset+size, func(block []byte) bool {
		chunk = append(chunk, block...)
		return true
	})
	return chunkReply(cursor+int64(size), chunk)
}

func chunkReply(cursor int64, chunk []byte) command.Reply {
	return command.Reply{
		Kind: command.ReplyArray, Array: []command.Reply{command.IntReply(cursor), command.BulkReply(chunk)},
	}
}

var _ = commands.Add(&command.Spec{
	Name: "bf.loadchunk", Syntax: "key iterator data", Arity: 4, Flags: grows, Since: "1.0.0",
	Complexity: "O(N) for a chunk of N bytes", Evidence: command.EvidenceOK,
	Options: syntax.Check(parseCursor), Exec: open.Then(loadChunk),
	Summary: "Restores a chunk that BF.SCANDUMP has returned, here or on Redis; the first one creates the filter",
})

func loadChunk(tx command.Tx, args [][]byte, f *filter) command.Reply {
	cursor, _ := parseCursor(args)
	if err := f.load(cursor, args[3]); err != nil {
		return command.ErrorReply(err)
	}
	f.save()
	tx.Event(keyevent.Module, "bf.loadchunk", args[1])
	return command.OKReply()
}

func (f *filter) load(cursor int64, chunk []byte) *katakv.Error {
	switch {
	case f.exists() && cursor == rdb.HeaderCursor:
		return errExists
	case f.exists():
		offset := uint64(cursor-rdb.HeaderCursor) - uint64(len(chunk)) // if negative, it lies beyond every filter
		if len(chunk) == 0 || uint64(len(chunk)) > f.restOfLayer(offset) {
			return errOffset
		}
		f.pages.write(offset, chunk)
		return nil
	case cursor != rdb.HeaderCursor:
		return errNotFound
	}
	header, ok := rdb.ParseFilterHeader(chunk)
	if !ok {
		return errHeader
	}
	f.Filter = header
	return nil
}
