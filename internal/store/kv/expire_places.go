package kv

import "iter"

// These functions choose the places that a batch of the expiry sweep, or its warm-up, visits.

// duePlaces returns the first markers of the next places that are due by a time, at most count of them. someRest is set
// if it has passed a place that has expired records, but is not due.
func (x *expiries) duePlaces(by int64, count int) (firsts []expiring, someRest bool) {
	firsts = x.nextPlaces(x.nextPlace, count, func(p *place) bool {
		isDue := p.due() <= by
		someRest = someRest || !isDue && p.first <= by
		return isDue
	})
	return firsts, someRest
}

// promptPlaces returns the first markers of the next places in which fields of large hashes are due by a time.
func (x *expiries) promptPlaces(by int64) []expiring {
	if x.prompt == 0 || x.prompt > by {
		return nil
	}
	isDue := func(p *place) bool { return p.prompt != 0 && p.prompt <= by }
	return x.nextPlaces(x.nextPrompt, 1+expireSteps/placeSteps, isDue)
}

// nextPlaces goes round the places with markers from a cursor on, and returns the first markers of at most count
// chosen ones.
func (x *expiries) nextPlaces(cursor, count int, chooses func(*place) bool) (firsts []expiring) {
	for i := 0; i < len(x.places) && len(firsts) < count; i++ {
		at := cursor + i
		if at >= len(x.places) {
			at -= len(x.places)
		}
		p := &x.places[at]
		if p.first != 0 && chooses(p) {
			firsts = append(firsts, expiring{place: at, at: p.first})
		}
	}
	return firsts
}

// expiryGroups divides places into groups of ascending slots that span at most width slots. Each other database is a
// group by itself.
func (m *ShardState) expiryGroups(firsts []expiring, width int) iter.Seq[[]expiring] {
	return func(yield func([]expiring) bool) {
		for rest := firsts; len(rest) > 0; {
			start := rest[0].place
			end := min(start+width, m.meta.Slots.Len())
			size := 1
			for size < len(rest) && start < rest[size].place && rest[size].place < end {
				size++
			}
			if !yield(rest[:size]) {
				return
			}
			rest = rest[size:]
		}
	}
}

// afterVisited returns the place after the last one of the batch, or cursor if that has visited none.
func (x *expiries) afterVisited(cursor int) int {
	if len(x.visited) == 0 {
		return cursor
	}
	return (x.visited[len(x.visited)-1].at + 1) % len(x.places)
}
