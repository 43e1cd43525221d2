package vector

import (
	"math"
	"math/rand/v2"
	"slices"
)

// BuildBytes returns the memory that Merge needs for a graph of so many rows.
func (s Spec) BuildBytes(rows int) int {
	if s.Algorithm != HNSW {
		return 0
	}
	const tables = 80 // upper layers, the graph's tables and the builder's, with their growth
	return rows*(s.codeBytes()+8*s.M+tables) + 4*s.Bytes() + 128<<10
}

// builder builds an HNSW graph. Its methods that return a bool return false if goOn has canceled the build.
type builder struct {
	spec   Spec
	vector func(row uint32) []byte
	goOn   func() bool

	walker
	roles      []role // by row
	target     uint32 // the row that the walker searches for
	candidates []Neighbor
}

// role is what a row is in the graph.
type role uint8

const (
	roleAbsent role = iota // not inserted yet, or not quantizable
	roleNode
	roleDuplicate
)

// build constructs the HNSW graph over rows vectors during a segment merge. It quantizes each vector to an 8-bit code,
// copies the surviving nodes of the old graph, inserts the other rows, and makes all rows reachable. It returns false
// if it was canceled. The random seed depends only on the input, so that the same input gives the same graph.
func (b *builder) build(rows int, old base) bool {
	random := rand.New(rand.NewPCG(uint64(rows), uint64(len(old.moved))))
	b.allocate(rows, old, random)
	b.center = b.spec.center(rows, b.vector)
	for row := range b.rows() {
		if row%pollRows == 0 && !b.goOn() {
			return false
		}
		b.spec.quantize(b.code(row), b.vector(row), b.center)
		b.duplicates.set(row, none)
	}
	if !b.inherit(old) {
		return false
	}
	for _, row := range random.Perm(rows) { // sorted input would give few links between clusters
		if b.roles[row] == roleAbsent && b.code(uint32(row)).valid() {
			if !b.goOn() {
				return false
			}
			b.insert(uint32(row))
		}
	}
	if b.spec.Metric == IP && b.entry != none {
		b.chooseSeeds()
	}
	return b.connect()
}

// chooseSeeds selects extra start nodes for searches of an inner-product graph: the longest vectors, unless all are
// about as long. They can have the largest inner products with a query without being near it, or near each other, so a
// graph walk could miss them.
func (b *builder) chooseSeeds() {
	var longest nearestRows
	shortest, count := math.Inf(1), min(2*int(math.Sqrt(float64(b.rows()))), 512)
	for row := range b.rows() {
		if length := b.code(row).length(); b.roles[row] == roleNode {
			// keep retains the smallest distances, so the lengths are negated.
			longest.keep(Neighbor{row, -length}, count)
			shortest = min(shortest, length)
		}
	}
	for _, n := range longest.sorted(nil) {
		if -n.Distance > 1.05*shortest {
			b.seeds = le.AppendUint32(b.seeds, n.Row)
		}
	}
}

// allocate draws the HNSW level of each row, and allocates the graph, whose size follows from the levels. Each further
// level has probability 1/M. Nodes inherited from the old graph keep their levels, so that their links can be copied.
func (b *builder) allocate(rows int, old base, random *rand.Rand) {
	levels, upperLists := make([]uint8, rows), 0
	for row := range levels {
		for random.IntN(max(b.spec.M, 2)) == 0 {
			levels[row]++
		}
	}
	for node, heir := range old.heirs {
		if heir != none {
			levels[heir] = uint8(old.level(uint32(node)))
		}
	}
	for _, level := range levels {
		upperLists += int(level)
	}
	b.graph = newGraph(&b.spec, rows, upperLists, func(n int) []byte { return make([]byte, n) })
	// firstUpper is the prefix sum of the levels: it locates each row's link lists for the layers above 0.
	for row := range b.rows() {
		b.firstUpper.set(row+1, b.firstUpper.at(row)+uint32(levels[row]))
	}
	b.roles, b.visited = make([]role, rows), newRowSet(rows)
	b.distance = func(node uint32) float64 { return b.between(b.target, node) }
}

// between returns the distance between two rows by which the graph chooses links. It is the squared Euclidean distance
// of their 8-bit codes, or of the full vectors if the rows are so close that quantization errors would dominate.
func (b *builder) between(x, y uint32) float64 {
	cx, cy := b.code(x), b.code(y)
	d := cx.squaredL2(cy)
	if !cx.resolves(cy, d) {
		d = b.spec.Type.squaredL2(b.vector(x), b.vector(y))
	}
	if b.spec.Metric == IP {
		// The inner product is not a metric. This is the distance after the inversion v/|v|², which brings long
		// vectors, the likely results, close together. It changes nothing for unit vectors.
		lengths := cx.length() * cy.length()
		d /= lengths * lengths
	}
	return d
}

// insert adds a row to the HNSW graph. In each layer from the row's level down, it searches for the nearest nodes and
// links the row to a selection of them. If it finds an equal vector, the row joins that node as a duplicate instead.
func (b *builder) insert(row uint32) {
	if b.entry == none {
		b.addNode(row)
		return
	}
	b.target = row
	top := min(b.level(row), b.level(b.entry))
	nearest := b.descend(top)
	for layer := top; layer >= 0; layer-- {
		nearest = b.walk(nearest, layer, max(b.spec.EFConstruction, b.m))
		// The tolerance is for multiples of one vector, which differ by rounding after they are normalized for Cosine.
		if d := nearest[0].Distance; d == 0 || b.spec.Metric == Cosine && d < 1e-13 {
			b.addDuplicate(nearest[0].Row, row)
			return
		}
		b.choose(b.links(row, layer), nearest, b.m)
	}
	// The reverse links are added last, when the row is known not to be a duplicate.
	for layer := range top + 1 {
		for neighbor := range b.links(row, layer).all() {
			b.link(neighbor, row, layer)
		}
	}
	b.addNode(row)
}

func (b *builder) addNode(row uint32) {
	b.roles[row] = roleNode
	if b.entry == none || b.level(row) > b.level(b.entry) {
		b.entry = row
	}
}

func (b *builder) addDuplicate(node, row uint32) {
	b.roles[row] = roleDuplicate
	b.duplicates.set(row, b.duplicates.at(node))
	b.duplicates.set(node, row)
}

// choose is HNSW's neighbor selection heuristic: it replaces a node's links by up to most of the candidates, which are
// sorted by distance. It skips a candidate that is closer to an already chosen one than to the node, so that the links
// point in different directions.
func (b *builder) choose(list links, candidates []Neighbor, most int) {
	clear(list)
	for _, c := range candidates {
		if int(list.count()) < most && !b.hasCloserLink(list, c) {
			list.add(c.Row)
		}
	}
	// In sparse regions, one central neighbor covers all others. A minimum of links keeps such regions connected.
	for _, c := range candidates {
		if int(list.count()) < b.m && !list.has(c.Row) {
			list.add(c.Row)
		}
	}
}

// hasCloserLink reports whether a node in list is closer to candidate c than the list's owner is. A direct link to c
// would then be redundant, because searches can reach c through that node.
func (b *builder) hasCloserLink(list links, c Neighbor) bool {
	for chosen := range list.all() {
		if b.between(c.Row, chosen) < c.Distance {
			return true
		}
	}
	return false
}

// link adds a directed link between two nodes in a layer of the HNSW graph. If the list of from is full, its links are
// selected again from the old ones and the new one, so any of them may be dropped.
func (b *builder) link(from, to uint32, layer int) {
	list := b.links(from, layer)
	if !list.full() {
		list.add(to)
		return
	}
	b.candidates = append(b.candidates[:0], Neighbor{to, b.between(from, to)})
	for neighbor := range list.all() {
		b.candidates = append(b.candidates, Neighbor{neighbor, b.between(from, neighbor)})
	}
	sortNeighbors(b.candidates)
	b.choose(list, b.candidates, list.slots())
}

// connect ensures that searches can find every row of a finished HNSW graph. Pruning can remove all links to a node,
// typically an outlier. Each node that the entry point does not reach in layer 0 gets a link from a nearby reachable
// node with a free slot. Failing that, or if the row could not be quantized, it is listed in b.loose, which every
// search examines. connect returns false if it was canceled.
func (b *builder) connect() bool {
	reached := newRowSet(len(b.roles))
	reach := func(start uint32) {
		next := len(reached.rows)
		for reached.add(start); next < len(reached.rows); next++ {
			for node := range b.links(reached.rows[next], 0).all() {
				reached.add(node)
			}
		}
	}
	if b.entry != none {
		reach(b.entry)
	}
	hasCapacity := func(n Neighbor) bool { return reached.has(n.Row) && !b.links(n.Row, 0).full() }
	for row := range b.rows() {
		if reached.has(row) || b.roles[row] == roleDuplicate {
			continue
		}
		if !b.goOn() {
			return false
		}
		var nearest []Neighbor
		if b.roles[row] == roleNode {
			b.target = row
			nearest = b.walk(b.descend(0), 0, 4*b.m)
		}
		if i := slices.IndexFunc(nearest, hasCapacity); i >= 0 {
			b.links(nearest[i].Row, 0).add(row)
			reach(row)
		} else {
			b.loose = le.AppendUint32(b.loose, row)
		}
	}
	return true
}
