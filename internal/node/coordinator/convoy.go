package coordinator

// Pipelines are transactions on many keys. If several nodes have hundreds of them under way, most share some key with
// one of another node, although no key is hot. Each abort makes the others wait longer, and throughput collapses.
//
// So under such a load they form a convoy: they queue and merge as if all had a common key. Each node then has one
// large attempt at a time, and the nodes take turns.

const (
	// minConvoyKeys leaves out transactions that conflict only on hot keys, for which they are merged anyway. A shorter
	// pipeline is no transaction.
	minConvoyKeys = 4
	// crowdedKeys is how many keys a node's transactions use at most before the convoy forms even without conflicts. A
	// burst would otherwise have begun thousands of attempts by the time of the first.
	crowdedKeys = 2 * maxGroupKeys
)

// joinsConvoy reports whether a new transaction, whose bytes are set, belongs in the convoy. None does while a shard
// has no leader, because it could then wait for transactions that need that shard.
func (c *Coordinator) joinsConvoy(t *Transaction) bool {
	isNeeded := c.gathering.contended() || len(c.lastUsers) > crowdedKeys
	suits := isNeeded && t.mayMerge() && t.countKeys() >= minConvoyKeys
	return suits && c.Placement != nil && c.Placement.HasLeaders()
}

// extendConvoy queues a transaction at the end of the convoy.
func (c *Coordinator) extendConvoy(t *Transaction) {
	if c.convoy != nil {
		t.waitFor(c.convoy)
	}
	c.convoy = t
}
