package rdb

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/katakv/katakv"
)

// In an RDB file or a DUMP payload, a Bloom filter is a series of module values:
//
//	filter:  items, layers, options, expansion, { layer }
//	layer:   capacity, error rate (double), probes, bits per item (double), bits, 0, bitmap (string), items
//
// A bitmap may exceed memory, so it is read and written in blocks.
const filterVersion = 4

var errBitmap = errors.New("the bitmap of a Bloom filter is damaged")

// HoldsFilter reports whether the first bytes of a DUMP payload announce a Bloom filter.
func HoldsFilter(payload []byte) bool {
	_, module := TypeOf(payload)
	return module == FilterModule
}

// Value returns the filter as the value of a key.
func (f *Filter) Value() Value {
	return Value{Type: ModuleType, Module: FilterModule, ModuleVersion: filterVersion, Filter: f}
}

// Filter encodes a whole Bloom filter, whose bitmaps must not fail.
func (e *Encoder) Filter(f *Filter) *Encoder {
	e.beginModule(FilterModule, filterVersion)
	e.unsigned(f.Items, uint64(len(f.Layers)), uint64(f.options()), uint64(f.Expansion))
	for i, l := range f.Layers {
		e.unsigned(l.Capacity)
		e.double(l.ErrorRate)
		e.unsigned(uint64(l.Probes))
		e.double(l.BitsPerItem)
		e.unsigned(l.Bits, 0)
		e.bitmap(&l, f.Bitmaps[i])
		e.unsigned(l.Items)
	}
	e.length(moduleEnd)
	return e
}

func (e *Encoder) unsigned(numbers ...uint64) {
	for _, n := range numbers {
		e.length(moduleUnsigned)
		e.length(n)
	}
}

func (e *Encoder) double(f float64) {
	e.length(moduleDouble)
	e.data = binary.LittleEndian.AppendUint64(e.data, math.Float64bits(f))
}

// sparseBits is how many bits a layer must have for each one that is set, for its compression to be worth trying.
const sparseBits = 16

// bitmap encodes the bitmap of a layer as one string. A sparse one is compressed twice, because its compressed length
// precedes the data.
func (e *Encoder) bitmap(l *Layer, bitmap Bitmap) {
	e.length(moduleText)
	stored := l.Bytes
	sparse := l.Bytes >= blockBytes && l.Items < l.Bits/sparseBits/uint64(l.Probes)
	if sparse && (e.file == nil || e.file.Compress) {
		stored = 0
		compressBlocks(bitmap, func(compressed []byte) { stored += uint64(len(compressed)) })
	}
	if stored < l.Bytes {
		e.data = append(e.data, textLZF)
		e.length(stored)
		e.length(l.Bytes)
		compressBlocks(bitmap, e.raw)
		return
	}
	e.length(l.Bytes)
	_ = bitmap(func(block []byte) bool {
		e.raw(block)
		return true
	})
}

// compressBlocks compresses each block by itself. In a row, the results are the LZF form of the whole bitmap.
func compressBlocks(bitmap Bitmap, write func(compressed []byte)) {
	c := new(lzfCompressor)
	_ = bitmap(func(block []byte) bool {
		write(c.compress(block, math.MaxInt))
		return true
	})
}

// filter reads a Bloom filter, from after the module id through the end mark. A filter of an unsupported kind is
// skipped and returns an error, so that the rest of a file stays readable.
func (d *decoder) filter(version int) (Value, *katakv.Error) {
	if version != filterVersion {
		return d.skipFilter(fmt.Sprintf("encoding version %d", version))
	}
	f := &Filter{Items: d.unsigned()}
	layers, options, expansion := d.unsigned(), d.unsigned(), d.unsigned()
	if !f.setOptions(options) && !d.failed {
		return d.skipFilter(fmt.Sprintf("the options %d", options))
	}
	f.Expansion = uint32(expansion)
	d.failed = d.failed || layers > maxLayers || expansion > math.MaxUint32
	for uint64(len(f.Layers)) < layers && !d.failed {
		l := Layer{Capacity: d.unsigned(), ErrorRate: d.double()}
		l.Probes = uint32(min(d.unsigned(), math.MaxUint32))
		l.BitsPerItem, l.Bits = d.double(), d.unsigned()
		if d.unsigned() != 0 && !d.failed {
			return d.skipFilter("a size that is a power of two")
		}
		bitmap := d.expect(moduleText).bitmap(&l)
		l.Items = d.unsigned()
		f.Layers, f.Bitmaps = append(f.Layers, l), append(f.Bitmaps, bitmap)
	}
	d.expect(moduleEnd)
	return f.Value(), d.checkFilter(f)
}

// checkFilter fails the decoder if a filter is damaged, and returns an error if it is too large. Bitmaps that have
// stayed in a file are checked only when they are read.
func (d *decoder) checkFilter(f *Filter) *katakv.Error {
	switch {
	case d.failed:
	case f.Bytes() > MaxFilterBytes:
		return d.unsupported(fmt.Sprintf("Bloom filter of more than %d GiB", MaxFilterBytes>>30))
	case !f.Valid():
		d.failed = true
	case d.modules && f.Bytes() > d.maxUnpacked:
		return katakv.Errorf(katakv.CodeTooLarge, "the payload holds a Bloom filter of more than %d MiB: "+
			"write it with BF.LOADCHUNK, as katakv import does", d.maxUnpacked>>20)
	case d.file == nil:
		d.failed = f.EachBlock(func(uint64, []byte) bool { return true }) != nil
	}
	return nil
}

func (d *decoder) skipFilter(with string) (Value, *katakv.Error) {
	d.skipModuleValue()
	return Value{Type: ModuleType, Module: FilterModule},
		d.unsupported("Bloom filter of another version of RedisBloom, with " + with)
}

func (d *decoder) unsigned() uint64 { return d.expect(moduleUnsigned).integer() }

func (d *decoder) double() float64 {
	return floatOf(d.expect(moduleDouble).number(8, binary.LittleEndian), 8)
}

// bitmap reads past the string with the bitmap of a layer, and sets the layer's size. It neither copies nor
// decompresses the string, and leaves it in the file if that can be read again.
func (d *decoder) bitmap(l *Layer) Bitmap {
	stored, special := d.length()
	l.Bytes = stored
	switch special {
	case 0:
	case textLZF:
		stored, l.Bytes = d.integer(), d.integer()
	default: // the bytes happen to spell a number
		text := d.numberText(special)
		l.Bytes = uint64(len(text))
		return BitmapOf(text)
	}
	b := storedBitmap{stored: stored, size: l.Bytes, compressed: special == textLZF}
	if d.file == nil {
		b.in = bytes.NewReader(d.take(stored))
	} else {
		b.in, b.offset = d.file, d.position()
		d.skip(stored)
	}
	return b.each
}

// storedBitmap is a bitmap of size bytes, as the RDB string at an offset of a file or payload.
type storedBitmap struct {
	in           io.ReaderAt
	offset       int64
	stored, size uint64
	compressed   bool
}

// each is a [Bitmap].
func (b storedBitmap) each(visit func(block []byte) bool) error {
	in := io.NewSectionReader(b.in, b.offset, int64(b.stored))
	if b.compressed {
		return streamLZF(bufio.NewReaderSize(in, int(min(b.stored, blockBytes))), b.size, visit)
	}
	buffer := make([]byte, min(b.size, blockBytes))
	for left := b.size; left > 0; {
		block := buffer[:min(left, blockBytes)]
		if _, err := io.ReadFull(in, block); err != nil {
			return errors.Join(errBitmap, err)
		}
		if !visit(block) {
			return nil
		}
		left -= uint64(len(block))
	}
	return nil
}

// streamLZF is [decompressLZF] for a bitmap that need not fit into memory. It visits the result in blocks.
func streamLZF(in *bufio.Reader, size uint64, visit func(block []byte) bool) error {
	// window holds the bytes that a reference can reach, followed from start on by those that were not visited yet.
	window, start := make([]byte, 0, min(size, maxDistance+blockBytes)+maxMatch), 0
	for left := size; left > 0; {
		// An instruction is at most a control byte and its literals. The input may end earlier.
		data, err := in.Peek(min(1+maxLiterals, in.Size()))
		before := len(window)
		grown, rest, ok := appendLZF(window, data)
		if !ok || uint64(len(grown)-before) > left {
			return errors.Join(errBitmap, err)
		}
		_, _ = in.Discard(len(data) - len(rest))
		window, left = grown, left-uint64(len(grown)-before)
		if len(window)-start < blockBytes && left > 0 {
			continue
		}
		if !visit(window[start:]) {
			return nil
		}
		window = window[:copy(window, window[max(len(window)-maxDistance, 0):])]
		start = len(window)
	}
	if _, err := in.Peek(1); !errors.Is(err, io.EOF) {
		return errors.Join(errBitmap, err)
	}
	return nil
}
