package indexer

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// The manifest describes all partitions of a node. Numbers are uvarints, and strings and lists follow their lengths.
//
//	manifest     version, definitions, partitions, revision, CRC-32C of all that (u32, big endian)
//	definition   ID, database, arguments of FT.CREATE
//	partition    shard, replica, its first slot, index ID, state
//	state        first slot, last slot, position, horizon, backfill cursor, segments
//	segment      file, offset, bytes, entries, has graphs, recheck, deleted entries (Roaring bitmap or empty)
//
// A manifest from feature level 12 has no revision. Its indexes with [schema.Index.ChangedSinceLevel12] are rebuilt.
const manifestVersion, manifestRevision = 1, 1

var errManifest = errors.New("the manifest is damaged or has an unknown version")

// encodeManifest encodes the manifest of a checkpoint: the index definitions, and the state of each index in each
// replica. The definitions are included because log replay after a restart must record dirty keys before the cluster's
// catalog is reachable.
func encodeManifest(definitions []*definition, all []saved) []byte {
	b := layout.AppendUvarints(nil, manifestVersion, uint64(len(definitions)))
	for _, d := range definitions {
		args := d.Args()
		b = layout.AppendUvarints(b, d.ID, uint64(d.Database), uint64(len(args)))
		for _, arg := range args {
			b = command.AppendBytes(b, arg)
		}
	}
	b = layout.AppendUvarints(b, uint64(len(all)))
	for _, p := range all {
		b = layout.AppendUvarints(b, uint64(p.replica.shard), uint64(p.replica.id), uint64(p.replica.first), p.index.ID)
		b = appendState(b, &p.state)
	}
	return withChecksum(layout.AppendUvarints(b, manifestRevision))
}

// appendState encodes the state of one index in one replica, for the manifest or for the header of a transfer to
// another node. It writes the location and the deletion bitmap of each segment, but not the segment's data.
func appendState(b []byte, s *state) []byte {
	b = layout.AppendUvarints(b, uint64(s.slots.First), uint64(s.slots.Last))
	b = layout.AppendUvarints(b, uint64(s.position.Index), uint64(s.horizon))
	b = layout.AppendUvarints(command.AppendBytes(b, s.cursor), uint64(len(s.segments)))
	for _, c := range s.segments {
		var number uint64 // only a transfer has segments without a file
		if c.file != nil {
			number = c.file.number
		}
		b = layout.AppendUvarints(b, number, uint64(c.offset), uint64(c.bytes), uint64(c.entries))
		var deleted []byte
		if c.Deleted != nil {
			deleted, _ = c.Deleted.ToBytes() // writes to memory
		}
		b = command.AppendBytes(layout.AppendFlag(layout.AppendFlag(b, c.graph), c.recheck), deleted)
	}
	return b
}

// withChecksum appends the CRC-32C of data, and stripChecksum removes it.
func withChecksum(data []byte) []byte {
	return binary.BigEndian.AppendUint32(data, crc32.Checksum(data, layout.Castagnoli))
}

func stripChecksum(data []byte) (body []byte, ok bool) {
	end := len(data) - crc32.Size
	if end <= 0 || crc32.Checksum(data[:end], layout.Castagnoli) != binary.BigEndian.Uint32(data[end:]) {
		return nil, false
	}
	return data[:end], true
}

// load restores the search indexes at startup from the manifest and the mapped segment files. A damaged manifest is not
// fatal: all indexes are then rebuilt. Segments are verified on first use, so that the node starts quickly.
func (x *Indexer) load() error {
	manifest, files, err := x.cfg.Files.Load()
	if err != nil {
		return fmt.Errorf("open the search indexes: %w", err)
	}
	for number, data := range files {
		x.disk.files[number], x.disk.lastFile = &file{number: number, data: data}, max(x.disk.lastFile, number)
	}
	// dueAt is zero, so a checkpoint runs at once and deletes the files that a crash has left behind. A node without
	// any index data needs none.
	if manifest == nil && len(files) == 0 {
		x.disk.dueAt = Never
	}
	if manifest == nil {
		return nil
	}
	if err := x.decodeManifest(manifest); err != nil {
		x.cfg.Warn(fmt.Errorf("rebuilding all indexes: %w", err))
		x.definitions, x.queues = nil, [Lanes][]*partition{}
		clear(x.replicas)
	}
	x.filter.Store(filterOf(x.definitions))
	return nil
}

// manifestDecoder reads a manifest whose checksum is right.
type manifestDecoder struct{ codec.Decoder }

func (d *manifestDecoder) count() uint64 { return d.Uvarint(uint64(len(d.Data))) }

// decodeManifest verifies the manifest at startup, and restores from it the index definitions and the state of each
// index in each replica. After an error, the caller must discard what was restored so far.
func (x *Indexer) decodeManifest(data []byte) error {
	data, ok := stripChecksum(data)
	if !ok || data[0] != manifestVersion {
		return errManifest
	}
	d := &manifestDecoder{codec.Decoder{Data: data[1:]}}
	for range d.count() {
		id, database, args := d.Uint64(), d.Uint64(), make([][]byte, d.count())
		for i := range args {
			args[i] = d.Bytes()
		}
		ix, err := schema.Parse(args)
		if err != nil {
			return err
		}
		ix.ID, ix.Database = id, int(database)
		x.definitions = append(x.definitions, newDefinition(ix))
	}
	for range d.count() {
		shard, id, first := katakv.ShardID(d.Uint64()), katakv.ReplicaID(d.Uint64()), katakv.Slot(d.Uint64())
		index, s := find(x.definitions, d.Uint64()), x.decodeState(d, x.loadedFile)
		if d.Failed || index == nil {
			return errManifest
		}
		if x.replicas[shard] == nil {
			x.addReplicaLocked(shard, id, first)
		}
		x.addLocked(x.replicas[shard], index, s)
	}
	// A manifest without a trailing revision was written by the release of feature level 12. That release indexed some
	// definitions differently, so those indexes are rebuilt.
	if len(d.Data) == 0 {
		for p := range x.partitionsLocked() {
			if p.index.ChangedSinceLevel12() {
				x.publishLocked(p, &state{rebuild: true})
			}
		}
	}
	return nil
}

// loadedFile returns a file that the manifest names. A missing one is empty.
func (x *Indexer) loadedFile(number uint64) *file {
	x.disk.lastFile = max(x.disk.lastFile, number)
	return cmp.Or(x.disk.files[number], &file{number: number})
}

// decodeState decodes the state of one index in one replica, as [appendState] has written it into the manifest or into
// the header of a transfer. fileOf resolves file numbers. The segments are not opened yet.
func (x *Indexer) decodeState(d *manifestDecoder, fileOf func(number uint64) *file) state {
	s := state{rebuild: true, catchingUp: true} // the other replicas have probably finished a backfill meanwhile
	s.slots.First, s.slots.Last = katakv.Slot(d.Uint64()), katakv.Slot(d.Uint64())
	// The engine has no log of its own, so after a crash this state may be ahead of it as well as behind it. If it is
	// behind, the dirty keys after the position bring it up to date. If it is ahead, the horizon keeps it from being
	// used until the Raft log is replayed that far.
	s.position.Index, s.horizon, s.cursor = katakv.Index(d.Uint64()), katakv.Index(d.Uint64()), d.Bytes()
	for range d.count() {
		c := segmentRef{id: x.lastSegmentID.Add(1), file: fileOf(d.Uint64())}
		c.offset, c.bytes, c.entries = int(d.Uint64()), int(d.Uint64()), int(d.Uint64())
		c.graph, c.recheck = d.Uint64() != 0, d.Uint64() != 0
		if deleted := d.Bytes(); len(deleted) > 0 {
			c.Deleted = roaring.New()
			d.Failed = c.Deleted.UnmarshalBinary(deleted) != nil || d.Failed
		}
		s.segments = append(s.segments, c)
	}
	return s
}
