// Package requestid generates and parses request ids that belong to a sequence, such as "~seq~0sQ0fY2FD3Jw8mVx3~17".
//
// A sequence has a name that no other client uses, and numbers its requests from 1. It has at most one request in
// flight, so each number tells the shard that the client will not ask about lower ones again. The shard therefore
// stores one record per sequence: the highest number, which is the sequence's watermark, and the reply to that request.
// It rejects attempts below the watermark.
//
// A client has as many sequences as it has concurrent writes. A slow request occupies one of them and does not delay
// the others. To a cluster without this feature, the ids are ordinary request ids.
//
// # Concurrency
//
// A [Pool] belongs to one goroutine at a time.
package requestid
