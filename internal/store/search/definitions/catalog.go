package definitions

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// Ask executes an operation on the shard that stores the index definitions, and returns its reply. Reads are strong.
type Ask func(command.Operation) command.Reply

// Catalog has all definitions as of one change. The zero value is empty.
type Catalog struct {
	stamp   []byte
	entries map[string]entry // by field
	byID    map[uint64]*schema.Index
	bytes   int
}

type entry struct {
	value string
	index *schema.Index // nil for an alias
}

// The kinds of fields, and the length of what precedes their names.
const indexField, previousField, aliasField, fieldHeadBytes = 'i', 'p', 'a', 2

func field(kind, database uint8, name string) string { return string([]byte{kind, database}) + name }

func fieldOf(ix *schema.Index) string { return field(indexField, uint8(ix.Database), ix.Name) }

func previousOf(ix *schema.Index) string { return field(previousField, uint8(ix.Database), ix.Name) }

// Stamp returns the catalog's version, a random number that each update replaces. It is zero for an empty catalog.
func (c *Catalog) Stamp() uint64 {
	n, _ := binary.Uvarint(c.stamp)
	return n
}

// Lookup returns the index with a name or alias, or nil.
func (c *Catalog) Lookup(database uint8, name string) *schema.Index {
	if e, found := c.entries[field(indexField, database, name)]; found {
		return e.index
	}
	return c.entries[c.entries[field(aliasField, database, name)].value].index
}

// Aliases returns the aliases of a search index, sorted. An alias is an entry whose value is the index's field in the
// hash of definitions, so all entries are searched.
func (c *Catalog) Aliases(ix *schema.Index) (aliases []string) {
	target := fieldOf(ix)
	for name, e := range c.entries {
		if e.value == target {
			aliases = append(aliases, name[fieldHeadBytes:])
		}
	}
	slices.Sort(aliases)
	return aliases
}

// AliasesIn returns the aliases of all search indexes in a database, sorted.
func (c *Catalog) AliasesIn(database uint8) (aliases []string) {
	for name := range c.entries {
		if alias, found := strings.CutPrefix(name, field(aliasField, database, "")); found {
			aliases = append(aliases, alias)
		}
	}
	slices.Sort(aliases)
	return aliases
}

// Bytes returns the size of all definitions and aliases.
func (c *Catalog) Bytes() int { return c.bytes }

// Excerpt encodes the search indexes, of all databases, that have a wanted name or alias, each with those names. A node
// attaches the result to a script that calls FT.INFO, because a script cannot wait for a read of the catalog. The order
// is deterministic.
func (c *Catalog) Excerpt(wanted func(name string) bool) (excerpt schema.Excerpt) {
	names := map[*schema.Index][]string{}
	for field := range c.entries {
		if len(field) < fieldHeadBytes || field[0] == previousField || !wanted(field[fieldHeadBytes:]) {
			continue
		}
		if ix := c.Lookup(field[1], field[fieldHeadBytes:]); ix != nil {
			names[ix] = append(names[ix], field[fieldHeadBytes:])
		}
	}
	for _, ix := range slices.SortedFunc(maps.Keys(names), compare) {
		slices.Sort(names[ix])
		excerpt = excerpt.Append(ix, names[ix])
	}
	return excerpt
}

// has reports whether a definition is the latest of its index.
func (c *Catalog) has(ix *schema.Index) bool {
	latest := c.entries[fieldOf(ix)].index
	return latest != nil && latest.ID == ix.ID
}

// Previous returns the definition that an altered index keeps until it is rebuilt, or nil. It lacks the last fields.
func (c *Catalog) Previous(ix *schema.Index) *schema.Index {
	if previous := c.entries[previousOf(ix)].index; previous != nil && c.has(ix) {
		return previous
	}
	return nil
}

// Altered returns the latest definitions of the search indexes that FT.ALTER has changed and that still have their
// previous definition, sorted. The previous one answers queries until all shards have rebuilt the index.
func (c *Catalog) Altered() []*schema.Index {
	var altered []*schema.Index
	for name, e := range c.entries {
		if name[0] == previousField {
			altered = append(altered, c.entries[fieldOf(e.index)].index)
		}
	}
	slices.SortFunc(altered, compare)
	return altered
}

// ByID returns the latest or previous definition with an ID, or nil.
func (c *Catalog) ByID(id uint64) *schema.Index { return c.byID[id] }

// Len returns the length of All.
func (c *Catalog) Len() int { return len(c.byID) }

// All returns the definitions that nodes must maintain, including previous ones.
func (c *Catalog) All() []*schema.Index { return slices.SortedFunc(maps.Values(c.byID), compare) }

// Indexes returns the latest definitions, sorted by database and name.
func (c *Catalog) Indexes() []*schema.Index {
	return slices.DeleteFunc(c.All(), func(ix *schema.Index) bool { return !c.has(ix) })
}

func compare(a, b *schema.Index) int {
	return cmp.Or(a.Database-b.Database, cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
}

// IsCurrent reports whether the cluster has the same definitions. It costs one HGET.
func (c *Catalog) IsCurrent(ask Ask) (bool, *katakv.Error) {
	reply := ask(internode.DefinitionsStamp())
	return reply.Err == nil && bytes.Equal(reply.Bulk, c.stamp), reply.Err
}

// Refresh reads the index definitions that have changed since c, and returns the cluster's current catalog. That is c
// itself if its stamp (version) is current, and otherwise a new one, since catalogs are immutable. An unchanged index
// is not parsed again and keeps its pointer, by which caches identify it.
func (c *Catalog) Refresh(ask Ask) (*Catalog, *katakv.Error) {
	reply := ask(internode.ReadDefinitions(c.stamp))
	switch {
	case reply.Err != nil:
		return nil, reply.Err
	case len(reply.Array) < 2:
		return nil, katakv.Errorf(katakv.CodeInternal, "malformed reply with index definitions")
	case bytes.Equal(reply.Array[0].Bulk, c.stamp):
		return c, nil
	}
	// The reply has the stamp, a flag, and then fields and values. The flag says whether those are all fields, or only
	// the changes to apply to a copy of c.
	next := &Catalog{entries: map[string]entry{}, byID: map[uint64]*schema.Index{}}
	if complete := reply.Array[1].Int == 1; !complete && c.entries != nil {
		next = &Catalog{entries: maps.Clone(c.entries), byID: maps.Clone(c.byID), bytes: c.bytes}
	}
	next.stamp = bytes.Clone(reply.Array[0].Bulk)
	for pairs := reply.Array[2:]; len(pairs) >= 2; pairs = pairs[2:] {
		name, e := string(pairs[0].Bulk), c.entries[string(pairs[0].Bulk)]
		if e.value != string(pairs[1].Bulk) {
			var err *katakv.Error
			if e, err = decode(name, pairs[1].Bulk); err != nil {
				return nil, err
			}
		}
		next.put(name, e)
	}
	return next, nil
}

// put sets one field of a catalog that Refresh is building, and keeps the total size and the map by ID in step. An
// entry with an empty value deletes the field.
func (c *Catalog) put(name string, e entry) {
	old := c.entries[name]
	c.bytes += size(name, e.value) - size(name, old.value)
	if old.index != nil && c.byID[old.index.ID] == old.index { // else FT.ALTER has moved the ID to another field
		delete(c.byID, old.index.ID)
	}
	if e.index != nil {
		c.byID[e.index.ID] = e.index
	}
	if c.entries[name] = e; e.value == "" {
		delete(c.entries, name)
	}
}

// size returns what a field counts toward MaxBytes.
func size(name, value string) int {
	if value == "" {
		return 0
	}
	return len(name) + len(value)
}

func encode(id uint64, ix *schema.Index) []byte {
	value := binary.AppendUvarint(nil, id)
	for _, arg := range ix.Args() {
		value = command.AppendBytes(value, arg)
	}
	return value
}

// decode parses one field of the replicated hash of index definitions. The value of an index is its ID and the
// arguments of FT.CREATE, and the second byte of name is its database. An alias, and the empty value of a deleted
// field, give an entry without an index.
func decode(name string, value []byte) (entry, *katakv.Error) {
	if len(value) == 0 || len(name) < fieldHeadBytes || name[0] == aliasField {
		return entry{value: string(value)}, nil
	}
	d := codec.Decoder{Data: value}
	id := d.Uint64()
	var args [][]byte
	for len(d.Data) > 0 {
		args = append(args, d.BytesUpTo(MaxBytes))
	}
	ix, err := schema.Parse(args)
	if err != nil || d.Failed {
		return entry{}, katakv.Errorf(katakv.CodeInternal, "cannot decode the definition of index %q: %v",
			name[fieldHeadBytes:], cmp.Or(err, command.ErrMalformed))
	}
	ix.ID, ix.Database = id, int(name[1])
	return entry{string(value), ix}, nil
}
