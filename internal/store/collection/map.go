package collection

// Map stores values by name for hashes, or only names for sets. Reads see earlier changes; [Map.Save] writes them to
// the store.
//
// A small map is packed into the head:
//
//	+-------+--------------------+  +--------------+-----------------------------+--------------------+
//	| flags | u64 when the first | +| uvarint name | uvarint value; not in a set | uvarint when it    | for each element
//	| 1 B   | element expires    |  |              |                             | expires, 0: never  |
//	+-------+--------------------+  +--------------+-----------------------------+--------------------+
//
// The times are there only if some element expires. A larger map has only flags and the first time in the head, and a
// subkey for each element (see map_subkeys.go).
//
// Expired elements are not returned, but stay stored until they are overwritten or [Map.Purge] deletes them.
type Map struct {
	store Store
	isSet bool // there are no values
	size  int  // with expired elements
	// head is the encoded head. Unless ownsHead is set it belongs to the store and must not be changed.
	head     []byte
	ownsHead bool
	changed  bool
	// knowsNextExpiry is set while the time in the head is known to be that of the first entry in the expiry index.
	knowsNextExpiry bool
	name            NameBuffer
}

// The flags in the first byte of a map's head.
const (
	// The last bits of the flags are the [Encoding].
	flagEncoding   = 1<<2 - 1
	flagSubkeys    = 1 << 2 // each element has a subkey
	flagTimes      = 1 << 3 // some element expires
	flagTimeOffset = 1 << 4 // see map_shift.go
)

// maxPacked bounds the elements of a packed map, since each read searches through them.
const maxPacked = 128

// OpenMap returns the map in a store.
func OpenMap(s Store) *Map { return openMap(s, false) }

// OpenSet returns the set in a store: a map without values.
func OpenSet(s Store) *Map { return openMap(s, true) }

// openMap opens the hash or set in a store. An absent key gives an empty map in Redis's initial encoding. So does a
// corrupt head, after it was reported: the command is then refused, and can run to its end without further checks.
func openMap(s Store, isSet bool) *Map {
	m := &Map{store: s, isSet: isSet, size: s.Size(), head: HeadOf(s)}
	if len(m.head) > 0 && !m.headValid() {
		s.Damaged("corrupt head: invalid flags, length or element count")
		m.head = nil
	}
	if len(m.head) == 0 {
		first := Listpack
		if isSet {
			first = Intset
		}
		m.size, m.head, m.ownsHead = 0, []byte{byte(first)}, true
	}
	m.knowsNextExpiry = m.head[0]&^flagEncoding == flagSubkeys|flagTimes && NextExpiry(m.head) > minShiftedTime
	return m
}

// headValid checks the flags and length of the head, and that the element count is plausible, without decoding
// elements. A time offset is valid only in a map with subkeys and expiry times, and a packed element takes at least one
// byte.
func (m *Map) headValid() bool {
	const withOffset = flagTimeOffset | flagTimes | flagSubkeys
	flags := m.head[0] &^ flagEncoding
	return (flags < flagTimeOffset || flags == withOffset && TimeOffset(m.head) != 0) &&
		m.Encoding() <= Hashtable && m.elementsStart() <= len(m.head) &&
		m.size > 0 && (m.hasSubkeys() || m.size <= len(m.head)-m.elementsStart())
}

func (m *Map) hasSubkeys() bool { return m.head[0]&flagSubkeys != 0 }

// Len returns the number of elements.
func (m *Map) Len() int { return max(m.size-m.countExpired(), 0) }

// Get returns the value of a name.
func (m *Map) Get(name []byte) (value []byte, found bool) {
	e, found := m.lookup(name)
	if !found || m.isExpired(e.expireAt) || !m.store.Hold(len(e.Value)) {
		return nil, false
	}
	return e.Value, true
}

// Has reports whether an element exists.
func (m *Map) Has(name []byte) bool {
	e, found := m.lookup(name)
	return found && !m.isExpired(e.expireAt)
}

// lookup returns an element, even if it has expired.
func (m *Map) lookup(name []byte) (e element, found bool) {
	if m.hasSubkeys() {
		return m.subkey(name)
	}
	_, _, e, found = m.find(name)
	return e, found
}

// Set sets the value of a name, removes its expiry time, and reports whether the name is new. In a set it changes
// nothing if the name exists.
func (m *Map) Set(name, value []byte) (added bool) { return m.set(element{Element{name, value}, 0}) }

// set adds or overwrites a hash field or set member, with its expiry time, and reports whether the name is new. An
// expired element that is still stored counts as new to the caller, but is already included in m.size. A packed map
// (all elements in the head) that would outgrow its limits is first converted to one subkey for each element.
func (m *Map) set(e element) (added bool) {
	if e.expireAt != 0 {
		m.setHasTimes(true)
	}
	if !m.hasSubkeys() {
		at, end, old, found := m.find(e.Name)
		if found && m.isSet {
			return false
		}
		bytes := len(m.head) - (end - at) + len(e.Name) + len(e.Value)
		fits := bytes <= MaxPackedBytes(m.store) && (found || m.size < maxPacked)
		if fits {
			m.splice(at, end, m.appendElement(nil, e))
			m.recordWrite(&e, !found)
			return !found || m.isExpired(old.expireAt)
		}
		m.unpack()
	}
	old, found := m.subkey(e.Name)
	if !found || !m.isSet {
		m.setSubkey(&e, old.expireAt)
		m.recordWrite(&e, !found)
	}
	return !found || m.isExpired(old.expireAt)
}

// Fill adds names, which must all differ, to an empty set. That is cheaper than adding them one by one: once the set
// has subkeys, it skips the lookup of each name.
func (m *Map) Fill(names [][]byte) {
	for _, name := range names {
		if !m.hasSubkeys() {
			m.Set(name, nil)
			continue
		}
		e := element{Element{Name: name}, 0}
		m.setSubkey(&e, 0)
		m.recordWrite(&e, true)
	}
}

// recordWrite does the bookkeeping after an element was written: it updates the size, and the Redis encoding that
// OBJECT ENCODING reports. added is false if a stored element was overwritten.
func (m *Map) recordWrite(e *element, added bool) {
	m.changed = true
	if added {
		m.size++
	}
	if then := m.encodingWith(e.Name, e.Value, added); then != m.Encoding() {
		m.makeHeadWritable()
		m.head[0] = m.head[0]&^flagEncoding | byte(then)
	}
}

// Delete deletes a hash field or set member, and reports whether it existed and had not expired. A map that has become
// small is packed into its head again.
func (m *Map) Delete(name []byte) bool {
	if !m.hasSubkeys() {
		at, end, old, found := m.find(name)
		if found {
			m.splice(at, end, nil)
			m.size--
			m.changed = true
		}
		return found && !m.isExpired(old.expireAt)
	}
	old, found := m.subkey(name)
	if !found {
		return false
	}
	m.deleteSubkey(m.name.Of(name), old.expireAt)
	// Packing reads the elements, and fails if they are too large. So it is tried only when the size is a power of two.
	if m.size <= maxPacked/4 && m.size&(m.size-1) == 0 {
		m.pack()
	}
	return !m.isExpired(old.expireAt)
}

// Clear deletes all elements and saves that. Its cost does not depend on their number.
func (m *Map) Clear() {
	m.changed = m.changed || m.size > 0
	m.size, m.head = 0, m.head[:m.elementsStart()]
	m.Save()
}

// All visits every element until visit returns false. Small collections are visited in Redis's order. name and value
// are valid during the call of visit, which must not write.
func (m *Map) All(visit func(name, value []byte) bool) {
	if !m.allCached(visit) {
		m.each(func(e element) bool { return m.isExpired(e.expireAt) || visit(e.Name, e.Value) })
	}
}

// each visits all stored elements, including expired ones, until visit returns false. They come in hash order if they
// are in subkeys, and otherwise in their order in the head.
func (m *Map) each(visit func(e element) bool) {
	if m.hasSubkeys() {
		m.ascend(0, func(_ uint32, e element) bool { return visit(e) })
		return
	}
	for at := m.elementsStart(); at < len(m.head); {
		e, end := m.element(at)
		if !visit(e) {
			return
		}
		at = end
	}
}

// Save ends a change of the hash or set: it writes the size and the head, with the next expiry time, to the store as
// one change of the key. A map without elements deletes its key. Save does nothing if nothing has changed.
func (m *Map) Save() {
	if !m.changed {
		return
	}
	switch {
	case m.size > 0:
		m.updateNextExpiry()
	case !m.hasSubkeys() && len(m.head) > m.elementsStart():
		m.store.Damaged("corrupt head: more packed elements than the stored count")
	}
	// The store keeps the head until the Raft entry is built, so a later change must work on a copy.
	m.changed, m.ownsHead = false, false
	if m.size == 0 {
		m.store.Set(0, nil)
		*m = *openMap(m.store, m.isSet)
		return
	}
	m.store.Set(m.size, m.head)
}

// makeHeadWritable copies the head if it belongs to the store.
func (m *Map) makeHeadWritable() {
	if !m.ownsHead {
		m.head, m.ownsHead = append(make([]byte, 0, len(m.head)+changedPackedBytes/16), m.head...), true
	}
}
