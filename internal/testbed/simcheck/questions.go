package simcheck

import (
	"fmt"
	"time"

	"github.com/katakv/katakv"
)

// Questions checks that a replica numbers its read-index requests to a leader in ascending order, across restarts. So a
// late answer cannot be mistaken for that to another request. The zero value is ready to use.
type Questions struct {
	last map[questionKey]question
}

// question is the last request, with its number and time.
type question struct {
	number uint64
	at     time.Duration
}

// questionKey is a replica and the leader that it asks.
type questionKey struct {
	Member
	leader katakv.ReplicaID
}

// Asked checks the number of a request from m to a leader.
func (q *Questions) Asked(now time.Duration, m Member, leader katakv.ReplicaID, number uint64) error {
	key := questionKey{m, leader}
	if last, before := q.last[key]; before && number <= last.number {
		return fmt.Errorf("%v asks %v under the number %d, after %d", m, leader, number, last.number)
	}
	if q.last == nil {
		q.last = map[questionKey]question{}
	}
	q.last[key] = question{number, now}
	return nil
}

// Last returns when m sent the request with a number; last is false if m has sent another one since.
func (q *Questions) Last(m Member, leader katakv.ReplicaID, number uint64) (at time.Duration, last bool) {
	had, ok := q.last[questionKey{m, leader}]
	return had.at, ok && had.number == number
}
