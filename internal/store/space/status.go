package space

import "math/bits"

const (
	// MaxEvictPercent limits one round of eviction, because the estimate behind it is rough.
	MaxEvictPercent = 25
	// minEvictPercent makes progress when evictable keys are a small part of the data.
	minEvictPercent = 2
)

// Status is the condition of a node's disk. The zero value is a disk with enough space.
type Status struct {
	NearlyFull bool
	// Reserve is zero unless the disk is nearly full.
	Reserve Reserve
	// HistoryBudget is [Marks.HistoryBudget]. It is zero if the free space is unknown.
	HistoryBudget int64
}

// Reserve describes the free space of a nearly full disk.
type Reserve struct {
	// Bytes is what may still be written, at least 1. It is rounded down to a power of two, so that it seldom changes.
	Bytes int64
	// Low is set once half of the space below the low-water mark is used. The rest is for deletions only.
	Low bool
	// EvictPercent is how much of each database with a limit and an eviction policy should be evicted. It is zero
	// while compactions may still free space.
	EvictPercent int
}

// Usage is one measurement of a disk.
type Usage struct {
	FreeBytes int64
	// DataBytes is the size of the state engine.
	DataBytes int64
	// ExcessBytes is what a pending compaction needs in addition to the reserve. It raises the low-water mark, so that
	// writes stop while that compaction still fits.
	ExcessBytes int64
	// Compacted is set if the space of all deleted data has been returned.
	Compacted bool
}

// Judge turns a measurement of the node's disk into the status that the node gossips: whether the disk is nearly full,
// and if so, how much of the reserve is left. before is the previous status, for hysteresis: a disk becomes nearly full
// below m.Low, and recovers only at [Marks.Resume]. The space that a pending compaction needs does not count as free.
// The reserve is rounded down to a power of two, so that the status seldom changes. Its Low flag restricts writes to
// deletions.
func (m Marks) Judge(before Status, u Usage) Status {
	if free := u.FreeBytes - u.ExcessBytes; free >= m.Resume() || free >= m.Low && !before.NearlyFull {
		return Status{}
	}
	spendable := uint64(max(m.Spendable(u.FreeBytes), 1))
	return Status{NearlyFull: true, Reserve: Reserve{
		Bytes: 1 << (bits.Len64(spendable) - 1), Low: u.FreeBytes < m.Low/2, EvictPercent: m.evictPercent(u),
	}}
}

// HistoryBudget returns how many bytes of change history all replicas on the disk may keep together, at least 1. It
// falls with the free space, so that the history is trimmed and compacted well before writes are rejected. It is a
// power of two, and stays at before while the free space only fluctuates.
func (m Marks) HistoryBudget(before int64, u Usage) int64 {
	spare := max(u.FreeBytes-u.ExcessBytes-m.Low*3/2, 1)
	if before <= spare && spare/3 < before {
		return before
	}
	return 1 << (bits.Len64(uint64(spare)) - 1)
}

// evictPercent returns the share of the data to evict from a nearly full disk. It aims at free space of twice the
// low-water mark, so that a cache does not fill the disk again at once. It is zero while compactions may still free
// space.
func (m Marks) evictPercent(u Usage) int {
	if !u.Compacted || u.FreeBytes+u.DataBytes < m.Resume() { // other files fill the disk: eviction cannot help
		return 0
	}
	percent := 100 * (2*m.Low - u.FreeBytes) / max(u.DataBytes, 1)
	return int(min(max(percent, minEvictPercent), MaxEvictPercent))
}
