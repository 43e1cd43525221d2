package raftlog

// ReleaseBuffers frees the memory that the log keeps for the next append.
func (l *Log) ReleaseBuffers() {
	l.buf = nil
	l.writer.ReleaseBuffer()
}
