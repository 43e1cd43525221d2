package raftlog

// counters count events since Open.
type counters struct {
	batches, records, syncs, writtenBytes     int64
	movedRecords, movedBytes, removedSegments int64
}

// Stats are sizes of a log, and counts since Open.
type Stats struct {
	Segments      int
	SpareSegments int
	// DiskBytes is the size of all segment files, with unused space and spares.
	DiskBytes int64
	// LiveBytes is the size of all live records.
	LiveBytes int64
	Replicas  int
	// Tombstones is the number of destroyed replicas that the log still knows.
	Tombstones int

	// Batches is the number of writes, each followed by a sync, with empty batches and seals.
	Batches int64
	// Records is the number of updates.
	Records int64
	// Syncs is the number of syncs of data, files and directories.
	Syncs           int64
	WrittenBytes    int64
	MovedRecords    int64
	MovedBytes      int64
	RemovedSegments int64
}

// Stats returns the current values. It iterates over all segments.
func (l *Log) Stats() Stats {
	s := Stats{
		Segments: len(l.segments), SpareSegments: len(l.spares), Replicas: len(l.replicas),
		Tombstones: len(l.tombstones),
		DiskBytes:  int64(len(l.spares))*l.opts.SegmentBytes + l.newSpare.bytes,
		Batches:    l.counters.batches, Records: l.counters.records, Syncs: l.counters.syncs,
		WrittenBytes: l.counters.writtenBytes, MovedRecords: l.counters.movedRecords,
		MovedBytes: l.counters.movedBytes, RemovedSegments: l.counters.removedSegments,
	}
	for i := range l.segments {
		s.DiskBytes += l.segments[i].size
		s.LiveBytes += l.segments[i].live
	}
	return s
}
