package collection

// SetMaxWeight bounds the weight of nodes.
func (c *Counted) SetMaxWeight(n int) { c.maxWeight = n }
