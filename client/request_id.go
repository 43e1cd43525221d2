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

// requestIDs gives request ids to writes. A write holds its id from its first attempt to its result, so the number of
// sequences follows the writes in flight, not the size of a batch.
type requestIDs struct {
	mu   sync.Mutex
	pool *requestid.Pool
}

func newRequestIDs() *requestIDs {
	nonce := make([]byte, nonceBytes)
	_, _ = rand.Read(nonce) // never fails
	return &requestIDs{pool: requestid.NewPool(base64.RawURLEncoding.EncodeToString(nonce))}
}

// assign gives an id to the calls that need one.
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

// release releases the ids of finished calls.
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
