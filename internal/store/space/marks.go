package space

const (
	// lowWaterBytes is the usual low-water mark. It covers the writes that are in flight when the mark is reached, and
	// several compactions.
	lowWaterBytes = 512 << 20
	// dataShare raises the mark to this fraction of the node's data, because compactions grow with the data.
	dataShare = 64
	// diskShare limits the mark to this fraction of a small disk.
	diskShare = 5

	// minStepBytes is the smallest step. Smaller files cost more in syncs than they save in space.
	minStepBytes = 1 << 20
)

// Marks are the thresholds of free space on one disk, in bytes.
type Marks struct {
	// Low is the low-water mark: below it, the disk is nearly full.
	Low int64
}

// MarksOf returns the marks for a disk of a total size on which the state engine takes dataBytes.
func MarksOf(totalBytes, dataBytes int64) Marks {
	return Marks{Low: min(max(lowWaterBytes, dataBytes/dataShare), totalBytes/diskShare)}
}

// Resume is the free space at which a nearly full disk has enough space again. It is above Low because flushes and
// compactions move the free space up and down.
func (m Marks) Resume() int64 { return m.Low + m.Low/4 }

// Tight is the free space below which the node returns the space of deleted data even under load.
func (m Marks) Tight() int64 { return 3 * m.Low }

// Stop is the free space below which the node shuts down, before a write fails halfway.
func (m Marks) Stop() int64 { return m.Low / 4 }

// Step is how much space one log segment, flush or compaction should take, so that several fit into the reserve.
func (m Marks) Step() int64 { return max(m.Low/8, minStepBytes) }

// Spendable returns how much of the free space may be used without coming close to Stop.
func (m Marks) Spendable(freeBytes int64) int64 { return max(freeBytes-m.Stop()-m.Low/16, 0) }

// Compactable returns how much of the free space compactions may use. It leaves one step for new log segments.
func (m Marks) Compactable(freeBytes int64) int64 { return max(m.Spendable(freeBytes)-m.Step(), 0) }
