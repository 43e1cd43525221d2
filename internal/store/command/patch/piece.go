package patch

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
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
type Piece struct {
	Type        command.Type
	First, Last bool
	Size        int
	Head        []byte
	// Subkeys holds alternating names and values, each after its length.
	Subkeys []byte
}

const (
	pieceFirst = 1
	pieceLast  = 2
)

// Append appends the encoded chunk to dst.
func (p *Piece) Append(dst []byte) []byte {
	flags := byte(0)
	if p.First {
		flags |= pieceFirst
	}
	if p.Last {
		flags |= pieceLast
	}
	dst = binary.AppendUvarint(append(dst, byte(p.Type), flags), uint64(p.Size))
	return append(command.AppendBytes(dst, p.Head), p.Subkeys...)
}

// DecodePiece decodes a chunk, which aliases data. It checks the format only, not whether the elements are those of a
// valid collection.
func DecodePiece(data []byte) (*Piece, error) {
	if len(data) < 2 || !command.IsCollection(int64(data[0])) || data[1] > pieceFirst|pieceLast {
		return nil, command.Malformed("corrupt collection chunk")
	}
	p := &Piece{Type: command.Type(data[0]), First: data[1]&pieceFirst != 0, Last: data[1]&pieceLast != 0}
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

// PieceLevel returns the [command.HeadLevel] of an encoded chunk; zero if it is malformed.
func PieceLevel(piece []byte) katakv.FeatureLevel {
	if len(piece) == 0 || !command.IsCollection(int64(piece[0])) {
		return 0
	}
	if of := command.Type(piece[0]); of.DataType().HeadLevel == nil {
		return command.HeadLevel(of, nil) // no need to decode the chunk
	}
	p, err := DecodePiece(piece)
	if err != nil {
		return 0
	}
	return command.HeadLevel(p.Type, p.Head)
}

// PieceContinues reports whether an encoded chunk follows another one of its collection.
func PieceContinues(piece []byte) bool { return len(piece) > 1 && piece[1]&pieceFirst == 0 }

// CompletesCollection reports whether the operation is an [AddPiece] that makes earlier chunks visible.
func CompletesCollection(op *command.Operation) bool {
	return op.Spec.Name == "addpiece" && PieceContinues(op.Args[2]) && op.Args[2][1]&pieceLast != 0
}

// Each calls visit for each subkey. It returns false if the subkeys are malformed.
func (p *Piece) Each(visit func(name, value []byte)) bool {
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

// AddPiece returns the operation that writes an encoded chunk. The collection becomes visible with its last chunk.
// expireAt is as in [command.Tx]'s Set.
func AddPiece(key, piece []byte, expireAt int64) command.Operation {
	return command.New("addpiece", key, piece, syntax.Number(uint64(expireAt)))
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "addpiece", Arity: 4, FirstKey: 1, LastKey: 1, Step: 1, Flags: command.SpecWrite | command.SpecDenyOOM,
	FeatureLevel: feature.Collections, ValueOverhead: katakv.MaxCommandBytes, Exec: addPiece, Options: checkPiece,
	OptionsFeatureLevel: func(args [][]byte) katakv.FeatureLevel { return PieceLevel(args[2]) },
})

func addPiece(tx command.Tx, args [][]byte) command.Reply {
	p, _ := DecodePiece(args[2])
	expireAt, _ := syntax.ParseInt(args[3])
	tx.(Shard).AddPiece(args[1], p, expireAt)
	return command.OKReply()
}

func checkPiece(args [][]byte) *katakv.Error {
	if _, err := DecodePiece(args[2]); err != nil {
		return syntax.Invalidf("%v", err)
	}
	if n, ok := syntax.ParseInt(args[3]); !ok || n < 0 {
		return syntax.ErrNotInteger
	}
	return nil
}
