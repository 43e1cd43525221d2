package vector

import (
	"math"
	"slices"
)

// base is the graph that a merge reuses. It may be empty.
type base struct {
	*graph
	moved []uint32 // by old row: its new row, or none
	heirs []uint32 // by old node: the new row of its first surviving member, or none
}

// chooseBase selects the HNSW graph that a merge reuses, so that only the other rows need inserting: that of the input
// column with the most surviving rows. It maps the old rows and nodes to the new rows. It returns an empty base if no
// input has a graph, or if that graph has lost half of its nodes and is not worth repairing.
func chooseBase(columns []*Column, rows []Origin) base {
	survivors := make([]int, len(columns))
	for _, origin := range rows {
		if columns[origin.Column].HasGraph() {
			survivors[origin.Column]++
		}
	}
	best := slices.Index(survivors, slices.Max(survivors))
	if survivors[best] == 0 {
		return base{}
	}
	old := base{graph: columns[best].graph, moved: slices.Repeat([]uint32{none}, columns[best].rows)}
	old.heirs = slices.Clone(old.moved)
	for row, origin := range rows {
		if int(origin.Column) == best {
			old.moved[origin.Row] = uint32(row)
		}
	}
	nodes, kept := 0, 0
	for node := range old.rows() {
		if old.links(node, 0).count() == 0 { // not a node, or one that is better inserted again
			continue
		}
		nodes++
		// Equal vectors share a node, which survives as long as any of their rows does.
		for row := range old.members(node) {
			if old.moved[row] != none {
				old.heirs[node] = old.moved[row]
				kept++
				break
			}
		}
	}
	if 2*kept <= nodes {
		return base{}
	}
	return old
}

// inherit copies the surviving nodes of the graph that a merge reuses into the new graph, with their duplicates and
// their links in all layers. A node's heir is the new row that represents it. It returns false if the build was
// canceled.
func (b *builder) inherit(old base) bool {
	for node, heir := range old.heirs {
		if node%pollRows == 0 && !b.goOn() {
			return false
		}
		if heir == none {
			continue
		}
		b.addNode(heir)
		for member := range old.members(uint32(node)) {
			if row := old.moved[member]; row != none && row != heir {
				b.addDuplicate(heir, row)
			}
		}
		for layer := range b.level(heir) + 1 {
			b.inheritLinks(old, uint32(node), layer)
		}
	}
	return true
}

// inheritLinks copies one node's links in a layer from the old graph of a merge to the new one. old.heirs maps old
// nodes to new rows, or to none if they are deleted. A link to a deleted node is redirected to the nearest of that
// node's surviving neighbors, which preserves paths through it. b.visited prevents repeated links and self-links.
func (b *builder) inheritLinks(old base, node uint32, layer int) {
	heir := old.heirs[node]
	list := b.links(heir, layer)
	b.visited.clear()
	b.visited.add(heir)
	add := func(row uint32) {
		if row != none && b.visited.add(row) {
			list.add(row)
		}
	}
	for neighbor := range old.links(node, layer).all() {
		add(old.heirs[neighbor])
	}
	for neighbor := range old.links(node, layer).all() {
		if old.heirs[neighbor] != none {
			continue
		}
		best := Neighbor{none, math.Inf(1)}
		for next := range old.links(neighbor, layer).all() {
			if row := old.heirs[next]; row != none && !b.visited.has(row) {
				if d := b.between(heir, row); d < best.Distance {
					best = Neighbor{row, d}
				}
			}
		}
		add(best.Row)
	}
}
