package session

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
)

// Position is a client's resume cursor in the change log (CDC): how far it has read the changes of each shard.
type Position map[katakv.ShardID]Place

// Place is a client's resume cursor in the change log of one shard.
type Place struct {
	// Next is the next log index that the client needs.
	Next katakv.Index
	// Timeline is the timeline of the log on which the client has reached Next, or zero if unknown. After a rollback,
	// the same index may hold another entry.
	Timeline katakv.TimelineID
}

// The version byte distinguishes the text of a position from a session token, which has the same header and checksum.
// After the cluster id, a position holds:
//
//	count (uvarint), then for each shard, ascending: shard, next index (uvarints)
//
// With timelinesVersion, each shard's timeline (uvarint) follows its index. A position without any timeline has
// positionVersion.
const positionVersion, timelinesVersion = 0x81, 0x82

// HasTimelines reports whether the change-log cursor names a timeline of any shard. A timeline distinguishes the
// entries at the same index before and after a rollback.
func (p Position) HasTimelines() bool {
	for _, place := range p {
		if place.Timeline != 0 {
			return true
		}
	}
	return false
}

// Text encodes the position as an opaque cursor, with which a reader of the change log resumes later. The cursor is
// valid for one cluster.
func (p Position) Text(cluster katakv.ClusterID) string {
	version := byte(positionVersion)
	if p.HasTimelines() {
		version = timelinesVersion
	}
	b := binary.LittleEndian.AppendUint64([]byte{version}, uint64(cluster))
	b = binary.AppendUvarint(b, uint64(len(p)))
	for _, shard := range slices.Sorted(maps.Keys(p)) {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(shard)), uint64(p[shard].Next))
		if version == timelinesVersion {
			b = binary.AppendUvarint(b, uint64(p[shard].Timeline))
		}
	}
	return seal(b)
}

// ParsePosition decodes a change-log cursor that [Position.Text] wrote, in either version, and returns the cluster to
// which it belongs. ok is false if the text is malformed or corrupt.
func ParsePosition(text string) (p Position, cluster katakv.ClusterID, ok bool) {
	b, problem := unseal([]byte(text), timelinesVersion)
	if problem != "" {
		b, problem = unseal([]byte(text), positionVersion)
	}
	if problem != "" {
		return nil, 0, false
	}
	d := &codec.Decoder{Data: b[headBytes:]}
	count := canonicalUvarint(d)
	// Each shard takes at least one byte, so this check keeps a forged count from allocating a huge map.
	if count == 0 || count > uint64(len(d.Data)) {
		return nil, 0, false
	}
	p = make(Position, count)
	for range count {
		shard := katakv.ShardID(canonicalUvarint(d))
		place := Place{Next: katakv.Index(canonicalUvarint(d))}
		if b[0] == timelinesVersion {
			place.Timeline = katakv.TimelineID(canonicalUvarint(d))
		}
		p[shard] = place
	}
	// The map has fewer than count entries if a shard was listed twice.
	whole := !d.Failed && len(d.Data) == 0 && uint64(len(p)) == count
	return p, katakv.ClusterID(binary.LittleEndian.Uint64(b[1:])), whole
}
