package rdb

import (
	"encoding/binary"
	"math"
	"slices"
)

// FilterModule is the name under which RedisBloom saves a Bloom filter, and the one that TYPE returns.
const FilterModule = "MBbloom--"

// The limits of a Bloom filter.
const (
	// MaxFilterBytes bounds the bitmaps of all layers together. It holds 45 billion items at an error rate of 1 %.
	// RDB files contain the zeros too, so the limit also bounds the time that a snapshot spends on an empty filter.
	MaxFilterBytes = 64 << 30
	// maxLayers and maxProbes lie just above what a filter can reach: each layer halves the error rate and adds a
	// probe, and the smallest float64 is 2^-1074.
	maxLayers, maxProbes = 1100, 1100
	// maxCount bounds capacities and item counts, so that their sums fit into an integer reply.
	maxCount = 1 << 52
)

// The options of a filter. Those of old versions of RedisBloom have other sizes and hashes, and are not supported.
const (
	scalingOptions    = 5
	nonScalingOptions = 13
)

// Filter is a scalable Bloom filter, as RedisBloom saves it.
type Filter struct {
	// Items counts the items of all layers.
	Items uint64
	// Expansion is the capacity of a new layer, as a multiple of that of the last one.
	Expansion  uint32
	NonScaling bool
	Layers     []Layer
	// Bitmaps has one for each layer, or is nil if only the header is known.
	Bitmaps []Bitmap
}

// Layer is one Bloom filter of a [Filter]. Redis calls it a sub-filter.
type Layer struct {
	// Bytes is the length of the bitmap, of which the first Bits are used.
	Bytes, Bits            uint64
	Items, Capacity        uint64
	ErrorRate, BitsPerItem float64
	// Probes is the number of bits that an item sets.
	Probes uint32
}

// Bitmap calls visit with the bytes of a layer in order, until it returns false. A block is valid only during the call.
// A Bitmap may be called repeatedly, and fails only if it reads a file.
type Bitmap func(visit func(block []byte) bool) error

// BitmapOf returns the Bitmap of bytes in memory.
func BitmapOf(data []byte) Bitmap {
	return func(visit func(block []byte) bool) error {
		for block := range slices.Chunk(data, blockBytes) {
			if !visit(block) {
				break
			}
		}
		return nil
	}
}

// Bytes returns the size of all bitmaps.
func (f *Filter) Bytes() (bytes uint64) {
	for i := range f.Layers {
		bytes += f.Layers[i].Bytes
	}
	return bytes
}

// Valid reports whether the header is plausible and within the limits.
func (f *Filter) Valid() bool {
	hasLayers := len(f.Layers) > 0 && len(f.Layers) <= maxLayers
	canExpand := f.NonScaling || f.Expansion > 0
	items := uint64(0)
	for i := range f.Layers {
		if !f.Layers[i].valid() {
			return false
		}
		items += f.Layers[i].Items
	}
	return hasLayers && canExpand && f.Items <= items && f.Bytes() <= MaxFilterBytes
}

func (l *Layer) valid() bool {
	fillsBitmap := l.Bytes <= MaxFilterBytes && l.Bits > 0 && l.Bits <= 8*l.Bytes && 8*l.Bytes-l.Bits < 64
	counts := l.Capacity > 0 && l.Capacity <= maxCount && l.Items <= maxCount
	rates := l.ErrorRate > 0 && l.ErrorRate < 1 && l.BitsPerItem > 0 && !math.IsInf(l.BitsPerItem, 0)
	return fillsBitmap && counts && rates && l.Probes > 0 && l.Probes <= maxProbes
}

func (f *Filter) options() uint32 {
	if f.NonScaling {
		return nonScalingOptions
	}
	return scalingOptions
}

// setOptions reports whether the options are supported.
func (f *Filter) setOptions(options uint64) bool {
	f.NonScaling = options == nonScalingOptions
	return f.NonScaling || options == scalingOptions
}

// The header is the first chunk of BF.SCANDUMP. Numbers are little endian:
//
//	header:  items u64, layers u32, options u32, expansion u32, { layer }
//	layer:   bytes u64, bits u64, items u64, error rate f64, bits per item f64, probes u32, capacity u64, 0 u8
//
// The last byte of a layer is nonzero in old filters, whose sizes are powers of two.
const filterHeaderBytes, layerHeaderBytes = 20, 53

// HeaderCursor is the cursor of the header in BF.SCANDUMP and BF.LOADCHUNK. That of any other chunk is HeaderCursor
// plus the offset of the chunk's end, in the bitmaps of all layers in a row.
const HeaderCursor = 1

// Header encodes the filter without its bitmaps.
func (f *Filter) Header() []byte {
	order := binary.LittleEndian
	header := make([]byte, 0, filterHeaderBytes+len(f.Layers)*layerHeaderBytes)
	header = order.AppendUint64(header, f.Items)
	header = order.AppendUint32(header, uint32(len(f.Layers)))
	header = order.AppendUint32(header, f.options())
	header = order.AppendUint32(header, f.Expansion)
	for _, l := range f.Layers {
		header = order.AppendUint64(header, l.Bytes)
		header = order.AppendUint64(header, l.Bits)
		header = order.AppendUint64(header, l.Items)
		header = order.AppendUint64(header, math.Float64bits(l.ErrorRate))
		header = order.AppendUint64(header, math.Float64bits(l.BitsPerItem))
		header = order.AppendUint32(header, l.Probes)
		header = order.AppendUint64(header, l.Capacity)
		header = append(header, 0)
	}
	return header
}

// ParseFilterHeader decodes the result of [Filter.Header], and reports whether it is valid and supported.
func ParseFilterHeader(header []byte) (f Filter, ok bool) {
	if len(header) < filterHeaderBytes {
		return f, false
	}
	order := binary.LittleEndian
	f.Items, f.Expansion = order.Uint64(header), order.Uint32(header[16:])
	layers, rest := int(order.Uint32(header[8:])), header[filterHeaderBytes:]
	supported := f.setOptions(uint64(order.Uint32(header[12:])))
	if !supported || layers > maxLayers || len(rest) != layers*layerHeaderBytes {
		return f, false
	}
	f.Layers = make([]Layer, 0, layers)
	for l := range slices.Chunk(rest, layerHeaderBytes) {
		if l[layerHeaderBytes-1] != 0 {
			return f, false
		}
		f.Layers = append(f.Layers, Layer{
			Bytes: order.Uint64(l), Bits: order.Uint64(l[8:]), Items: order.Uint64(l[16:]),
			ErrorRate: floatOf(order.Uint64(l[24:]), 8), BitsPerItem: floatOf(order.Uint64(l[32:]), 8),
			Probes: order.Uint32(l[40:]), Capacity: order.Uint64(l[44:]),
		})
	}
	return f, f.Valid()
}

// EachBlock calls visit with the bitmaps of all layers in order, until it returns false. offset is where a block begins
// in the bitmaps of all layers in a row. No block spans two layers.
func (f *Filter) EachBlock(visit func(offset uint64, block []byte) bool) error {
	offset, more := uint64(0), true
	for _, bitmap := range f.Bitmaps {
		err := bitmap(func(block []byte) bool {
			more = visit(offset, block)
			offset += uint64(len(block))
			return more
		})
		if err != nil || !more {
			return err
		}
	}
	return nil
}
