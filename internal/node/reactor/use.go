package reactor

import "time"

// idleAfter is how long a node must get no requests before it counts as idle (resting). It then probes its peers and
// checks its deadlines less often. A client that reads now and then still finds valid leases.
const idleAfter = 10 * time.Second

// use records whether clients use the node.
type use struct {
	asked   uint64        // the last count of requests
	since   time.Duration // when the count last changed
	resting bool          // it has not changed for idleAfter
}

// record takes the number of requests that have arrived so far, and updates resting.
func (u *use) record(asked uint64, now time.Duration) {
	if asked != u.asked || u.since == 0 {
		u.asked, u.since = asked, now
	}
	u.resting = now-u.since > idleAfter
}
