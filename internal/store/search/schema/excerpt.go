package schema

import (
	"encoding/binary"
	"slices"

	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/command"
)

// Excerpt is a list of encoded definitions, for a reader that cannot wait for the cluster's catalog. Each entry is
//
//	database (uvarint), then two lists: the names that find the index, and its arguments of FT.CREATE
//
// A list is a count (uvarint), and each element after its length.
type Excerpt []byte

// Append adds the encoded definition of an index to the excerpt. names are those by which [Excerpt.Lookup] finds it.
func (e Excerpt) Append(ix *Index, names []string) Excerpt {
	e = binary.AppendUvarint(e, uint64(ix.Database))
	for _, list := range [][]string{names, ix.words()} {
		e = binary.AppendUvarint(e, uint64(len(list)))
		for _, word := range list {
			e = command.AppendBytes(e, []byte(word))
		}
	}
	return e
}

// Lookup returns the definition of the index with a name in a database, or nil if the excerpt has none. It serves
// FT.INFO in scripts, which cannot wait for the cluster's catalog. Only the matching definition is parsed.
func (e Excerpt) Lookup(database uint8, name []byte) (*Index, error) {
	d := codec.Decoder{Data: e}
	list := func() (words [][]byte) {
		for range d.Uvarint(uint64(len(d.Data))) {
			words = append(words, d.Bytes())
		}
		return words
	}
	for len(d.Data) > 0 {
		number, names, args := d.Uint64(), list(), list()
		named := slices.ContainsFunc(names, func(n []byte) bool { return slices.Equal(n, name) })
		if number == uint64(database) && named {
			return Parse(args)
		}
	}
	if d.Failed {
		return nil, command.ErrMalformed
	}
	return nil, nil
}
