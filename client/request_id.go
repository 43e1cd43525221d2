package client

import (
	"crypto/rand"
	"encoding/base64"
	"slices"
	"sync"

	"github.com/katakv/katakv/internal/base/requestid"
)

// nonceBytes is the length of the random part of request ids, which makes them unique among clients.
const nonceBytes = 12

// requestIDs gives request ids to writes. An id is the next number of a sequence, which has one write in flight at a
// time, and shards store one reply for each sequence. A write holds its id from its first attempt to its result, so the
// number of sequences follows the writes in flight, not the size of a batch.
type requestIDs struct {
	mu   sync.Mutex
	pool *requestid.Pool
}

func newRequestIDs() *requestIDs {
	nonce := make([]byte, nonceBytes)
	_, _ = rand.Read(nonce) // never fails
	return &requestIDs{pool: requestid.NewPool(base64.RawURLEncoding.EncodeToString(nonce))}
}

// assign gives a request id from the pool to each write that needs one and has none yet. A retry keeps the id of the
// first attempt, so that the shard applies the write only once. Batches of reads do not take the lock.
func (r *requestIDs) assign(calls []*call) {
	if !slices.ContainsFunc(calls, (*call).needsID) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, k := range calls {
		if k.needsID() {
			k.sequenced = r.pool.Acquire()
			k.id = k.sequenced.String()
		}
	}
}

// release returns the request ids of finished calls to the pool, so that later writes continue their sequences and
// shards can discard the stored replies. A failed write that may have been applied keeps its id, because the caller may
// retry with it.
func (r *requestIDs) release(calls []*call) {
	if !slices.ContainsFunc(calls, (*call).mayReleaseID) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, k := range calls {
		if k.mayReleaseID() {
			r.pool.Release(k.sequenced)
			k.sequenced = requestid.ID{}
		}
	}
}

func (k *call) needsID() bool { return k.autoID && k.id == "" }

func (k *call) holdsID() bool { return k.sequenced != requestid.ID{} }

func (k *call) mayReleaseID() bool { return k.holdsID() && k.done && !k.keepsID }
