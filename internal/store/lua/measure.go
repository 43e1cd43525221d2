package lua

import "strings"

// mark is the number of the last measurement that has counted an object.
type mark uint16

// visit reports whether the object is new to a measurement.
func (m *mark) visit(measurement mark) bool {
	first := *m != measurement
	*m = measurement
	return first
}

// census adds up reachable values, like the mark phase of a garbage collector. It never writes to constants, library
// tables and native functions, which other runs use at the same time.
type census struct {
	measurement mark
	bytes       int
	// unvisited are the tables and functions whose contents are not counted yet. Recursion would overflow the stack on
	// a long linked list.
	unvisited []Value
}

// measure returns the memory that the run holds.
func (s *sharedState) measure() int {
	s.measurement = max(s.measurement+1, 1) // new objects have zero
	c := census{measurement: s.measurement, bytes: s.retained}
	if s.globals != nil {
		c.add(TableValue(s.globals))
	}
	c.addArena(&s.arena)
	c.addStack(s.main)
	for _, co := range s.coroutines {
		c.bytes += coroutineBytes
		c.add(co.function)
		c.addAll(co.arguments)
		c.addStack(co.state)
	}
	for len(c.unvisited) > 0 {
		last := len(c.unvisited) - 1
		v := c.unvisited[last]
		c.unvisited = c.unvisited[:last]
		c.addContents(v)
	}
	return c.bytes
}

// addArena counts what the arena keeps alive, even if the script can no longer reach it.
func (c *census) addArena(a *arena) {
	for i := range a.tables {
		c.add(TableValue(&a.tables[i]))
	}
	for i := range a.cells {
		c.add(a.cells[i].value)
	}
}

// addStack counts the variables and temporaries of the running functions of one coroutine.
func (c *census) addStack(s *State) {
	c.bytes += s.temporary + len(s.frames)*frameBytes
	for _, segment := range s.segments[:s.top.segment] {
		c.addAll(segment)
	}
	c.addAll(s.segments[s.top.segment][:s.top.at])
	for _, f := range s.frames[:s.depth] {
		c.add(Value{ref: f.function})
		c.addAll(f.varargs)
	}
}

func (c *census) addAll(values []Value) {
	c.bytes += len(values) * valueBytes
	for _, v := range values {
		c.add(v)
	}
}

func (c *census) add(v Value) {
	switch x := v.ref.(type) {
	case *str:
		if x.origin == uncounted || !x.mark.visit(c.measurement) {
			return
		}
		if x.origin == sliced { // a few bytes of a large value would keep all of it alive
			x.text, x.origin = strings.Clone(x.text), allocated
		}
		c.bytes += stringBytes + len(x.text)
	case *cell:
		c.add(x.value)
	case *Table:
		if x.id != 0 && x.mark.visit(c.measurement) {
			c.unvisited = append(c.unvisited, v)
		}
	case *Function:
		if x.id != 0 && x.mark.visit(c.measurement) || x.native != nil && len(x.upvalues) > 0 {
			c.unvisited = append(c.unvisited, v)
		}
	}
}

func (c *census) addContents(v Value) {
	switch x := v.ref.(type) {
	case *Table:
		c.bytes += tableBytes + len(x.nodes)*nodeBytes
		c.addAll(x.array)
		for i := range x.nodes {
			c.add(x.nodes[i].key)
			c.add(x.nodes[i].value)
		}
		if x.meta != nil {
			c.add(TableValue(x.meta))
		}
	case *Function:
		c.bytes += functionBytes + len(x.upvalues)*valueBytes
		for _, captured := range x.upvalues {
			c.add(captured.value)
		}
	}
}
