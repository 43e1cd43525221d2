package blocking

import "maps"

const (
	// refreshesPerSweep is the highest average rate at which idle consumers of a queue refresh their idle time. That
	// time lags by up to 20 ms per blocked consumer, so up to 50 consumers lose at most a second.
	refreshesPerSweep = 10
	// pruneSweeps is how often the names of consumers that have not returned are dropped.
	pruneSweeps = 100
)

// consumers records which consumers of a group may skip an attempt. An XREADGROUP that finds nothing still writes to
// each stream: it creates the consumer, or resets its idle time.
type consumers struct {
	refreshAt map[string]uint64 // a sweep, by name
	pruneAt   uint64
}

// fresh reports whether a consumer was written recently enough.
func (cs *consumers) fresh(name string, sweep uint64) bool { return sweep < cs.refreshAt[name] }

// written records that a consumer's XREADGROUP attempt has just reset its idle time in the stream, and computes until
// which sweep the consumer may skip further attempts. length is the number of clients in the queue. The interval grows
// with it, so that the queue causes about refreshesPerSweep writes in each sweep at most. Expired names are pruned now
// and then.
func (cs *consumers) written(c *client, length, sweep uint64) {
	if cs.refreshAt == nil {
		cs.refreshAt = make(map[string]uint64)
	}
	if sweep >= cs.pruneAt {
		maps.DeleteFunc(cs.refreshAt, func(_ string, at uint64) bool { return at <= sweep })
		cs.pruneAt = sweep + pruneSweeps
	}
	jitter := c.arrival % length // consumers that start together should not refresh together
	cs.refreshAt[c.consumer] = sweep + (length+jitter)/refreshesPerSweep
}
