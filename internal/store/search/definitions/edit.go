package definitions

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	// MaxBytes limits all definitions and aliases together, because every node keeps them in memory, and a backup in
	// its manifest. A typical definition takes 300 bytes.
	MaxBytes = 16 << 20
	// maxNameBytes limits the name of an index or alias, which is part of an engine key.
	maxNameBytes = 4 << 10
)

// The errors of edits. Clients match the texts of those that Redis has.
var (
	ErrExists      = syntax.Invalidf("Index already exists")
	ErrAliasExists = syntax.Invalidf("Alias already exists")
	ErrNoAlias     = syntax.Invalidf("Alias does not exist")
	// ErrChanged says that a definition is outdated. Look up the index again.
	ErrChanged = katakv.Errorf(katakv.CodeTryAgain, "the index was altered or dropped during the command: retry")

	errAliasIsIndex = syntax.Invalidf("Alias conflicts with an existing index name")
	errLongName     = katakv.Errorf(katakv.CodeTooLarge,
		"an index name or alias is limited to %d bytes: use a shorter one", maxNameBytes)
	errFull = katakv.Errorf(katakv.CodeTooLarge,
		"the definitions of all indexes would exceed %d MiB: drop unused indexes", MaxBytes>>20)
)

// Edit collects the changes of one atomic update. Its checks see the catalog from before the update.
type Edit struct {
	base   *Catalog
	random func() uint64
	values map[string]string // by field; an empty one is deleted
}

// Update changes the cluster's index definitions atomically, by compare-and-swap on the catalog's stamp (version). It
// refreshes c, which may be outdated, lets change record its edits, and writes them. If another update has come
// between, it starts over and calls change again. random makes IDs and stamps, which must not repeat in any cluster.
func (c *Catalog) Update(ask Ask, random func() uint64, change func(*Edit) *katakv.Error) (err *katakv.Error) {
	for {
		if c, err = c.Refresh(ask); err != nil {
			return err
		}
		// The lowest bit is set so that no ID or stamp is zero, which is the stamp of an empty catalog.
		e := &Edit{base: c, random: func() uint64 { return random() | 1 }, values: map[string]string{}}
		if err := change(e); err != nil || len(e.values) == 0 {
			return err
		}
		pairs, err := e.pairs()
		if err != nil {
			return err
		}
		reply := ask(internode.WriteDefinitions(c.stamp, binary.AppendUvarint(nil, e.random()), pairs))
		if reply.Err != nil || reply.Int == 1 {
			return reply.Err
		}
	}
}

// pairs returns the fields and values that the edit writes to the hash of index definitions, in turn and sorted by
// field. An empty value deletes its field. It fails if a name is too long, the catalog would exceed MaxBytes, or a
// definition cannot be decoded again.
func (e *Edit) pairs() (pairs [][]byte, err *katakv.Error) {
	total := e.base.bytes
	for _, name := range slices.Sorted(maps.Keys(e.values)) {
		value := []byte(e.values[name])
		if len(name) > fieldHeadBytes+maxNameBytes {
			return nil, errLongName
		}
		if total += size(name, e.values[name]) - size(name, e.base.entries[name].value); total > MaxBytes {
			return nil, errFull
		}
		if _, err := decode(name, value); err != nil { // it would make the whole catalog unreadable
			return nil, err
		}
		pairs = append(pairs, []byte(name), value)
	}
	return pairs, nil
}

// put stores a definition under a new ID.
func (e *Edit) put(ix *schema.Index) { e.values[fieldOf(ix)] = string(encode(e.random(), ix)) }

// Create adds an index to the database that it names.
func (e *Edit) Create(ix *schema.Index) *katakv.Error {
	if e.base.Lookup(uint8(ix.Database), ix.Name) != nil {
		return ErrExists
	}
	e.put(ix)
	return nil
}

// Replace gives a search index the definition next, with more fields, for FT.ALTER. The new ID makes all replicas
// rebuild the index. Until DropPrevious, old stays as the previous definition and answers queries. If there is a
// previous one already, that stays instead, since old may not be built yet. It returns ErrChanged if old is outdated.
func (e *Edit) Replace(old, next *schema.Index) *katakv.Error {
	if !e.base.has(old) {
		return ErrChanged
	}
	e.values[fieldOf(old)] = string(encode(e.random(), next))
	if e.base.Previous(old) == nil {
		e.values[previousOf(old)] = e.base.entries[fieldOf(old)].value
	}
	return nil
}

// DropPrevious removes the previous definition of an index.
func (e *Edit) DropPrevious(ix *schema.Index) *katakv.Error {
	if !e.base.has(ix) {
		return ErrChanged
	}
	e.values[previousOf(ix)] = ""
	return nil
}

// Drop removes a search index, with its aliases and any definition from before an FT.ALTER. It returns ErrChanged if
// the index was altered or dropped since the caller looked up ix.
func (e *Edit) Drop(ix *schema.Index) *katakv.Error {
	if !e.base.has(ix) {
		return ErrChanged
	}
	e.values[fieldOf(ix)], e.values[previousOf(ix)] = "", ""
	for _, alias := range e.base.Aliases(ix) {
		e.values[field(aliasField, uint8(ix.Database), alias)] = ""
	}
	return nil
}

// DropAll removes the indexes and aliases of one database, or of all.
func (e *Edit) DropAll(database uint8, all bool) {
	for name := range e.base.entries {
		if all || name[1] == database {
			e.values[name] = ""
		}
	}
}

// SetAlias adds an alias to a search index (FT.ALIASADD). With replace, it may take the alias from another index
// (FT.ALIASUPDATE). An alias may never be the name of an index. It returns ErrChanged if ix is outdated.
func (e *Edit) SetAlias(ix *schema.Index, alias string, replace bool) *katakv.Error {
	switch taken := e.base.Lookup(uint8(ix.Database), alias); {
	case !e.base.has(ix):
		return ErrChanged
	case taken != nil && taken.Name == alias:
		return errAliasIsIndex
	case taken != nil && !replace:
		return ErrAliasExists
	}
	e.values[field(aliasField, uint8(ix.Database), alias)] = fieldOf(ix)
	return nil
}

// DeleteAlias removes an alias.
func (e *Edit) DeleteAlias(database uint8, alias string) *katakv.Error {
	name := field(aliasField, database, alias)
	if _, found := e.base.entries[name]; !found {
		return ErrNoAlias
	}
	e.values[name] = ""
	return nil
}
