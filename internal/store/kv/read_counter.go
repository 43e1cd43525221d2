package kv

const (
	// maxOrdinarySubkeys is how many subkeys an operation may read before [CommandMemory.ShareBytes] applies.
	maxOrdinarySubkeys = 1 << 20
	// maxSkimmedSubkeys and maxSkimmedBytes replace it for what removals scan, such as the list of an LREM.
	maxSkimmedSubkeys, maxSkimmedBytes = 1 << 23, 1 << 30
)

// readCounter counts the reads of one operation, to recognize a very large one.
type readCounter struct {
	subkeys, bytes int
	// skimming is set during [elements.Skim]. Reads are then counted in skimmedSubkeys and skimmedBytes instead.
	skimming                     bool
	skimmedSubkeys, skimmedBytes int
}

// count counts a subkey of n bytes.
func (r *readCounter) count(n int) {
	if r.skimming {
		r.skimmedSubkeys, r.skimmedBytes = r.skimmedSubkeys+1, r.skimmedBytes+n
	} else {
		r.subkeys, r.bytes = r.subkeys+1, r.bytes+n
	}
}

// veryLarge reports whether the operation has read so much that [CommandMemory.ShareBytes] applies.
func (r *readCounter) veryLarge() bool {
	return r.bytes > maxOperationReplyBytes || r.subkeys > maxOrdinarySubkeys ||
		r.skimmedSubkeys > maxSkimmedSubkeys || r.skimmedBytes > maxSkimmedBytes
}

// Skim implements [collection.Meter].
func (c *elements) Skim(read func()) {
	m := c.read.meter
	passing, skimming := m.passing, m.reads.skimming
	m.passing, m.reads.skimming = true, true
	read()
	m.passing, m.reads.skimming = passing, skimming
}
