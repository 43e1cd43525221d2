package command

import (
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Type is the type of the value that a key holds.
type Type uint8

// Redis's core types, some of whose commands also read the others. A further type declares its number in its own
// package. Records and backups contain these numbers, so they must not change.
const (
	TypeNone Type = iota // the key does not exist
	TypeString
	TypeHash
	TypeList
	TypeSet
	TypeSortedSet
	TypeStream
)

// maxType is the highest number that fits into the header of a record.
const maxType = 15

// DataType is the interface between a data type and the rest of the store. Every type but the string is a collection:
// a head and subkeys in a [collection.Store], which the store copies, replicates and backs up without interpreting
// them. The string only has the first group of fields.
type DataType struct {
	ID Type
	// Name is what TYPE returns.
	Name string
	// Noun, such as "a hash", and ReadCommand, which returns a whole value, are for error messages.
	Noun, ReadCommand string
	// Commands must not be empty.
	Commands []*Family
	// RDB is the type of its DUMP payloads. With [rdb.ModuleType], Module is the name of the module's type.
	RDB    rdb.Type
	Module string

	// Encoding returns what OBJECT ENCODING would in Redis, with its default limits.
	Encoding func(s collection.Store) string
	// Bytes estimates the size for MEMORY USAGE from a number of samples; zero asks for as many as is cheap.
	Bytes func(s collection.Store, samples int) int
	// Dump encodes a whole value, without holding its elements in memory. Restore fills an empty store with one.
	Dump    func(s collection.Store, e *rdb.Encoder)
	Restore func(s collection.Store, v *rdb.Value)

	// The other fields are optional.

	// Valid reports whether Restore can store a value that a client has sent. It may normalize the value.
	Valid func(v *rdb.Value) bool
	// FormatLevel is the feature level that log entries with a value of the type record; zero for the first
	// collections. HeadLevel returns a higher one if the head of a value has a newer format.
	FormatLevel katakv.FeatureLevel
	HeadLevel   func(head []byte) katakv.FeatureLevel
	// Items lets the HTTP API and the CLI page through the elements.
	Items *Items
	// Elements lets CDC report the changed elements of a large value, and needs Items. Alternatively, Journaled says
	// that commands record their changes in a [collection.Journal]. With neither, consumers read the whole value.
	Elements  collection.ElementSubkeys
	Journaled bool
	// Text lets CDC report a value that its head holds completely. It returns false for any other.
	Text func(head []byte) ([]byte, bool)
	// WholeText lets listings show a value as a text, whose length is its size. It needs Text.
	WholeText func(s collection.Store) []byte
	// MayBeEmpty is set if a key can exist without elements.
	MayBeEmpty bool
	// PacksElements is set if a subkey holds many elements. CDC includes the dump of such a value only if it has a
	// Text.
	PacksElements bool
	// Grew reports, from two heads of a value, whether blocked readers may find something new; nil means always.
	Grew func(before, after []byte) bool
}

var dataTypes [maxType + 1]*DataType

// install registers the data type under its stored number, at startup. It panics if a required field is missing, or if
// another type has the same number, name or RDB type: records, filters and RESTORE identify a type by those.
func (d *DataType) install() {
	invariant.Check(d.ID != TypeNone && d.ID <= maxType && dataTypes[d.ID] == nil,
		"data type %s needs an unused number from 1 to %d", d.Name, maxType)
	stored := d.ID == TypeString || d.Encoding != nil && d.Bytes != nil && d.Dump != nil && d.Restore != nil
	invariant.Check(stored && d.Name != "" && len(d.Commands) > 0 && (d.Elements == nil || d.Items != nil),
		"data type %d lacks a required field", d.ID)
	for _, other := range dataTypes {
		invariant.Check(other == nil || other.Name != d.Name && (other.RDB != d.RDB || other.Module != d.Module),
			"data type %s has the name or the RDB type of another", d.Name)
	}
	dataTypes[d.ID] = d
}

// DataTypes yields all data types, ordered by number.
func DataTypes(yield func(*DataType) bool) {
	checkInstalled()
	for _, d := range dataTypes {
		if d != nil && !yield(d) {
			return
		}
	}
}

// DataType returns the definition of the type; nil for TypeNone and for a number that this program does not know.
func (t Type) DataType() *DataType {
	if t <= maxType && dataTypes[t] != nil {
		return dataTypes[t]
	}
	checkInstalled()
	return nil
}

// String returns the name that Redis's TYPE command uses.
func (t Type) String() string {
	if d := t.DataType(); d != nil {
		return d.Name
	}
	return "none"
}

// HasName reports whether name is that of the type, in any case. The types of modules have capital letters.
func (t Type) HasName(name []byte) bool {
	return len(name) == len(t.String()) && strings.EqualFold(string(name), t.String())
}

// TypeNamed is the inverse of [Type.String]. It returns TypeNone for an unknown name.
func TypeNamed(name string) Type {
	for d := range DataTypes {
		if d.Name == name {
			return d.ID
		}
	}
	return TypeNone
}

// IsCollection reports whether a number from disk or from another node is that of a known type other than the string.
func IsCollection(number int64) bool {
	return number > int64(TypeString) && number <= maxType && Type(number).DataType() != nil
}

// HeadLevel returns the feature level that a cluster needs to store a value of a type with this head: that of the type,
// or a higher one if the head uses newer features. It returns zero if every level with collections will do.
func HeadLevel(of Type, head []byte) katakv.FeatureLevel {
	d := of.DataType()
	if d == nil {
		return 0
	}
	if d.HeadLevel == nil {
		return d.FormatLevel
	}
	return max(d.FormatLevel, d.HeadLevel(head))
}
