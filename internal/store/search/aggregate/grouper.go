package aggregate

import (
	"iter"
	"maps"
	"slices"

	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/search/expression"
)

// grouper is the collector of GROUPBY.
type grouper struct {
	run        *run
	keys       []int
	reductions []reduction

	groups map[string][]reducer // by the encoded values of the keys
	id     []byte               // of the current group
}

func (g *grouper) collect() {
	g.id = g.id[:0]
	g.distribute(g.keys)
}

// distribute adds the current row to its groups of GROUPBY. keys are the columns that remain to be appended to the
// group's id, g.id. A list value puts the row into a group for each item, so the recursion visits every combination of
// items. A missing value or an empty list groups as null.
func (g *grouper) distribute(keys []int) {
	if len(keys) == 0 {
		g.update(func(state reducer, columns []int) { state.add(g.run, columns) })
		return
	}
	key, prefix := g.run.get(keys[0]), len(g.id)
	if !key.Exists() || key.Kind() == expression.KindList && !key.True() {
		key = expression.Null()
	}
	for item := range key.Items {
		if g.id = item.Append(g.id[:prefix]); !g.run.check(len(g.id)) {
			return
		}
		g.distribute(keys[1:])
	}
}

// update calls change for each reducer of the GROUPBY group g.id, which it creates if necessary. change adds a row or
// merges a shard's state. Any growth of the states is charged to the memory limit, and update stops once that is
// exceeded.
func (g *grouper) update(change func(state reducer, columns []int)) {
	states, exists := g.groups[string(g.id)]
	if !exists {
		states = make([]reducer, len(g.reductions))
		g.groups[string(g.id)] = states
		g.run.hold(3*entryBytes + len(g.id))
	}
	for i := range states {
		if states[i] == nil {
			states[i] = g.reductions[i].newReducer()
			g.run.hold(entryBytes + states[i].bytes())
		}
		before := states[i].bytes()
		if change(states[i], g.reductions[i].columns); !g.run.hold(states[i].bytes() - before) {
			return
		}
	}
}

// append encodes a shard's groups of GROUPBY as its partial result: their number, then each group's key values and
// reducer states. The groups are sorted, so that the bytes do not depend on the order of the map.
func (g *grouper) append(dst []byte) []byte {
	dst = appendCount(dst, len(g.groups))
	for _, id := range slices.Sorted(maps.Keys(g.groups)) {
		dst = append(dst, id...)
		for _, state := range g.groups[id] {
			dst = state.append(dst)
		}
	}
	return dst
}

// merge adds the groups of one shard's partial result to those of GROUPBY on the client's node. The reducer states of
// groups with equal key values are combined.
func (g *grouper) merge(d *codec.Decoder) {
	for range entries(d) {
		g.id = g.id[:0]
		// A group's id is its encoded key values. It has no length prefix, so the values are decoded to find its end.
		for range g.keys {
			g.id = expression.Decode(d).Append(g.id)
		}
		if g.update(func(state reducer, _ []int) { state.merge(d) }); g.run.err != nil {
			return
		}
	}
}

// drain yields one row for each group of GROUPBY, as input to the next stage: column 0 is left for the rank, then come
// the key values and the reducers' results. The order is deterministic. Each group is deleted as it is yielded, to free
// its memory, and the row is reused.
func (g *grouper) drain() iter.Seq[[]value] {
	return func(yield func([]value) bool) {
		row := make([]value, 1+len(g.keys)+len(g.reductions))
		keys, results := row[1:1+len(g.keys)], row[1+len(g.keys):]
		for _, id := range slices.Sorted(maps.Keys(g.groups)) {
			decodeRow(&codec.Decoder{Data: []byte(id)}, keys)
			for i, state := range g.groups[id] {
				results[i] = state.result()
				g.run.work(state.bytes())
			}
			if delete(g.groups, id); !yield(row) {
				return
			}
		}
	}
}
