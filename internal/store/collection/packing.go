package collection

const (
	// changedPackedBytes bounds a packed collection to which elements are written, since each such write logs all of
	// it. To change a field of 30 bytes logs 110 bytes in a hash with subkeys, however many fields there are.
	changedPackedBytes = 1 << 10

	// newPackedBytes bounds a collection that one command writes whole, such as a session or a cached result. Many are
	// never changed, and as one record they are several times cheaper to write, compact and delete. The limit is one
	// block of the disk.
	newPackedBytes = 4 << 10

	// packedChanges is after how many changes such a collection moves to subkeys, on average. Moving costs about as
	// much as logging it so often. So one that seldom changes never pays for that, and a busy one at most twice.
	packedChanges = 16
)

// MaxPackedBytes returns up to which size a command may leave a collection packed in its head. The result holds until
// the command saves the collection.
func MaxPackedBytes(s Store) int {
	if s.Size() == 0 {
		return newPackedBytes
	}
	// The head has no room for a count of changes, so its hash decides.
	head := s.Head()
	staysPacked := len(head) > changedPackedBytes && s.UnpacksLate() && hashOf(head)%packedChanges != 0
	if staysPacked {
		return newPackedBytes
	}
	return changedPackedBytes
}
