package liveness

// minOutagePartners is how many partners an outage must affect. The silence of one says nothing about this node.
const minOutagePartners = 2

// Outages describes the failures of this node's own network. An outage begins when the node suspects most of its
// partners at once. It counts once most of them answer again without having restarted, so stopped and crashed peers
// cause none.
type Outages struct {
	// Count is the number of outages that have ended since the watch began.
	Count int
	// Ongoing says that most partners are suspected now. They may still turn out to have stopped.
	Ongoing bool
}

// Outages returns the failures of this node's network.
func (w *Watch) Outages() Outages { return w.outages }

// trackOutage updates the outages after the suspicion of a peer has begun or ended.
func (w *Watch) trackOutage(changed *peer) {
	if !changed.partner {
		return
	}
	w.outages.Ongoing = w.mostPartners(func(p *peer) bool { return p.suspect })
	switch {
	case changed.suspect && w.outages.Ongoing:
		for _, p := range w.peers {
			p.missed = p.suspect && p.boot != 0 // a peer that was never heard may not have been running
		}
	case w.mostPartners(func(p *peer) bool { return p.missed && !p.suspect }):
		w.outages.Count++
		for _, p := range w.peers {
			p.missed = false
		}
	}
}

// mostPartners reports whether a condition holds for more than half of the partners, and for enough to tell an outage.
func (w *Watch) mostPartners(holds func(*peer) bool) bool {
	partners, matching := 0, 0
	for _, p := range w.peers {
		if !p.partner {
			continue
		}
		partners++
		if holds(p) {
			matching++
		}
	}
	return matching >= minOutagePartners && 2*matching > partners
}
