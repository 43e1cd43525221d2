package lualib

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// indexesPrefix begins a source to which a node has attached search index definitions. Their length (uint32), the
// definitions and the original source follow.
const indexesPrefix, indexesLengthBytes = "#!indexes\n", 4

// AttachIndexes returns a source that carries encoded index definitions to the shard that executes it.
func AttachIndexes(source, indexes []byte) []byte {
	return slices.Concat(binary.BigEndian.AppendUint32([]byte(indexesPrefix), uint32(len(indexes))), indexes, source)
}

// DetachIndexes undoes [AttachIndexes]: it splits a text into the script's source and the search index definitions that
// the client's node has attached for FT.INFO. It returns any other text unchanged, with nil indexes.
func DetachIndexes(text []byte) (source, indexes []byte) {
	rest, found := bytes.CutPrefix(text, []byte(indexesPrefix))
	if !found || len(rest) < indexesLengthBytes {
		return text, nil
	}
	length, rest := binary.BigEndian.Uint32(rest), rest[indexesLengthBytes:]
	if uint64(length) > uint64(len(rest)) {
		return text, nil
	}
	return rest[length:], rest[:length]
}
