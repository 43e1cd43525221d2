package keytable

import "bytes"

// Positions maps keys to positions in a list of the caller, which holds the keys. So it needs a third of the memory of
// a [Table]. The zero value is empty.
type Positions struct {
	// slots is a hash table with linear probing, of which a quarter or more is free. A number is a position plus one.
	slots []slot
	used  int
}

// Get returns the position that was added last for a key. keyAt returns the key at a position.
func (p *Positions) Get(key []byte, keyAt func(int) []byte) (at int, found bool) {
	if p.used == 0 {
		return 0, false
	}
	number := p.probe(key, hashOf(key), keyAt).number
	return max(int(number)-1, 0), number != 0
}

// Add adds a position, whose key must not change while it is in the table.
func (p *Positions) Add(at int, keyAt func(int) []byte) {
	if p.used >= len(p.slots)/4*3 {
		p.double()
	}
	key := keyAt(at)
	hash := hashOf(key)
	s := p.probe(key, hash, keyAt)
	if s.number == 0 {
		p.used++
	}
	*s = slot{hash, uint32(at + 1)}
}

// Clear is like [Table.Clear].
func (p *Positions) Clear() {
	switch {
	case p.used == 0:
	case len(p.slots) > max(maxSlotsPerEntry*p.used, minSlots), p.used > maxKeptEntries:
		*p = Positions{}
	default:
		clear(p.slots)
		p.used = 0
	}
}

// probe returns the slot of a key, or else the free slot where it belongs.
func (p *Positions) probe(key []byte, hash uint32, keyAt func(int) []byte) *slot {
	mask := uint32(len(p.slots) - 1)
	for i := hash & mask; ; i = (i + 1) & mask {
		s := &p.slots[i]
		if s.number == 0 || s.hash == hash && bytes.Equal(keyAt(int(s.number-1)), key) {
			return s
		}
	}
}

// double doubles the hash table. It compares no keys, because they are all distinct.
func (p *Positions) double() {
	old := p.slots
	p.slots = make([]slot, max(2*len(old), minSlots))
	mask := uint32(len(p.slots) - 1)
	for _, s := range old {
		if s.number == 0 {
			continue
		}
		i := s.hash & mask
		for p.slots[i].number != 0 {
			i = (i + 1) & mask
		}
		p.slots[i] = s
	}
}
