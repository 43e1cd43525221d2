package stream

const (
	// maxSamples and maxSampledBytes bound what Bytes reads, and maxCountedSubkeys the subkeys of groups that it
	// counts.
	maxSamples        = 10_000
	maxSampledBytes   = 1 << 20
	maxCountedSubkeys = 10_000
)

// Bytes estimates the size of the stream, for MEMORY USAGE. It reads up to samples blocks of entries, and if there
// are more, extrapolates from their bytes per entry. It samples as many subkeys of groups. If samples is 0, it reads
// as many as maxSamples allows.
func (s *Stream) Bytes(samples int) int {
	if samples <= 0 || samples > maxSamples {
		samples = maxSamples
	}
	entries, sampled, blocks, all := 0, 0, 0, true
	s.store.Ascend(blockLowerBound(s.first), []byte(entriesEnd), func(name, block []byte) bool {
		if all = sampled < samples && blocks < maxSampledBytes; all {
			n, _ := readBlockName(name)
			blocks, entries, sampled = blocks+len(name)+len(block), entries+n, sampled+1
		}
		return all
	})
	if !all {
		blocks = int(float64(blocks) / float64(max(entries, 1)) * float64(s.size))
	}
	return len(s.store.Head()) + blocks + s.groupBytes(samples)
}

// groupBytes estimates the size of the subkeys of consumer groups and idempotency ids, which all sort after the
// blocks of entries. It counts their names, which is cheap, and multiplies by the average size of up to samples of
// them.
func (s *Stream) groupBytes(samples int) int {
	if s.groups == 0 && !s.extended {
		return 0
	}
	subkeys, bytes, read := 0, 0, 0
	from := []byte(entriesEnd)
	s.store.Names(from, nil, func([]byte) bool {
		subkeys++
		return subkeys < maxCountedSubkeys
	})
	s.store.Ascend(from, nil, func(name, value []byte) bool {
		bytes, read = bytes+len(name)+len(value), read+1
		return read < samples && bytes < maxSampledBytes
	})
	return int(float64(bytes) / float64(max(read, 1)) * float64(subkeys))
}
