package definitions

import (
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Exported is an index in a backup.
type Exported struct {
	Database uint8 `json:"database"`
	// Args are the arguments of FT.CREATE, from the name on.
	Args    [][]byte `json:"args"`
	Aliases [][]byte `json:"aliases,omitempty"`
}

// Export returns the search indexes with their aliases, for the manifest of a backup. It reads them from a shard's
// state in an engine snapshot. Only one shard stores the definitions, and for any other it returns none.
func Export(view engine.Reader, shard katakv.ShardID) (all []Exported, err error) {
	state, err := kv.Open(view, shard)
	if err != nil || !state.Meta().Slots.Contains(slot.In(slot.Indexes, nil)) {
		return nil, err
	}
	c, failure := new(Catalog).Refresh(func(op command.Operation) command.Reply { return state.Read(view, &op) })
	if failure != nil {
		return nil, failure
	}
	aliases := map[string][][]byte{}
	for _, name := range slices.Sorted(maps.Keys(c.entries)) {
		if e := c.entries[name]; e.index == nil {
			aliases[e.value] = append(aliases[e.value], []byte(name[fieldHeadBytes:]))
		}
	}
	for _, ix := range c.Indexes() {
		all = append(all, Exported{uint8(ix.Database), ix.Args(), aliases[fieldOf(ix)]})
	}
	return all, nil
}

// Import adds the search indexes of a backup with their aliases, and replaces those of the same names. Each gets a new
// ID, so it is built anew, and a definition that an unfinished FT.ALTER had kept is dropped.
func (e *Edit) Import(all []Exported) *katakv.Error {
	for _, x := range all {
		ix, err := schema.Parse(x.Args)
		switch {
		case err != nil:
			return syntax.Invalidf("invalid index definition: %v", err)
		case slot.Internal(x.Database):
			return command.ErrNoDatabase
		}
		ix.Database = int(x.Database)
		e.put(ix)
		e.values[previousOf(ix)] = ""
		for _, alias := range x.Aliases {
			e.values[field(aliasField, x.Database, string(alias))] = fieldOf(ix)
		}
	}
	return nil
}
