package collection

import "encoding/binary"

const (
	timeBytes = 8
	// expiryPrefix is the first byte of the subkey names in the expiry index.
	expiryPrefix = 0x80
)

// expirySubkey returns the name of the entry in the expiry index for an element, given the name of the element's
// subkey.
func expirySubkey(at int64, subkey []byte) []byte { return append(timeBound(at), subkey...) }

// IsExpirySubkey reports whether the name of a hash's subkey is that of an entry in its expiry index.
func IsExpirySubkey(name []byte) bool { return len(name) >= 1+timeBytes && name[0] == expiryPrefix }

func timeBound(at int64) []byte {
	return binary.BigEndian.AppendUint64(
		append(make([]byte, 0, 1+timeBytes+4+MaxShortName+1), expiryPrefix), uint64(at))
}

func (m *Map) isExpired(at int64) bool { return at != 0 && m.store.Expired(at) }

// NextExpiry returns from the head of a map when the next element expires or did expire; 0 if none does.
func NextExpiry(head []byte) int64 {
	if len(head) <= timeBytes || head[0]&flagTimes == 0 {
		return 0
	}
	return int64(binary.BigEndian.Uint64(head[1:]))
}

// setHasTimes converts the head of a hash to the format with or without expiry times, when the first field gets a TTL
// or the last TTL is gone. Packed fields are encoded again, because only one format has a time in each. With times, the
// new head says that no field expires, until Save calls updateNextExpiry.
func (m *Map) setHasTimes(hasTimes bool) {
	if hasTimes == (m.head[0]&flagTimes != 0) {
		return
	}
	old := *m
	m.head, m.ownsHead = []byte{old.head[0]&^flagTimeOffset ^ flagTimes}, true
	if hasTimes {
		m.head = append(m.head, make([]byte, timeBytes)...)
	}
	if !old.hasSubkeys() {
		old.each(func(e element) bool {
			m.head = m.appendElement(m.head, e)
			return true
		})
	}
}

// updateNextExpiry writes the earliest expiry time of the hash's fields to the head, so that [NextExpiry] needs no
// scan. If no field has a TTL any more, it removes the times from the head.
func (m *Map) updateNextExpiry() {
	if m.head[0]&flagTimes == 0 || m.knowsNextExpiry {
		return
	}
	next := int64(0)
	m.visitExpiring(func(at int64, _ []byte) bool {
		if next == 0 || at < next {
			next = at
		}
		return !m.hasSubkeys()
	})
	if next == 0 {
		m.setHasTimes(false)
		return
	}
	m.putNextExpiry(next)
}

// visitExpiring visits the elements that have an expiry time until visit returns false. In a map with subkeys they come
// in order of time, and name is that of the element's subkey.
func (m *Map) visitExpiring(visit func(at int64, name []byte) bool) {
	if m.hasSubkeys() {
		defer m.store.Pass(m.store.Pass(true))
		m.store.Ascend(m.expiryIndexStart(), nil, func(subkey, _ []byte) bool {
			if len(subkey) < 1+timeBytes {
				m.store.Damaged("corrupt expiry index: truncated time")
				return false
			}
			return visit(m.actualTime(int64(binary.BigEndian.Uint64(subkey[1:]))), subkey[1+timeBytes:])
		})
		return
	}
	m.each(func(e element) bool { return e.expireAt == 0 || visit(e.expireAt, e.Name) })
}

// expiryIndexStart returns a lower bound for the names in the expiry index. A scan from the index's prefix would pass
// the tombstones of all fields that have expired lately.
func (m *Map) expiryIndexStart() []byte {
	next := NextExpiry(m.head)
	if next <= minShiftedTime { // the head has no time yet, or a step of the clock has clamped it
		return []byte{expiryPrefix}
	}
	return timeBound(m.storedTime(next))
}

// deleteExpiry deletes the entry of an element's subkey from the expiry index, unless its time is zero.
func (m *Map) deleteExpiry(subkey []byte, at int64) {
	if at != 0 {
		m.store.DeleteSubkey(expirySubkey(m.storedTime(at), subkey))
		m.knowsNextExpiry = m.knowsNextExpiry && at > NextExpiry(m.head)
	}
}

// lowerNextExpiry keeps the head's time a lower bound until Save, when an entry is added to the expiry index.
func (m *Map) lowerNextExpiry(at int64) {
	if at < NextExpiry(m.head) {
		m.putNextExpiry(at)
	}
}

func (m *Map) putNextExpiry(at int64) {
	m.makeHeadWritable()
	binary.BigEndian.PutUint64(m.head[1:], uint64(at))
}

// countExpired returns how many expired elements are still stored, so that Len can leave them out. The expiry index of
// a map with subkeys is ordered by time, so its scan ends at the first live element. Packed elements must all be
// checked.
func (m *Map) countExpired() (n int) {
	if !m.isExpired(NextExpiry(m.head)) {
		return 0
	}
	m.visitExpiring(func(at int64, _ []byte) bool {
		if m.isExpired(at) {
			n++
			return true
		}
		return !m.hasSubkeys()
	})
	return n
}

// NextLiveExpiry returns when the next element expires that has not expired yet; 0 if none does.
func (m *Map) NextLiveExpiry() (next int64) {
	first := NextExpiry(m.head)
	if !m.isExpired(first) {
		return first
	}
	m.visitExpiring(func(at int64, _ []byte) bool {
		if m.isExpired(at) {
			return true
		}
		if next == 0 || at < next {
			next = at
		}
		return !m.hasSubkeys()
	})
	return next
}

// AllWithExpiry is [Map.All] with the expiry time of each element, in milliseconds since 1970; 0 means never.
func (m *Map) AllWithExpiry(visit func(name, value []byte, expireAt int64) bool) {
	m.each(func(e element) bool { return m.isExpired(e.expireAt) || visit(e.Name, e.Value, e.expireAt) })
}

// Purge deletes expired fields that are still stored, for the shard's background expiry, and returns how many it
// deleted. It stops after limit fields, or once their names add up to the given number of bytes.
func (m *Map) Purge(limit, bytes int) int {
	type due struct {
		at   int64
		name []byte
	}
	// Collect first and delete afterwards: a scan of the store must not write. The expiry index of a map with subkeys
	// is ordered by time, so its scan ends at the first live field.
	var all []due
	m.visitExpiring(func(at int64, name []byte) bool {
		if m.isExpired(at) {
			all = append(all, due{at, append([]byte{}, name...)})
			bytes -= len(name)
		}
		return len(all) < limit && bytes > 0 && (!m.hasSubkeys() || m.isExpired(at))
	})
	for _, d := range all {
		if m.hasSubkeys() {
			m.deleteSubkey(d.name, d.at)
		} else {
			m.Delete(d.name)
		}
	}
	return len(all)
}

// Replace changes the value of a name and keeps its expiry time.
func (m *Map) Replace(name, value []byte) {
	at, _ := m.ExpireAt(name)
	m.SetWithExpiry(name, value, at)
}

// SetWithExpiry sets the value of a name and its expiry time, in milliseconds since 1970, which must be in the future;
// 0 means never.
func (m *Map) SetWithExpiry(name, value []byte, at int64) { m.set(element{Element{name, value}, at}) }

// ExpireAt returns when an element expires, in milliseconds since 1970; 0 means never.
func (m *Map) ExpireAt(name []byte) (at int64, found bool) {
	e, found := m.lookup(name)
	if !found || m.isExpired(e.expireAt) {
		return 0, false
	}
	return e.expireAt, true
}

// Expire sets the expiry time of an existing element; 0 means never. If the time has passed, it deletes the element.
func (m *Map) Expire(name []byte, at int64) {
	if m.isExpired(at) {
		m.Delete(name)
		return
	}
	e, _ := m.lookup(name)
	e.expireAt = at
	m.set(element{Element{name, e.Value}, at})
}
