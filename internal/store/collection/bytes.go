package collection

// maxSampledBytes and maxSamples bound what Bytes reads.
const (
	maxSampledBytes = 1 << 20
	maxSamples      = 10_000
)

// Bytes estimates the stored size of a collection, for MEMORY USAGE. It reads up to samples subkeys and assumes that
// the others are as long. If samples is 0 it reads as many as maxSamples allows.
func Bytes(store Store, samples int) int {
	if samples <= 0 || samples > maxSamples {
		samples = maxSamples
	}
	// The subkeys from OrderFirst on are a secondary index: a sorted set's tree, or a hash's expiry times. Their sizes
	// differ from those of the elements, so the two ranges are sampled separately.
	middle := []byte{OrderFirst}
	bytes := len(store.Head()) + sampledBytes(store, nil, middle, samples)
	return bytes + sampledBytes(store, middle, nil, samples)
}

// sampledBytes returns the size of the subkeys in [from, to). If there are too many to read, it extrapolates from the
// first few, assuming one subkey for each element.
func sampledBytes(store Store, from, to []byte, samples int) int {
	defer store.Pass(store.Pass(true))
	seen, bytes, all := 0, 0, true
	store.Ascend(from, to, func(name, value []byte) bool {
		if all = seen < samples && bytes < maxSampledBytes; all {
			seen, bytes = seen+1, bytes+len(name)+len(value)
		}
		return all
	})
	if all {
		return bytes
	}
	return int(float64(bytes) / float64(seen) * float64(store.Size()))
}
