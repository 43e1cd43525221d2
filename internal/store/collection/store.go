package collection

// Store holds one collection: a head, which is in the record of its key, and subkeys, which are separate engine records
// sorted by name. Reads see earlier writes of the same command. Returned slices must not be changed, and heads and
// values that were passed in must not change until the Raft entry of the command is made. Names are copied.
//
// A command that exceeds a limit of its [Meter] is refused. The Store then reports everything as absent, and the
// command's result is ignored.
type Store interface {
	Meter

	// Size is the number of elements; 0 if the key does not exist, or holds an empty stream or Bloom filter.
	Size() int
	// Head returns the head; nil if the key does not exist.
	Head() []byte
	// Set writes the number of elements and the head. It must end each change, even one that only touches subkeys,
	// because it gives the key a new revision. The key's expiry time does not change. A size of 0 with a nil head
	// deletes the key and all its subkeys; a stream without elements keeps its head.
	Set(size int, head []byte)
	// Touch is Set with the present size and head, for an existing collection whose data has not changed. The key gets
	// a new revision, but no snapshot becomes due. Subkeys may have been written only with what a snapshot may lack,
	// such as a consumer's seen time.
	Touch()

	// Expired reports whether a time, in milliseconds since 1970, has passed by the clock that decides when keys
	// expire.
	Expired(at int64) bool

	// Subkey returns the value of a subkey, if it exists.
	Subkey(name []byte) (value []byte, found bool)
	// Subkeys is Subkey for many small subkeys, whose names lie in a row and have nameBytes each. Those that are on the
	// disk are read in parallel. It visits the ones that exist with their index, in any order. value is valid during
	// the call of visit, which must not write to the Store. The command may be refused after some visits.
	Subkeys(names []byte, nameBytes int, visit func(i int, value []byte))
	// Ascend visits the subkeys whose names lie in [from, to), in order, until visit returns false. Descend visits them
	// in reverse order. A nil to means no upper bound. name and value are valid during the call of visit, which must
	// not write to the Store.
	Ascend(from, to []byte, visit func(name, value []byte) bool)
	Descend(from, to []byte, visit func(name, value []byte) bool)
	// Last returns the first subkey that Descend would visit, usually without an allocation. name and value are valid
	// until the next call of the Store.
	Last(from, to []byte) (name, value []byte, found bool)
	// Names is Ascend without the values, which do not count as read: a command may pass over many large subkeys.
	Names(from, to []byte, visit func(name []byte) bool)
	// CachedGroup returns the group's subkeys as packed by its Pack, or nil if the Store does not cache them. The
	// result stays valid. MayRead charges the bytes of a subkey taken from it to the read limit, and reports whether
	// the command may continue.
	CachedGroup(g Group) []byte
	MayRead(bytes int) bool
	// SetSubkey writes a subkey. The name must not be empty: [command.Tx.Move] deletes the subkey with the empty name
	// to leave a mark in the change log.
	SetSubkey(name, value []byte)
	// DeleteSubkey deletes a subkey, if it exists.
	DeleteSubkey(name []byte)
	// DeleteSubkeys deletes the subkeys whose names lie in [from, to), however many there are. Unless the store has a
	// [Budget], no such name may be read or written again: older releases overlook the range until it is applied.
	DeleteSubkeys(from, to []byte)
	// ClearSubkeys deletes all subkeys, however many there are.
	ClearSubkeys()

	// Damaged reports corrupt stored data. The command is refused, as when it reads too much.
	Damaged(what string)
}

// LastByDescend implements [Store.Last] with [Store.Descend].
func LastByDescend(s Store, from, to []byte) (name, value []byte, found bool) {
	var last Batch
	s.Descend(from, to, func(name, value []byte) bool {
		last.Add(name, value)
		return false
	})
	if last.Len() == 0 {
		return nil, nil, false
	}
	name, value = last.At(0)
	return name, value, true
}

// SubkeysOneByOne implements [Store.Subkeys] with [Store.Subkey].
func SubkeysOneByOne(s Store, names []byte, nameBytes int, visit func(i int, value []byte)) {
	for i := range len(names) / nameBytes {
		if value, found := s.Subkey(names[i*nameBytes:][:nameBytes]); found {
			visit(i, value)
		}
	}
}

// HeadOf returns the head. Every collection that has elements has one.
func HeadOf(s Store) []byte {
	head := s.Head()
	if len(head) == 0 && s.Size() > 0 {
		s.Damaged("corrupt record: missing head")
	}
	return head
}

// MaxExpected limits the number of elements for which memory is allocated before they are read, because the stored
// count may be corrupt.
const MaxExpected = 1 << 16
