package expiry

import (
	"slices"
	"testing"
)

const (
	start      = 100 * roundTime
	testPlaces = 1000
)

// search runs a search in which each visit finds so many keys, and leaves a marker at next. It returns the places.
func search(s *schedule, now int64, found int, next int64) (places []Place) {
	visits := s.startSearch(now)
	for i := range visits {
		v := &visits[i]
		v.found, v.from = min(found, v.limit), next
		places = append(places, v.place)
	}
	s.endSearch(visits)
	return places
}

func TestWhenAPlaceIsVisitedAgain(t *testing.T) {
	const next = start + 1
	addMarkers := func(count int, urgent bool) func(*schedule) {
		return func(s *schedule) {
			for range count {
				s.add(Marker{Place: 700, At: next, Urgent: urgent})
			}
		}
	}
	for _, test := range []struct {
		name  string
		found int
		then  func(*schedule)
		want  int64
	}{
		{"few keys", placeKeys - 2, addMarkers(1, false), start + 700*roundTime/testPlaces},
		{"enough keys", placeKeys, addMarkers(0, false), start + idlePause},
		{"enough new markers", 1, addMarkers(placeKeys, false), start + idlePause},
		{"fields of a large hash", 1, addMarkers(1, true), start + urgentPause},
		{"subscribers", 1, func(s *schedule) { s.subscribed = true }, start + urgentPause},
	} {
		s := newSchedule(testPlaces)
		s.add(Marker{Place: 700, At: start})
		search(&s, start, test.found, next)
		test.then(&s)
		got := s.searchAt()
		if got != test.want || !slices.Equal(search(&s, got, 0, 0), []Place{700}) || s.searchAt() != never {
			t.Errorf("%s: the next search is after %d ms, want one that ends the place after %d",
				test.name, got-start, test.want-start)
		}
	}
}

func TestMarkerAddedDuringAVisitIsKept(t *testing.T) {
	s := newSchedule(testPlaces)
	s.add(Marker{Place: 700, At: start})
	visits := s.startSearch(start)
	s.add(Marker{Place: 700, At: start + 5})
	visits[0].from, visits[0].resume, visits[0].found = start+9, []byte("later"), visits[0].limit
	s.endSearch(visits)
	again := s.startSearch(start + idlePause)
	if len(again) != 1 || again[0].from != start+5 || again[0].resume != nil {
		t.Errorf("got the visits %+v, want one from the new marker on", again)
	}
}

// All places have a backlog, which never ends.
func TestBacklogStarvesNoPlace(t *testing.T) {
	s, visited := newSchedule(testPlaces), map[Place]bool{}
	for at := range Place(testPlaces) {
		s.add(Marker{Place: at, At: start})
	}
	for searches := 0; len(visited) < testPlaces; searches++ {
		if searches > testPlaces || s.searchAt() > start {
			t.Fatalf("after %d searches, %d places were visited, and the next is at %d", searches, len(visited), s.searchAt())
		}
		for _, at := range search(&s, start, searchKeys, start) {
			visited[at] = true
		}
	}
}

// One place has a backlog, and all others have a few keys each time.
func TestBacklogDoesNotWaitForARound(t *testing.T) {
	const busy, searches = 3, 10
	s := newSchedule(testPlaces)
	s.subscribed = true
	for at := range Place(testPlaces) {
		s.add(Marker{Place: at, At: start})
	}
	found := 0
	for range searches {
		visits := s.startSearch(start)
		for i := range visits {
			v := &visits[i]
			v.found = 1
			if v.place == busy {
				v.found, found = v.limit, found+v.limit
			}
		}
		s.endSearch(visits)
	}
	if found < searches/2*searchKeys/2 {
		t.Errorf("%d searches have found %d keys of the backlog, want half of most of them", searches, found)
	}
}

func TestBatchesYieldToRequests(t *testing.T) {
	for _, test := range []struct {
		name                string
		operations, markers int
		now                 int64 // since the last batch and the request
		shared, alone       bool
		steps               int
	}{
		{"no requests", 0, 0, 0, true, true, 2 * batchSteps},
		{"a request in the pause", 1, 0, busyPause - 1, false, false, batchSteps},
		{"after the pause", 1, 0, busyPause, true, false, batchSteps},
		{"the requests have ended", 1, 0, urgentPause, true, true, 2 * batchSteps},
		{"after a long pipeline", 1000, 0, idlePause - 1, true, true, batchSteps},
		{"which has ended too", 1000, 0, idlePause, true, true, 2 * batchSteps},
		{"writes have paid", 1, batchSteps, 0, true, false, stepsPerMarker * batchSteps},
		{"very many writes", 1, maxCredit, 0, true, false, maxCredit},
	} {
		s, now := newSchedule(testPlaces), start+test.now
		s.pause(start)
		s.noteRequest(start, test.operations)
		s.pay(test.markers)
		shared, alone, steps := s.batchDue(now, false), s.batchDue(now, true), s.steps(now)
		if shared != test.shared || alone != test.alone || steps != test.steps {
			t.Errorf("%s: due with requests: %t; alone: %t; %d steps; want %+v", test.name, shared, alone, steps, test)
		}
	}
}

func TestCreditEndsWithTheBacklog(t *testing.T) {
	s := newSchedule(testPlaces)
	s.pay(1000)
	s.spend(500, true)
	if s.credit != 1000*stepsPerMarker-500 {
		t.Errorf("with keys left, the credit is %d", s.credit)
	}
	s.spend(1, false)
	if s.credit != 0 {
		t.Errorf("without keys, the credit is %d", s.credit)
	}
}
