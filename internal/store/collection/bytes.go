package collection

// maxSampledBytes and maxSamples bound what Bytes reads.
const (
	maxSampledBytes = 1 << 20
	maxSamples      = 10_000
)

// Bytes returns about how many bytes a collection takes. It reads up to samples parts and assumes that the others are
// as long. If samples is 0 it reads as many as maxSamples allows.
func Bytes(store Store, samples int) int {
	if samples <= 0 || samples > maxSamples {
		samples = maxSamples
	}
	// A sorted set has two parts for each element; the names of the second ones begin with OrderFirst. In a map, the
	// parts there are expiry times.
	middle := []byte{OrderFirst}
	bytes := len(store.Head()) + sampledBytes(store, nil, middle, samples)
	return bytes + sampledBytes(store, middle, nil, samples)
}

// sampledBytes estimates the bytes of the parts between two names from the first few.
func sampledBytes(store Store, from, to []byte, samples int) int {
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
