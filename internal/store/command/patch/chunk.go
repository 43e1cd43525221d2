package patch

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Chunk is a collection in a backup, or a run of subkeys of a large one:
//
//	+------+-------+----------+----------------------+-----------------------------------+
//	| type | flags | elements | head                 | subkeys: names and values         |
//	| 1 B  | 1 B   | uvarint  | uvarint length, bytes| each the same                     |
//	+------+-------+----------+----------------------+-----------------------------------+
//
// Type is 2 for a hash, 3 for a list, 4 for a set, 5 for a sorted set, 6 for a stream. Flag 1 marks the first chunk of
// a collection, flag 2 the last one. Every chunk repeats the head and the element count of the whole collection.
type Chunk struct {
	Type        command.Type
	First, Last bool
	Size        int
	Head        []byte
	// Subkeys holds alternating names and values, each after its length.
	Subkeys []byte
}

const (
	chunkFirst = 1
	chunkLast  = 2
)

// Append encodes a chunk, a collection in a backup or a run of subkeys of a large one, at the end of dst. The flags
// mark the collection's first and last chunk. Size and Head are those of the whole collection.
func (p *Chunk) Append(dst []byte) []byte {
	flags := byte(0)
	if p.First {
		flags |= chunkFirst
	}
	if p.Last {
		flags |= chunkLast
	}
	dst = binary.AppendUvarint(append(dst, byte(p.Type), flags), uint64(p.Size))
	return append(command.AppendBytes(dst, p.Head), p.Subkeys...)
}

// DecodeChunk decodes a chunk of a collection from a backup; see [Chunk]. The result aliases data. It checks the
// format, including that of the subkeys, but not whether the elements are those of a valid collection. Only a type such
// as the stream may have no elements.
func DecodeChunk(data []byte) (*Chunk, error) {
	if len(data) < 2 || !command.IsCollection(int64(data[0])) || data[1] > chunkFirst|chunkLast {
		return nil, command.Malformed("corrupt collection chunk")
	}
	p := &Chunk{Type: command.Type(data[0]), First: data[1]&chunkFirst != 0, Last: data[1]&chunkLast != 0}
	size, rest, ok := command.TakeUvarint(data[2:])
	if ok = ok && size < 1<<32 && (size > 0 || p.Type.DataType().MayBeEmpty); ok {
		p.Size = int(size)
		p.Head, p.Subkeys, ok = command.TakeBytes(rest, katakv.MaxValueBytes)
	}
	if !ok || !p.Each(func(_, _ []byte) {}) {
		return nil, command.Malformed("corrupt collection chunk")
	}
	return p, nil
}

// ChunkContinues reports whether an encoded chunk follows another one of its collection.
func ChunkContinues(chunk []byte) bool { return len(chunk) > 1 && chunk[1]&chunkFirst == 0 }

// CompletesCollection reports whether the operation is an [AddChunk] that makes earlier chunks visible.
func CompletesCollection(op *command.Operation) bool {
	return op.Spec.Name == "addpiece" && ChunkContinues(op.Args[2]) && op.Args[2][1]&chunkLast != 0
}

// Each calls visit for each subkey. It returns false if the subkeys are malformed.
func (p *Chunk) Each(visit func(name, value []byte)) bool {
	for rest := p.Subkeys; len(rest) > 0; {
		var name, value []byte
		var ok bool
		if name, rest, ok = command.TakeBytes(rest, katakv.MaxCommandBytes); ok {
			value, rest, ok = command.TakeBytes(rest, katakv.MaxCommandBytes)
		}
		if !ok {
			return false
		}
		visit(name, value)
	}
	return true
}

// AddChunk returns the operation that writes an encoded chunk. The collection becomes visible with its last chunk.
// expireAt is as in [command.Tx]'s Set.
func AddChunk(key, chunk []byte, expireAt int64) command.Operation {
	return command.New("addpiece", key, chunk, syntax.Number(uint64(expireAt)))
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "addpiece", Arity: 4, FirstKey: 1, LastKey: 1, Step: 1, Flags: command.SpecWrite | command.SpecDenyOOM,
	ValueOverhead: katakv.MaxCommandBytes, Exec: addChunk, Options: checkChunk,
})

func addChunk(tx command.Tx, args [][]byte) command.Reply {
	p, _ := DecodeChunk(args[2])
	expireAt, _ := syntax.ParseInt(args[3])
	tx.Internode().(Shard).AddChunk(args[1], p, expireAt)
	return command.OKReply()
}

// checkChunk validates the arguments of [AddChunk], which restores a part of a collection from a backup: the encoded
// chunk, and the key's expiry time, which must not be negative.
func checkChunk(args [][]byte) *katakv.Error {
	if _, err := DecodeChunk(args[2]); err != nil {
		return syntax.Invalidf("%v", err)
	}
	if n, ok := syntax.ParseInt(args[3]); !ok || n < 0 {
		return syntax.ErrNotInteger
	}
	return nil
}
