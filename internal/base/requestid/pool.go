package requestid

import "strconv"

// Pool holds the sequences of one client. It grows to the highest number of concurrent requests.
type Pool struct {
	client string
	// idle has the last id of each sequence without a request in flight. It is a stack, so that the client uses as few
	// sequences as possible and the shards can forget the others.
	idle    []ID
	created uint64
}

// NewPool returns a pool for a client. Its name must be unique, have [MinNameBytes] to 48 bytes, and contain no "~".
// The names of all clients must have the same length, or end with a delimiter, because a counter is appended.
func NewPool(client string) *Pool { return &Pool{client: client} }

// Acquire returns the request id for a new request. A sequence has at most one request in flight. So Acquire takes the
// next number of the most recently released sequence, and creates a sequence only if all are busy. That keeps the
// number of sequences low, for each of which shards store a record.
func (p *Pool) Acquire() ID {
	if len(p.idle) == 0 {
		p.created++
		return ID{name: p.client + strconv.FormatUint(p.created, 36), number: 1}
	}
	id := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	id.number++
	return id
}

// Release lets the sequence of id continue, after which shards discard the reply to id and reject its attempts. Call it
// at most once, and only if the request will not be sent again. An id that is never released stays valid for the
// retention time, like an ordinary request id.
func (p *Pool) Release(id ID) { p.idle = append(p.idle, id) }
