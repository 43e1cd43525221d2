package lua

// arena holds the first values that a run allocates. A [State] that is reused allocates nothing for a typical script:
// with one allocation per string, table and closure, the allocator takes a third of the interpreter's time. The sizes
// cover BullMQ's largest script, which defines some fifty functions. A run that needs more uses the heap.
type arena struct {
	strings   slab[str]
	tables    slab[Table]
	values    slab[Value]
	nodes     slab[node]
	functions slab[Function]
	cells     slab[cell]
	upvalues  slab[*cell]
	frames    slab[frame]
}

func newArena() arena {
	return arena{
		strings: make(slab[str], 0, 256), tables: make(slab[Table], 0, 64), values: make(slab[Value], 0, 512),
		nodes: make(slab[node], 0, 256), functions: make(slab[Function], 0, 96), cells: make(slab[cell], 0, 96),
		upvalues: make(slab[*cell], 0, 256), frames: make(slab[frame], 0, 16),
	}
}

// reset zeroes and frees everything that a script has allocated in the arena, so that the next script reuses the
// memory.
func (a *arena) reset() {
	a.strings.reset()
	a.tables.reset()
	a.values.reset()
	a.nodes.reset()
	a.functions.reset()
	a.cells.reset()
	a.upvalues.reset()
	a.frames.reset()
}

// close sends the run's further values to the heap. The arena keeps garbage alive, which is only harmless while the run
// has allocated little.
func (a *arena) close() {
	a.strings.close()
	a.tables.close()
	a.values.close()
	a.nodes.close()
	a.functions.close()
	a.cells.close()
	a.upvalues.close()
}

// slab hands out zero values from its capacity, and from the heap when that is used up.
type slab[T any] []T

// take allocates n zero values for a running script, from the slab if they fit and otherwise from the heap. The
// result's capacity is n, so an append cannot overwrite the next allocation.
func (s *slab[T]) take(n int) []T {
	used := len(*s)
	if used+n > cap(*s) {
		return make([]T, n)
	}
	*s = (*s)[:used+n]
	return (*s)[used : used+n : used+n]
}

// add returns a pointer to a copy of v.
func (s *slab[T]) add(v T) *T {
	p := &s.take(1)[0]
	*p = v
	return p
}

func (s *slab[T]) close() { *s = (*s)[:cap(*s)] }

func (s *slab[T]) reset() {
	clear(*s)
	*s = (*s)[:0]
}

// Reset prepares the interpreter state for another script, as if [New] had returned it with these arguments. It keeps
// the arena and the first stack segment, so that a typical script allocates nothing. It invalidates all values of
// earlier runs; the Go strings that were taken from them stay valid.
func (s *State) Reset(limits Limits, globals, stringMethods *Table) {
	shared, a := s.sharedState, s.arena
	if cap(a.strings) == 0 {
		a = newArena()
	}
	a.reset()
	// Stale references in the reused slices would keep the previous script's memory alive.
	clear(s.frames)
	clear(s.segments[0][:min(s.used, len(s.segments[0]))])
	clear(s.segments[1:])
	*shared = sharedState{
		account: account{stepsLeft: limits.Steps, stepsGranted: limits.Steps, bytesLeft: limits.Bytes},
		main:    s, globals: globals, stringMeta: stringMethods, arena: a,
	}
	*s = State{sharedState: shared, frames: s.frames[:0], segments: s.segments[:1]}
}

// newString returns a string without counting its memory.
func (s *State) newString(text string, origin stringOrigin) Value {
	if s == nil {
		return String(text)
	}
	return Value{ref: s.arena.strings.add(str{text: text, origin: origin})}
}

// newTable returns an empty table without counting its memory.
func (s *State) newTable() *Table {
	if s == nil {
		return &Table{}
	}
	return s.arena.tables.add(Table{id: s.newID()})
}

// newValues returns n nil values without counting their memory.
func (s *State) newValues(n int) []Value {
	if s == nil {
		return make([]Value, n)
	}
	return s.arena.values.take(n)
}

// newNodes returns n free nodes without counting their memory.
func (s *State) newNodes(n int) []node {
	if s == nil {
		return make([]node, n)
	}
	return s.arena.nodes.take(n)
}
