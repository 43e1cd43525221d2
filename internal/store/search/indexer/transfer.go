package indexer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/search/segment"
)

// A partition that has lost its state copies that of another replica, and begins a backfill only if it cannot. One
// of a new index asks for a copy only if the first step of its backfill does not complete it.
//
// All replicas apply the same entries, so the invariants of a state hold in any of them. The source first advances its
// state to the target's applied index or beyond. The target has the dirty keys from that index on, and keeps them
// because its own state does not advance meanwhile. So it continues from the copy as after a restart, and no dirty keys
// are sent.
//
// The target reads a stream in chunks. Numbers are uvarints.
//
//	request   shard, index ID, the target's applied index, transfer ID (0 begins one), offset
//	response  status (1 B), transfer ID, the next bytes of the stream
//	stream    header length (u32, big endian), header, segments
//	header    shard, index ID, a state as in the manifest, CRC-32C

// Peers connects an indexer to those of other nodes.
type Peers interface {
	// Sources returns the other nodes whose replicas of a shard may be copied.
	Sources(katakv.ShardID) []katakv.NodeID
	// Ask returns the result of [Indexer.Serve] on a node, or nil if it does not arrive in time.
	Ask(node katakv.NodeID, request []byte) []byte
}

// The statuses of a response.
const (
	statusData byte = iota
	statusBuilding
	statusUnavailable
)

const (
	// maxTransferRounds is how often a replica asks all its sources before it rebuilds an index. With the pauses
	// between them, that is about ten seconds: long enough for connections to be established after a restart.
	maxTransferRounds = 10
	// chunkAttempts is how often a chunk is requested before the transfer fails.
	chunkAttempts     = 3
	headerLengthBytes = 4
)

var errSourceBuilding = errors.New("the source is building the index too")

type transferRequest struct {
	shard            katakv.ShardID
	index            uint64
	applied          katakv.Index
	transfer, offset uint64
}

func (r *transferRequest) encode() []byte {
	return layout.AppendUvarints(nil, uint64(r.shard), r.index, uint64(r.applied), r.transfer, r.offset)
}

func decodeTransferRequest(data []byte) (r transferRequest, ok bool) {
	d := codec.Decoder{Data: data}
	r = transferRequest{katakv.ShardID(d.Uint64()), d.Uint64(), katakv.Index(d.Uint64()), d.Uint64(), d.Uint64()}
	return r, !d.Failed
}

// awaitsTransfer reports whether the backfill is suspended in favor of a transfer.
func (s *state) awaitsTransfer() bool { return s.building() && s.stepped && !s.transferFailed }

// planTransferLocked returns a task that tries to copy a search index from each other replica of the shard in turn, or
// nil if the partition does not await a copy. If no replica can provide one, the task either fails, to be retried, or
// sets transferFailed, so that this replica builds the index from its own keys.
func (x *Indexer) planTransferLocked(p *partition, now time.Duration) (task, time.Duration) {
	if !p.state.awaitsTransfer() {
		return nil, Never
	}
	// A new index is usually being built everywhere, so it does not wait for sources that are unavailable.
	lastRound := !p.state.rebuild || p.lanes[Transfer].failures+1 >= maxTransferRounds
	return func(goOn func() bool) error {
		retry := false
		for _, node := range x.cfg.Peers.Sources(p.replica.shard) {
			err := x.copyFrom(node, p, func() bool { return goOn() && !p.dropped.Load() })
			switch {
			case err == nil || errors.Is(err, segment.ErrStopped):
				return err
			case errors.Is(err, errUnavailable):
				retry = true
			case !errors.Is(err, errSourceBuilding):
				x.cfg.Warn(fmt.Errorf("copy index %q of %v from %v: %w", p.index.Name, p.replica.shard, node, err))
			}
		}
		// A source that is unavailable may have the index, and a copy is much cheaper than a backfill, so it is asked
		// again. Sources that are building are not waited for: if all replicas waited for each other, none would
		// finish.
		if retry && !lastRound {
			return errUnavailable
		}
		x.edit(p, func(s *state) {
			if s.transferFailed = s.building(); s.transferFailed && s.rebuild {
				x.counts.rebuilds.Add(1)
			}
		})
		return nil
	}, now
}

// copyFrom downloads a search index from another node's replica of the same shard, and installs it as the partition's
// state, which avoids a backfill. The request names this replica's applied index. The source sends a state that is at
// least that recent, so the local dirty-key log can continue from it.
func (x *Indexer) copyFrom(node katakv.NodeID, p *partition, goOn func() bool) error {
	meta, err := layout.ReadMeta(x.cfg.Engine, p.replica.shard)
	if err != nil {
		return errUnavailable
	}
	stream := &download{peers: x.cfg.Peers, node: node, goOn: goOn}
	stream.request = transferRequest{shard: p.replica.shard, index: p.index.ID, applied: meta.Applied}
	copied, err := x.readHeader(stream)
	if err != nil {
		return err
	}
	x.edit(p, func(s *state) { s.rebuild = true }) // another replica has the index, and so should lead
	defer x.unpin(copied.segments)
	if err := x.readSegments(stream, p.index, copied.segments); err != nil {
		return err
	}
	// The copy replaces the state in one step, after all its segments are verified. It may be ahead of this replica,
	// and then its horizon keeps it from being used until the replica has caught up. readAt describes the entries of
	// the old state, and is dropped with them.
	x.edit(p, func(s *state) {
		if s.building() {
			*s, p.readAt = copied, nil
			x.counts.copies.Add(1)
		}
	})
	return nil
}

// readHeader reads and verifies the header of an index transfer from another node. It returns the state being copied,
// which lists the segments that follow in the stream.
func (x *Indexer) readHeader(stream *download) (state, error) {
	var length [headerLengthBytes]byte
	if _, err := io.ReadFull(stream, length[:]); err != nil {
		return state{}, err
	}
	header, err := io.ReadAll(io.LimitReader(stream, int64(binary.BigEndian.Uint32(length[:]))))
	if err != nil {
		return state{}, err
	}
	body, ok := stripChecksum(header)
	d := &manifestDecoder{codec.Decoder{Data: body}}
	shard, index := katakv.ShardID(d.Uint64()), d.Uint64()
	s := x.decodeState(d, func(uint64) *file { return nil })
	switch {
	case !ok || d.Failed || s.building():
		return state{}, errors.New("its header is damaged")
	// The response may belong to a request that was sent before a restart.
	case shard != stream.request.shard || index != stream.request.index:
		return state{}, errUnavailable
	}
	return s, nil
}

// readSegments receives, stores and verifies the segments of an index that is being copied from another node. The
// header has listed them in segments. The files that it creates are pinned, and the caller must unpin them even after
// an error.
func (x *Indexer) readSegments(stream io.Reader, ix *definition, segments []segmentRef) (err error) {
	heap := x.stepWork // small segments stay in memory until a checkpoint, which syncs many at once
	if x.heapExhausted() {
		heap = 0
	}
	for i := 0; i < len(segments) && err == nil; i++ {
		c := &segments[i]
		write := func(w io.Writer) error {
			_, err := io.CopyN(w, stream, int64(c.bytes))
			return err
		}
		if c.offset = 0; c.bytes <= heap {
			heap -= c.bytes
			err = c.build(ix, c.bytes, write)
		} else if c.file, err = x.createFile(write); err == nil {
			err = c.open(ix, x.cfg.Files)
		}
	}
	return err
}

// download is the stream of a transfer.
type download struct {
	peers   Peers
	node    katakv.NodeID
	goOn    func() bool
	request transferRequest
	unread  []byte
}

// Read implements [io.Reader] for an index that is being copied from another node, and fetches the next chunk when the
// last one is consumed. It never returns io.EOF: the header says where the stream ends.
func (d *download) Read(p []byte) (int, error) {
	if len(d.unread) == 0 {
		if err := d.fetch(); err != nil {
			return 0, err
		}
	}
	n := copy(p, d.unread)
	d.unread = d.unread[n:]
	return n, nil
}

// fetch requests the next chunk of an index transfer from the source node, and stores it in d.unread. Except for the
// first chunk, it retries if no response arrives in time. The first response assigns the transfer ID, which all later
// ones must repeat.
func (d *download) fetch() error {
	attempts := chunkAttempts
	if d.request.transfer == 0 { // a source that does not even begin is probably down
		attempts = 1
	}
	var response []byte
	for ; len(response) == 0 && attempts > 0; attempts-- {
		if !d.goOn() {
			return segment.ErrStopped
		}
		response = d.peers.Ask(d.node, d.request.encode())
	}
	if len(response) == 0 {
		return errUnavailable
	}
	body := codec.Decoder{Data: response[1:]}
	transfer := body.Uint64()
	switch {
	case response[0] == statusBuilding:
		return errSourceBuilding
	case response[0] != statusData || body.Failed || len(body.Data) == 0,
		d.request.transfer != 0 && d.request.transfer != transfer:
		return errUnavailable
	}
	d.request.transfer, d.unread = transfer, body.Data
	d.request.offset += uint64(len(body.Data))
	return nil
}
