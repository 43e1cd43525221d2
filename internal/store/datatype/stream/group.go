package stream

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/katakv/katakv/internal/base/codec"
)

// Group is a consumer group. [Stream.Save] writes its changes.
//
// Each group has a subkey of its own:
//
//	name   +-----+----------------------------+
//	       | 'g' | the group's name; see      |
//	       |     | appendName                 |
//	       +-----+----------------------------+
//	value  +-------+--------------+---------------+--------------+-----------+---------+
//	       | flags | uvarint, its | last id:      | uvarint,     | consumers | pending |
//	       | 1 B   | name         | uvarint ms,   | entries read | see       | entries |
//	       |       | and number   | uvarint seq   | + 1; 0: not  | consumer  | see     |
//	       |       |              |               | known        | .go       | pending |
//	       +-------+--------------+---------------+--------------+-----------+---------+
//
// A few consumers and a few pending entries are packed into this subkey, so that delivering or acknowledging an entry
// writes only one subkey. More of them get subkeys of their own. Their names begin with the byte 'h' and the number of
// the group, so that one range deletion removes them all. Numbers are never reused: the subkey "m" counts the groups
// that were ever created.
type Group struct {
	Name []byte
	// LastID is the id of the last entry that was delivered.
	LastID ID
	// EntriesRead is how many entries were ever added to the stream up to LastID; -1 if that is not known.
	EntriesRead int64

	stream    *Stream
	number    uint64
	consumers consumers
	pending   pending
	claims    claims
	stored    []byte // the value of the group's subkey
	journaled groupPosition
}

const (
	groupPrefix   = 'g'
	membersPrefix = 'h' // of the subkeys of a group's consumers and pending entries
	// These bytes follow the number of the group.
	consumersPrefix      = 'c'
	consumerNamesPrefix  = 'n'
	pendingPrefix        = 'p'
	pendingByOwnerPrefix = 'q'
	claimIndexPrefix     = 't'

	flagConsumersInSubkeys = 1 << 0
	flagPendingInSubkeys   = 1 << 1
	flagClaims             = 1 << 2 // the value ends with two uvarints: released entries, and releases

	// maxShortName is the longest name that appears in full in a subkey's name: engines keep those names in their
	// indexes. A longer one is shortened to its first bytes and its SHA-256.
	maxShortName   = 64
	longNamePrefix = maxShortName + 1 - sha256.Size
)

// groupCounterSubkey holds how many groups the stream has ever had, and sourceSubkey what [Stream.SetSource] has set.
var groupCounterSubkey, sourceSubkey = []byte{'m'}, []byte{'s'}

// appendName appends a name of any length to the name of a subkey.
func appendName(dst, name []byte) []byte {
	if len(name) <= maxShortName {
		return append(dst, name...)
	}
	digest := sha256.Sum256(name)
	return append(append(dst, name[:longNamePrefix]...), digest[:]...)
}

// appendNumber appends a number to a subkey name. The encoding, a length and big-endian bytes, sorts like the numbers,
// and none is a prefix of another.
func appendNumber(dst []byte, n uint64) []byte {
	length := (bits.Len64(n) + 7) / 8
	dst = append(dst, byte(length))
	for i := length - 1; i >= 0; i-- {
		dst = append(dst, byte(n>>(8*i)))
	}
	return dst
}

func groupSubkey(name []byte) []byte {
	return appendName(append(make([]byte, 0, 1+maxShortName+1), groupPrefix), name)
}

// subkeyPrefix returns the common prefix of the group's subkeys of one kind, such as consumersPrefix.
func (g *Group) subkeyPrefix(prefix byte) []byte {
	return append(appendNumber(append(make([]byte, 0, 48), membersPrefix), g.number), prefix)
}

// findGroup returns where an opened group is, or would be.
func (s *Stream) findGroup(name []byte) (at int, found bool) {
	return slices.BinarySearchFunc(s.opened, name, func(g *Group, name []byte) int {
		return bytes.Compare(g.Name, name)
	})
}

// Group returns the consumer group with a name, or nil if there is none. It reads the group's subkey on first use and
// caches the group, so that all callers share one object and [Stream.Save] writes its changes.
func (s *Stream) Group(name []byte) *Group {
	at, found := s.findGroup(name)
	if found {
		return s.opened[at]
	}
	if s.groups == 0 {
		return nil
	}
	value, found := s.store.Subkey(groupSubkey(name))
	if !found {
		return nil
	}
	g := s.readGroup(value)
	if g != nil {
		s.opened = slices.Insert(s.opened, at, g)
	}
	return g
}

// Groups returns all consumer groups, ordered by name. It loads those that are not cached yet. A cached group is
// never replaced by its stored version, because it may have unsaved changes.
func (s *Stream) Groups() []*Group {
	if len(s.opened) < int(s.groups) {
		s.store.Ascend([]byte{groupPrefix}, []byte{groupPrefix + 1}, func(_, value []byte) bool {
			g := s.readGroup(bytes.Clone(value))
			if g == nil {
				return false
			}
			if at, found := s.findGroup(g.Name); !found {
				s.opened = slices.Insert(s.opened, at, g)
			}
			return true
		})
	}
	return s.opened
}

// CreateGroup creates a consumer group that receives the entries after the id last. It returns nil if a group with that
// name exists. The group's number, which prefixes its subkeys, comes from a stored counter and is never reused: the
// range deletion of a destroyed group must not cover a new one. The journal records the equivalent XGROUP command, for
// copies of the stream.
func (s *Stream) CreateGroup(name []byte, last ID, entriesRead int64) *Group {
	at, found := s.findGroup(name)
	if found || s.Group(name) != nil {
		return nil
	}
	number := uint64(1)
	if value, found := s.store.Subkey(groupCounterSubkey); found {
		r := &codec.Decoder{Data: value}
		number += r.Uint64()
	}
	s.store.SetSubkey(groupCounterSubkey, binary.AppendUvarint(nil, number))
	g := &Group{Name: bytes.Clone(name), LastID: last, EntriesRead: entriesRead, stream: s, number: number}
	s.opened = slices.Insert(s.opened, at, g)
	s.groups++
	s.journal.positioned("CREATE", g)
	return g
}

// DeleteGroup deletes a consumer group with its consumers and pending entries, and reports whether it existed. Their
// subkeys all begin with the group's number, so one range deletion removes them, however many there are. The journal
// records the equivalent XGROUP command, for copies of the stream.
func (s *Stream) DeleteGroup(name []byte) bool {
	g := s.Group(name)
	if g == nil {
		return false
	}
	s.store.DeleteSubkey(groupSubkey(name))
	if g.consumers.inSubkeys || g.pending.inSubkeys {
		prefix := []byte{membersPrefix}
		s.store.DeleteSubkeys(appendNumber(prefix, g.number), appendNumber(prefix, g.number+1))
	}
	at, _ := s.findGroup(name)
	s.opened = slices.Delete(s.opened, at, at+1)
	s.groups--
	s.journal.group("DESTROY", g)
	return true
}

// readGroup decodes the subkey of a consumer group. Its flags say whether consumers and pending entries are packed into
// it or have subkeys of their own. If it is corrupt, readGroup fails the command and returns nil. It remembers the
// stored bytes and the group's position (journaled), so that save writes and journals only changes.
func (s *Stream) readGroup(value []byte) *Group {
	r := &codec.Decoder{Data: value}
	flags := r.Byte()
	g := &Group{Name: r.Bytes(), stream: s, number: r.Uint64(), stored: value}
	g.LastID = ID{r.Uint64(), r.Uint64()}
	// The count is stored plus one, so that 0 stands for unknown (-1).
	g.EntriesRead = int64(r.Uint64()) - 1
	g.journaled = groupPosition{g.LastID, g.EntriesRead}
	g.consumers.read(r, flags&flagConsumersInSubkeys != 0)
	g.pending.read(r, flags&flagPendingInSubkeys != 0)
	if flags&flagClaims != 0 {
		g.claims = claims{enabled: true, released: readCount(r), releases: r.Uint64()}
	}
	if r.Failed || len(r.Data) > 0 {
		s.damaged("corrupt consumer group: malformed record")
		return nil
	}
	return g
}

// save writes the changes of a consumer group: its consumers, its pending entries, and its own subkey if the encoding
// differs from the stored one. Commands set LastID and EntriesRead directly, so a change of these is detected here
// and journaled as one XGROUP SETID, for copies of the stream.
func (g *Group) save() {
	if g.journaled != (groupPosition{g.LastID, g.EntriesRead}) {
		g.stream.journal.positioned("SETID", g)
	}
	g.saveConsumers()
	g.pending.saveLists()
	value := make([]byte, 1, len(g.stored)+64)
	if g.consumers.inSubkeys {
		value[0] |= flagConsumersInSubkeys
	}
	if g.pending.inSubkeys {
		value[0] |= flagPendingInSubkeys
	}
	value = appendTexts(value, [][]byte{g.Name}, 1)
	for _, n := range [...]uint64{g.number, g.LastID.Ms, g.LastID.Seq, uint64(g.EntriesRead + 1)} {
		value = binary.AppendUvarint(value, n)
	}
	value = g.pending.append(g.consumers.append(value))
	if g.claims.enabled {
		value[0] |= flagClaims
		value = binary.AppendUvarint(binary.AppendUvarint(value, uint64(g.claims.released)), g.claims.releases)
	}
	if !bytes.Equal(value, g.stored) {
		g.stored = value
		g.stream.store.SetSubkey(groupSubkey(g.Name), value)
	}
}

func (s *Stream) saveGroups() {
	for _, g := range s.opened {
		g.save()
	}
}
