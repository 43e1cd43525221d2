package command

import (
	"encoding/binary"

	"github.com/katakv/katakv"
)

// Piece is a collection in a backup, or a part of a large one:
//
//	+------+-------+----------+----------------------+-----------------------------------+
//	| type | flags | elements | head                 | parts: name and value, one by one |
//	| 1 B  | 1 B   | uvarint  | uvarint length, bytes| each the same                     |
//	+------+-------+----------+----------------------+-----------------------------------+
//
// Type is 2 for a hash, 3 for a list, 4 for a set, 5 for a sorted set, 6 for a stream. Flag 1 marks the first piece of
// a collection, flag 2 the last one. All pieces of a collection have the same number of elements, which is that of the
// whole collection, and the same head.
type Piece struct {
	Type        Type
	First, Last bool
	Size        int
	Head        []byte
	// Parts are names and values in turn, each after its length.
	Parts []byte
}

const (
	pieceFirst = 1
	pieceLast  = 2
)

// Append appends the encoded piece to dst.
func (p *Piece) Append(dst []byte) []byte {
	flags := byte(0)
	if p.First {
		flags |= pieceFirst
	}
	if p.Last {
		flags |= pieceLast
	}
	dst = binary.AppendUvarint(append(dst, byte(p.Type), flags), uint64(p.Size))
	return append(AppendBytes(dst, p.Head), p.Parts...)
}

// AppendBytes appends the length of b, then b.
func AppendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// DecodePiece decodes a piece, which aliases data. It checks the format only, not whether the elements are those of a
// valid collection.
func DecodePiece(data []byte) (*Piece, error) {
	if len(data) < 2 || data[0] <= byte(TypeString) || int(data[0]) >= len(typeNames) ||
		data[1] > pieceFirst|pieceLast {
		return nil, malformed("piece of a collection")
	}
	p := &Piece{Type: Type(data[0]), First: data[1]&pieceFirst != 0, Last: data[1]&pieceLast != 0}
	size, rest, ok := takeUvarint(data[2:])
	if ok = ok && size < 1<<32 && (size > 0 || p.Type == TypeStream); ok {
		p.Size = int(size)
		p.Head, p.Parts, ok = takeBytes(rest, katakv.MaxValueBytes)
	}
	if !ok || !p.Each(func(_, _ []byte) {}) {
		return nil, malformed("piece of a collection")
	}
	return p, nil
}

// PieceType returns the type of the collection that an encoded piece belongs to.
func PieceType(piece []byte) Type {
	if len(piece) == 0 {
		return TypeNone
	}
	return Type(piece[0])
}

// PieceLevel returns the [HeadLevel] of an encoded piece; zero if it is malformed.
func PieceLevel(piece []byte) katakv.FeatureLevel {
	if of := PieceType(piece); of != TypeStream && of != TypeSortedSet {
		return 0
	}
	p, err := DecodePiece(piece)
	if err != nil {
		return 0
	}
	return HeadLevel(p.Type, p.Head)
}

// PieceContinues reports whether an encoded piece follows another one of its collection.
func PieceContinues(piece []byte) bool { return len(piece) > 1 && piece[1]&pieceFirst == 0 }

// CompletesCollection reports whether the operation is an [AddPiece] that makes earlier pieces visible.
func (op *Operation) CompletesCollection() bool {
	return op.Spec.Name == "addpiece" && PieceContinues(op.Args[2]) && op.Args[2][1]&pieceLast != 0
}

// Each calls visit for each part. It returns false if the parts are malformed.
func (p *Piece) Each(visit func(name, value []byte)) bool {
	for rest := p.Parts; len(rest) > 0; {
		var name, value []byte
		var ok bool
		if name, rest, ok = takeBytes(rest, katakv.MaxCommandBytes); ok {
			value, rest, ok = takeBytes(rest, katakv.MaxCommandBytes)
		}
		if !ok {
			return false
		}
		visit(name, value)
	}
	return true
}

// AddPiece returns the operation that writes an encoded piece. The collection becomes visible with its last piece.
// expireAt is as in [Tx]'s Set.
func AddPiece(key, piece []byte, expireAt int64) Operation {
	return New("addpiece", key, piece, number(uint64(expireAt)))
}

var _ = registerForNodes(&Spec{
	Name: "addpiece", Arity: 4, FirstKey: 1, LastKey: 1, Step: 1, Flags: SpecWrite | SpecDenyOOM, FeatureLevel: 4,
	ValueOverhead: katakv.MaxCommandBytes, Exec: addPiece, Options: checkPiece,
	optionsFeatureLevel: func(args [][]byte) katakv.FeatureLevel { return PieceLevel(args[2]) },
})

func addPiece(tx Tx, args [][]byte) Reply {
	p, _ := DecodePiece(args[2])
	expireAt, _ := ParseInt(args[3])
	tx.AddPiece(args[1], p, expireAt)
	return OKReply()
}

func checkPiece(args [][]byte) *katakv.Error {
	if _, err := DecodePiece(args[2]); err != nil {
		return katakv.Errorf(katakv.CodeInvalid, "%v", err)
	}
	if n, ok := ParseInt(args[3]); !ok || n < 0 {
		return errNotInteger
	}
	return nil
}
