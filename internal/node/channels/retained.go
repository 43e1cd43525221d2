package channels

import (
	"encoding/binary"
	"iter"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// maxRetention covers a short partition and the reconnect after it. After a longer one, subscribers are better off
	// resynchronizing than getting old messages.
	maxRetention = 30 * time.Second
	// chunkBytes and chunkPeriod end a chunk. They are small compared with the limits of size and age.
	chunkBytes, chunkPeriod = 16 << 10, time.Second
	// recordHeaderBytes precede each publication in a chunk: kind(1 B), and the lengths of channel and data (4 B each).
	recordHeaderBytes = 9
	// maxEvictedChannelBytes bounds the names in retained.evicted.
	maxEvictedChannelBytes = 256 << 10
)

// retained has this node's latest publications, until all peers have acknowledged them.
type retained struct {
	maxBytes, bytes int
	// The chunks have the publications from the sequence number first up to next.
	first, next uint64
	chunks      []chunk

	// evicted has, for each channel, the sequence number of its last publication that was dropped unacknowledged. It
	// covers the publications from evictedFrom on.
	evicted      map[wire.ChannelName]*uint64
	evictedFrom  uint64
	evictedBytes int
}

// chunk has consecutive publications, which are dropped together. That spares each an allocation of its own.
type chunk struct {
	records []byte
	// end is the sequence number after the last publication.
	end   uint64
	begun time.Duration
}

// publications yields the publications of a chunk with their sequence numbers, which begin at first.
func (c *chunk) publications(first uint64) iter.Seq2[uint64, wire.Publication] {
	return func(yield func(uint64, wire.Publication) bool) {
		rest := c.records
		for sequence := first; sequence < c.end; sequence++ {
			channelEnd := recordHeaderBytes + binary.LittleEndian.Uint32(rest[1:])
			dataEnd := channelEnd + binary.LittleEndian.Uint32(rest[5:])
			channel, data := rest[recordHeaderBytes:channelEnd], rest[channelEnd:dataEnd]
			if !yield(sequence, wire.Publication{Kind: rest[0], Channel: channel, Data: data}) {
				return
			}
			rest = rest[dataEnd:]
		}
	}
}

// add retains a copy of a publication, and evicts the oldest ones beyond the limit.
func (r *retained) add(m *wire.Publication, now time.Duration) {
	size := recordHeaderBytes + len(m.Channel) + len(m.Data)
	if size > r.maxBytes { // what is retained must have no gap
		for len(r.chunks) > 0 {
			r.evictChunk()
		}
		r.recordEvicted(r.next, m)
		r.next++
		r.first = r.next
		return
	}
	c := r.chunkFor(size, now)
	c.records = binary.LittleEndian.AppendUint32(append(c.records, m.Kind), uint32(len(m.Channel)))
	c.records = binary.LittleEndian.AppendUint32(c.records, uint32(len(m.Data)))
	c.records = append(append(c.records, m.Channel...), m.Data...)
	r.next++
	c.end = r.next
	for r.bytes > r.maxBytes {
		r.evictChunk()
	}
}

// chunkFor returns the last chunk, or a new one if that is too full or too old for a record of this size.
func (r *retained) chunkFor(size int, now time.Duration) *chunk {
	if len(r.chunks) > 0 {
		last := &r.chunks[len(r.chunks)-1]
		if fits := len(last.records)+size <= cap(last.records); fits && now-last.begun < chunkPeriod {
			return last
		}
		r.shrink(last)
	}
	records := make([]byte, 0, max(size, chunkBytes))
	r.bytes += cap(records)
	r.chunks = append(r.chunks, chunk{records: records, begun: now})
	return &r.chunks[len(r.chunks)-1]
}

// shrink frees the unused part of a finished chunk, if that is most of it. Otherwise a few messages a second would
// reach maxBytes before maxRetention.
func (r *retained) shrink(c *chunk) {
	if len(c.records) >= cap(c.records)/2 {
		return
	}
	records := slices.Clone(c.records)
	r.bytes += cap(records) - cap(c.records)
	c.records = records
}

// since yields the retained publications from a sequence number on.
func (r *retained) since(from uint64) iter.Seq2[uint64, wire.Publication] {
	return func(yield func(uint64, wire.Publication) bool) {
		first := r.first
		for _, c := range r.chunks {
			for sequence, m := range c.publications(first) {
				if sequence >= from && !yield(sequence, m) {
					return
				}
			}
			first = c.end
		}
	}
}

// trim drops the chunks before acknowledged, and evicts those that are older than maxRetention.
func (r *retained) trim(acknowledged uint64, now time.Duration) {
	for len(r.chunks) > 0 && r.chunks[0].end <= acknowledged {
		r.dropChunk()
	}
	for len(r.chunks) > 0 && now-r.chunks[0].begun > maxRetention {
		r.evictChunk()
	}
	if acknowledged >= r.first {
		r.forgetEvicted(r.first)
	}
}

func (r *retained) dropChunk() {
	r.bytes -= cap(r.chunks[0].records)
	r.first = r.chunks[0].end
	r.chunks[0] = chunk{}
	r.chunks = r.chunks[1:]
}

// evictChunk drops the oldest publications, which a peer may lack.
func (r *retained) evictChunk() {
	for sequence, m := range r.chunks[0].publications(r.first) {
		r.recordEvicted(sequence, &m)
	}
	r.dropChunk()
}

// recordEvicted remembers the channel of an evicted publication. If there are too many, it forgets the earlier ones.
func (r *retained) recordEvicted(sequence uint64, m *wire.Publication) {
	if last := r.evicted[wire.ChannelName{Kind: m.Kind, Name: string(m.Channel)}]; last != nil {
		*last = sequence
		return
	}
	if len(r.evicted) == wire.MaxLostChannels || r.evictedBytes > maxEvictedChannelBytes {
		r.forgetEvicted(sequence)
	}
	r.evicted[wire.ChannelName{Kind: m.Kind, Name: string(m.Channel)}] = new(sequence)
	r.evictedBytes += len(m.Channel)
}

func (r *retained) forgetEvicted(before uint64) {
	clear(r.evicted)
	r.evictedFrom, r.evictedBytes = before, 0
}

// evictedSince returns the channels of the evicted publications from a sequence number on, or nil if they are unknown.
func (r *retained) evictedSince(sequence uint64) (names []wire.ChannelName) {
	if sequence < r.evictedFrom {
		return nil
	}
	for name, last := range r.evicted {
		if *last >= sequence {
			names = append(names, name)
		}
	}
	return names
}
