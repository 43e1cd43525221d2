package expiry

import (
	"cmp"
	"math"
	"slices"
)

// The schedule balances three costs:
//
//   - An entry of its own costs a sync. So a sweep that has caught up pauses, and then finds many keys at once.
//   - A visit to a place costs as much as deleting ten keys. So a place rests until it has gathered some.
//   - Deletions delay requests. So while there are any, batches are spaced out. But writes with a TTL pay for further
//     deletions, and so cannot outrun the sweep.

const (
	// idlePause is the time between two searches that find all expired keys. urgentPause replaces it for urgent
	// markers, and while clients subscribe to expired events, which Redis delays for up to 100 ms.
	idlePause, urgentPause = 1000, 50 // ms

	// Each place has a turn once in roundTime. After a visit it rests until then, unless it had or gains placeKeys
	// markers.
	roundTime, placeKeys = 15_000, 32 // ms, markers

	// searchKeys limits the keys of one search, and so the memory of the queue.
	searchKeys = 4096

	// batchSteps is the work of one entry while there are requests, and busyPause the time between two such batches.
	// A step deletes one key or one field.
	batchSteps, busyPause = 200, 10 // steps, ms

	// stepsPerMarker is the credit that each new marker adds while the sweep is behind, up to maxCredit, which covers
	// the markers of a full entry.
	stepsPerMarker, maxCredit = 2, 16 << 10

	never = math.MaxInt64
)

// schedule decides when to search which places, and how much an entry deletes. It reads nothing.
type schedule struct {
	// subscribed is set while clients subscribe to expired events. Then no place rests.
	subscribed bool

	places []place
	// resume has the engine key of the first marker in each place whose last visit has reached its limit.
	resume map[Place][]byte
	// cursor is where the next search continues the round over the places.
	cursor Place
	// first is the earliest marker, firstDue the earliest time at which a place is due, and firstUrgent the earliest
	// marker of an urgent place.
	first, firstDue, firstUrgent int64

	lastSearch int64
	// behind is set if more has expired than the last search has found.
	behind bool

	// nextBatch is the end of the pause for requests. Such pauses apply until busyUntil.
	nextBatch, busyUntil int64
	credit               int
}

// place is what a leader knows about an index of markers.
type place struct {
	// first is a lower bound for the markers that no search has found yet; zero: there are none.
	first int64
	// restUntil postpones the next visit.
	restUntil int64
	// lastUrgent is the latest urgent marker.
	lastUrgent int64
	// gathered estimates the keys of the next visit: those of the last one, and the markers since.
	gathered uint16
	// isCut is set if the last visit has reached its limit.
	isCut bool
}

func (p *place) isUrgent() bool { return p.first <= p.lastUrgent }

// dueAt returns when a place with markers should be visited.
func (p *place) dueAt() int64 {
	mayRest := p.gathered < placeKeys && !p.isUrgent()
	if mayRest {
		return max(p.first, p.restUntil)
	}
	return p.first
}

// visit is a search's look into one place.
type visit struct {
	place Place
	// from is the time of the first marker, and resume its engine key if that is known.
	from   int64
	resume []byte
	limit  int

	// The search replaces from and resume with those of the first marker that it leaves; zero: there is none.
	found int
}

func newSchedule(places int) schedule {
	return schedule{
		places: make([]place, places), resume: map[Place][]byte{}, first: never, firstDue: never, firstUrgent: never,
	}
}

// add registers a marker that the engine holds.
func (s *schedule) add(m Marker) {
	p := &s.places[m.Place]
	p.gathered = min(p.gathered+1, searchKeys)
	if m.Urgent {
		p.lastUrgent = max(p.lastUrgent, m.At)
	}
	s.lower(m.Place, m.At)
}

// lower makes the next visit of a place begin at a time, or before.
func (s *schedule) lower(at Place, from int64) {
	p := &s.places[at]
	if p.first == 0 || from <= p.first {
		p.first = from
		delete(s.resume, at)
	}
	s.include(p)
}

// include adds a place to the earliest times.
func (s *schedule) include(p *place) {
	if p.first == 0 {
		return
	}
	s.first, s.firstDue = min(s.first, p.first), min(s.firstDue, p.dueAt())
	if p.isUrgent() {
		s.firstUrgent = min(s.firstUrgent, p.first)
	}
}

// searchAt returns when the next search is due.
func (s *schedule) searchAt() int64 {
	urgent := s.firstUrgent
	if s.subscribed {
		urgent = s.first
	}
	if s.behind {
		return min(s.firstDue, urgent)
	}
	return min(max(s.firstDue, s.lastSearch+idlePause), max(urgent, s.lastSearch+urgentPause))
}

// skipSearch starts a pause without visiting any place.
func (s *schedule) skipSearch(now int64) { s.lastSearch, s.behind = now, false }

// startSearch returns the visits of a search, in the order of their places. Until endSearch, the schedule knows only
// the markers that are added to those places meanwhile.
//
// Urgent places and those with a backlog get up to half of the search, so that they need not wait for a whole round.
func (s *schedule) startSearch(now int64) (visits []visit) {
	s.lastSearch = now
	keys := 0
	for at := 0; at < len(s.places) && keys < searchKeys/2; at++ {
		p := &s.places[at]
		goesFirst := p.isCut || p.isUrgent()
		if goesFirst && s.isDue(p, now) {
			visits = append(visits, s.startVisit(Place(at)))
			keys += visits[len(visits)-1].limit
		}
	}
	for left := len(s.places); left > 0 && keys < searchKeys; left-- {
		if s.isDue(&s.places[s.cursor], now) {
			visits = append(visits, s.startVisit(s.cursor))
			keys += visits[len(visits)-1].limit
		}
		s.cursor++
		if int(s.cursor) == len(s.places) {
			s.cursor = 0
		}
	}
	s.first, s.firstDue, s.firstUrgent = never, never, never
	for at := range s.places {
		s.include(&s.places[at])
	}
	slices.SortFunc(visits, func(a, b visit) int { return cmp.Compare(a.place, b.place) })
	return visits
}

func (s *schedule) isDue(p *place, now int64) bool {
	hasExpired := p.first != 0 && p.first <= now
	return hasExpired && (s.subscribed || p.dueAt() <= now)
}

// startVisit allows twice the expected keys, so the limit of a place with a backlog doubles with each visit.
func (s *schedule) startVisit(at Place) visit {
	p := &s.places[at]
	limit := min(2*max(int(p.gathered), placeKeys), searchKeys/2)
	v := visit{place: at, from: p.first, resume: s.resume[at], limit: limit}
	p.first, p.gathered = 0, 0
	delete(s.resume, at)
	return v
}

// endSearch takes the results of the visits.
func (s *schedule) endSearch(visits []visit) {
	for _, v := range visits {
		p := &s.places[v.place]
		p.gathered = min(p.gathered+uint16(v.found), searchKeys)
		p.restUntil, p.isCut = s.nextTurn(v.place), v.found == v.limit
		hasEarlierMarker := p.first != 0 && p.first <= v.from
		if v.from != 0 && !hasEarlierMarker {
			p.first = v.from
			if p.isCut {
				s.resume[v.place] = v.resume
			}
		}
		s.include(p)
	}
	s.behind = s.firstDue <= s.lastSearch || s.subscribed && s.first <= s.lastSearch
}

// nextTurn returns the first turn of a place after the last search. The turns follow each other evenly, so that the
// work is spread over time, and one search reads neighboring slots.
func (s *schedule) nextTurn(at Place) int64 {
	offset := int64(at) * roundTime / int64(len(s.places))
	sinceTurn := (s.lastSearch + roundTime - offset) % roundTime
	return s.lastSearch - sinceTurn + roundTime
}

// mustAdvanceTime reports whether an entry is needed although nothing is deleted, because expired keys stay in places
// that rest, or on a standby. Followers tell only by the logged time that those have expired.
func (s *schedule) mustAdvanceTime(now, logged int64) bool {
	return s.first <= now && logged+idlePause <= now && now < s.searchAt()
}

// pay adds the credit for the markers that an entry writes.
func (s *schedule) pay(markers int) { s.credit = min(s.credit+stepsPerMarker*markers, maxCredit) }

// noteRequest counts the shard as busy for longer after more operations: back pressure may hold their clients back, and
// deletions must not take that time from them.
func (s *schedule) noteRequest(now int64, operations int) {
	s.busyUntil = min(max(s.busyUntil, now)+int64(operations)*urgentPause, now+idlePause)
}

// batchDue reports whether an entry should delete the keys that were found. While the shard is busy, an entry of their
// own comes later, because the deletions can probably share one with a request.
func (s *schedule) batchDue(now int64, alone bool) bool {
	switch {
	case now >= s.busyUntil:
		return true
	case alone:
		return now >= s.nextBatch+urgentPause
	}
	return now >= s.nextBatch || s.credit >= batchSteps
}

// steps returns the work budget of the next batch. Without requests, larger batches save syncs.
func (s *schedule) steps(now int64) int {
	if now >= s.busyUntil {
		return max(2*batchSteps, s.credit)
	}
	return max(batchSteps, s.credit)
}

// pause follows a batch.
func (s *schedule) pause(now int64) { s.nextBatch = now + busyPause }

// spend takes the work of a batch from the credit. hasMore is set if found keys are left.
func (s *schedule) spend(steps int, hasMore bool) {
	s.credit = max(s.credit-steps, 0)
	if !hasMore && !s.behind {
		s.credit = 0
	}
}
