package collection

// SetMaxWeight bounds the weight of nodes.
func (c *Counted) SetMaxWeight(n int) { c.maxWeight = n }

// Insert adds an element before the one at an index, without a search.
func (l *List) Insert(index int, element []byte) { l.insert(index, element) }
