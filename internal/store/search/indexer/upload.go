package indexer

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/store/kv/layout"
)

const (
	// maxChunkBytes is small enough that other messages on the same connection wait little.
	maxChunkBytes = 256 << 10
	// maxUploads bounds the states that are kept for other nodes, since their files cannot be deleted.
	maxUploads = 64
	// uploadTimeout is how long a state is kept after its last request. The target may be syncing a large file.
	uploadTimeout = time.Minute
)

// upload is a state that another node is copying; see transfer.go. It is immutable but for expiresAt.
type upload struct {
	partition *partition
	header    []byte
	segments  []segmentRef // pinned
	bytes     uint64
	expiresAt time.Duration
}

// Serve answers a request ([Peers.Ask]) of another node that is copying a search index from this one. It returns a
// status and the next chunk of the index. Transfer ID zero begins a new transfer. Serve may block on the disk, and
// gives up soon after goOn has returned false. If the index's files turn out to be damaged, guard resets it and the
// transfer fails. Poll keeps the resident pages of mapped files bounded.
func (x *Indexer) Serve(request []byte, goOn func() bool) (response []byte) {
	r, ok := decodeTransferRequest(request)
	if ok && r.transfer == 0 {
		var err error // other errors leave the ID zero, which no upload has
		if r.transfer, err = x.beginUpload(&r, goOn); errors.As(err, new(*BuildingError)) {
			return []byte{statusBuilding}
		}
	}
	u := x.continueUpload(&r)
	if u == nil {
		return []byte{statusUnavailable}
	}
	defer x.unpin(u.segments)
	response = binary.AppendUvarint([]byte{statusData}, r.transfer)
	read := func() error { response = u.appendChunk(response, r.offset, x.chunkBytes()); return nil }
	if x.guard(u.partition, read) != nil {
		return []byte{statusUnavailable}
	}
	x.cfg.Files.Poll()
	return response
}

func (x *Indexer) chunkBytes() uint64 { return uint64(min(x.stepWork, maxChunkBytes)) }

// beginUpload starts sending a search index to another node (the target), and returns the ID of the transfer. It brings
// the index up to date, encodes the header, and pins the segments, so that their files outlive merges until the
// transfer ends or times out.
func (x *Indexer) beginUpload(r *transferRequest, goOn func() bool) (id uint64, err error) {
	err = x.read(r.shard, r.index, goOn, nil, func(latest *update) error {
		header := withChecksum(appendState(layout.AppendUvarints(nil, uint64(r.shard), r.index), &latest.state))
		u := &upload{partition: latest.p, header: binary.BigEndian.AppendUint32(nil, uint32(len(header)))}
		u.header = append(u.header, header...)
		u.bytes = uint64(len(u.header) + sizeOf(latest.state.segments).bytes)
		x.mu.Lock()
		defer x.mu.Unlock()
		// The target may have no dirty keys from before its applied index, for example after a snapshot. It could not
		// continue from an older state.
		if latest.state.position.Index < r.applied || len(x.uploads) >= maxUploads {
			return errUnavailable
		}
		x.lastUpload++
		id, u.segments, u.expiresAt = x.lastUpload, pin(latest.state.segments), x.cfg.Now()+uploadTimeout
		x.uploads[id] = u
		x.cfg.Wake(Transfer) // for the timeout
		return nil
	})
	return id, err
}

// continueUpload looks up the outgoing index transfer that a chunk request names, and extends its timeout. It returns
// nil if there is none, or if the request does not match it. The last chunk ends the transfer. The segments are
// returned pinned, and the caller must unpin them.
func (x *Indexer) continueUpload(r *transferRequest) *upload {
	x.mu.Lock()
	defer x.mu.Unlock()
	u := x.uploads[r.transfer]
	// After a restart, the ID may have been given to another transfer. If that has the same index, checksums fail.
	if u == nil || u.partition.replica.shard != r.shard || u.partition.index.ID != r.index || r.offset >= u.bytes {
		return nil
	}
	if u.expiresAt = x.cfg.Now() + uploadTimeout; r.offset+x.chunkBytes() >= u.bytes {
		delete(x.uploads, r.transfer) // the caller takes over the pins
	} else {
		pin(u.segments)
	}
	return u
}

// appendChunk appends up to size bytes of an index transfer's stream, starting at offset. The stream is the header
// followed by all segments. It is never assembled in memory: add consumes offset and size across its parts.
func (u *upload) appendChunk(dst []byte, offset, size uint64) []byte {
	add := func(data []byte) {
		skipped := min(offset, uint64(len(data)))
		data = data[skipped:min(skipped+size, uint64(len(data)))]
		dst, offset, size = append(dst, data...), offset-skipped, size-uint64(len(data))
	}
	add(u.header)
	for i := range u.segments {
		add(u.segments[i].Data())
	}
	return dst
}

// expireUploadsLocked ends the outgoing index transfers whose receivers have stopped requesting chunks, and unpins
// their segments, so that the files can be deleted. It returns the time of the next timeout.
func (x *Indexer) expireUploadsLocked(now time.Duration) (next time.Duration) {
	next = Never
	for _, id := range slices.Sorted(maps.Keys(x.uploads)) {
		if u := x.uploads[id]; now < u.expiresAt {
			next = min(next, u.expiresAt)
		} else {
			addPins(u.segments, -1)
			delete(x.uploads, id)
		}
	}
	return next
}
