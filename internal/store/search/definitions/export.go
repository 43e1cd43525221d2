package definitions

import (
	"bytes"
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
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

// FeatureLevel returns the lowest feature level at which a cluster understands all these search indexes of a backup.
func FeatureLevel(all []Exported) katakv.FeatureLevel {
	level := feature.Search
	for _, x := range all {
		if ix, err := schema.Parse(x.Args); err == nil { // Import reports the others
			needed, _ := ix.FeatureLevel()
			level = max(level, needed)
		}
	}
	return level
}

// laterOptions are the options for which [schema.Index.FeatureLevel] is above that of the first search release.
var laterOptions = []struct {
	name, value string
	level       katakv.FeatureLevel
}{
	{"TEXT_RULES", "2", feature.TextRules},
	{"TYPE", "FLOAT16", feature.NarrowVectors},
	{"TYPE", "BFLOAT16", feature.NarrowVectors},
	{"TYPE", "INT8", feature.NarrowVectors},
	{"TYPE", "UINT8", feature.NarrowVectors},
}

// PatchLevel returns the feature level that a standby cluster needs to understand an encoded key patch of the index
// definitions. They may be in the hash's head or in its subkeys, so instead of decoding the patch it searches the bytes
// for options that later releases added. A false match, as in a list of stop words, can only make the result too high.
func PatchLevel(patch []byte) katakv.FeatureLevel {
	level := feature.Search
	for _, o := range laterOptions {
		if bytes.Contains(patch, command.AppendBytes(command.AppendBytes(nil, []byte(o.name)), []byte(o.value))) {
			level = max(level, o.level)
		}
	}
	return level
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
