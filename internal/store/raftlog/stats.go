package raftlog

// Stats are sizes of a log, and counts since Open.
type Stats struct {
	Segments      int
	SpareSegments int
	// DiskBytes is the size of all segment files, with unused space and spares.
	DiskBytes int64
	// LiveBytes is the size of all live records.
	LiveBytes int64
	// LiveRecords is their number, with each entry as one. The log holds their locations in memory.
	LiveRecords int64
	// Tombstones is the number of destroyed replicas that the log still knows.
	Tombstones int

	// Batches is the number of writes, with empty batches and seals.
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
	s := l.counters
	s.Syncs += l.unsynced.syncs.Load()
	s.Segments, s.SpareSegments = len(l.segments), len(l.spares)
	s.Tombstones = len(l.tombstones)
	s.DiskBytes = int64(len(l.spares))*l.opts.SegmentBytes + l.newSpare.bytes
	for i := range l.segments {
		s.DiskBytes += l.segments[i].size
		s.LiveBytes += l.segments[i].live
	}
	return s
}
