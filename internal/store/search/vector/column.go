package vector

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/katakv/katakv/internal/store/search/block"
)

// MinGraphRows is the size below which a scan is as fast as a graph, and Merge builds none.
const MinGraphRows = 512

const (
	alignment   = 64 // a cache line
	headerBytes = alignment

	// pollRows is the number of rows read between calls of goOn.
	pollRows = 128
)

// ErrStopped means that goOn returned false.
var ErrStopped = errors.New("vector operation stopped")

// Column is an immutable list of vectors, called rows. Its encoding is little-endian:
//
//	header:  rows, has a graph, entry node, upper lists, loose rows, seeds: uint32 each, padded to 64 bytes
//	vectors: in stored form
//	graph:   optional; padding to 64 bytes, then the sections of [graph]
type Column struct {
	spec    Spec
	rows    int
	vectors []byte
	graph   *graph // or nil
	blocks  *block.Checker
}

// Open returns a column of vectors, with its graph if it has one, that reads data in place. It checks only the sizes:
// the caller verifies a checksum first. Later reads are verified by blocks, which may be nil. [Column] lists the words
// of the header.
func Open(spec Spec, data []byte, blocks *block.Checker) (*Column, error) {
	if len(data) < headerBytes {
		return nil, fmt.Errorf("vector column of %d bytes has no header", len(data))
	}
	header, end := words(data), headerBytes
	// take returns the next n bytes. It clamps them to data, so that wrong sizes fail the final check and do not panic.
	take := func(n int) []byte {
		end += n
		return data[min(end-n, len(data)):min(end, len(data))]
	}
	c := &Column{spec: spec, rows: int(header.at(0)), blocks: blocks}
	c.vectors = take(c.rows * spec.Bytes())
	if header.at(1) != 0 {
		end = roundUp(end, alignment)
		c.graph = newGraph(&spec, c.rows, int(header.at(3)), take)
		c.graph.entry, c.graph.blocks = header.at(2), blocks
		c.graph.loose, c.graph.seeds = take(4*int(header.at(4))), take(4*int(header.at(5)))
	}
	if end != len(data) {
		return nil, fmt.Errorf("vector column has %d bytes, expected %d", len(data), end)
	}
	return c, nil
}

// Rows returns the number of vectors.
func (c *Column) Rows() int { return c.rows }

// HasGraph reports whether the column supports approximate search.
func (c *Column) HasGraph() bool { return c.graph != nil }

// vector returns the stored vector of a row, without copying it. In a mapped file, it first verifies the checksums of
// the blocks that it reads, unless that was done recently. Damage causes a panic with a [block.Mismatch].
func (c *Column) vector(row uint32) []byte {
	size := c.spec.Dim * c.spec.Type.Bytes()
	v := c.vectors[int(row)*size:][:size]
	if !c.blocks.Verified(v) {
		c.blocks.Check(v)
	}
	return v
}

// verifiedCode returns the code of a row in the graph.
func (c *Column) verifiedCode(row uint32) code {
	code := c.graph.code(row)
	if !c.blocks.Verified(code) {
		c.blocks.Check(code)
	}
	return code
}

// Write encodes the vectors of one field as a column of a new segment, without an HNSW graph, which only [Merge]
// builds. Vectors for Cosine are stored with length 1.
func Write(w io.Writer, spec Spec, vectors [][]byte) error {
	for _, v := range vectors {
		if len(v) != spec.Bytes() {
			return fmt.Errorf("vector has %d bytes, expected %d", len(v), spec.Bytes())
		}
	}
	vector := func(row uint32) []byte { return spec.stored(vectors[row]) }
	return encode(w, spec, len(vectors), vector, nil, func() bool { return true })
}

// Origin identifies a row of one of the inputs of Merge.
type Origin struct{ Column, Row uint32 }

// Merge encodes a column of the given rows, which must be distinct. With withGraph, an HNSW column of at least
// MinGraphRows gets a graph: that of the input which contributes the most rows is reused, and the other rows are
// inserted into it. That takes [Spec.BuildBytes] of memory. Otherwise Merge streams.
func Merge(w io.Writer, spec Spec, columns []*Column, rows []Origin, withGraph bool, goOn func() bool) error {
	vector := func(row uint32) []byte { return columns[rows[row].Column].vector(rows[row].Row) }
	if !withGraph || spec.Algorithm != HNSW || len(rows) < MinGraphRows {
		return encode(w, spec, len(rows), vector, nil, goOn)
	}
	b := builder{spec: spec, vector: vector, goOn: goOn}
	if !b.build(len(rows), chooseBase(columns, rows)) {
		return ErrStopped
	}
	return encode(w, spec, len(rows), vector, b.graph, goOn)
}

// encode writes a column in the format of [Column]: the header, the vector of each row, and the sections of the HNSW
// graph g, which may be nil. It streams the vectors, and returns [ErrStopped] if goOn returns false.
func encode(w io.Writer, spec Spec, rows int, vector func(uint32) []byte, g *graph, goOn func() bool) error {
	header, size := make(words, headerBytes), headerBytes+rows*spec.Bytes()
	header.set(0, uint32(rows))
	var sections [][]byte
	if g != nil {
		header.set(1, 1)
		header.set(2, g.entry)
		header.set(3, g.firstUpper.at(uint32(rows)))
		header.set(4, g.loose.count())
		header.set(5, g.seeds.count())
		padding := make([]byte, roundUp(size, alignment)-size)
		sections = [][]byte{padding, g.codes, g.center, g.duplicates, g.firstUpper, g.bottom, g.upper, g.loose, g.seeds}
	}
	out := bufio.NewWriterSize(w, min(size, 64<<10))
	_, _ = out.Write(header) // errors are sticky
	for row := range uint32(rows) {
		if row%pollRows == 0 && !goOn() {
			return ErrStopped
		}
		if _, err := out.Write(vector(row)); err != nil {
			return err
		}
	}
	for _, section := range sections {
		_, _ = out.Write(section)
	}
	return out.Flush()
}
