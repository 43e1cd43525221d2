package placement

import "github.com/katakv/katakv"

// Usage is the size and load of a shard, as measured by its nodes.
type Usage struct {
	// Bytes is about how much disk space its state takes on one node.
	Bytes int64 `json:"bytes"`
	// ReadsPerSecond and WritesPerSecond count operations on all its replicas.
	ReadsPerSecond  float64 `json:"readsPerSecond"`
	WritesPerSecond float64 `json:"writesPerSecond"`
	// HalfBytes and HalfLoad are the slots at which a split would halve the bytes and the operations: see [Halfway].
	// They are zero if no split would, or if that has not been measured.
	HalfBytes katakv.Slot `json:"halfBytes,omitempty"`
	HalfLoad  katakv.Slot `json:"halfLoad,omitempty"`
}

func (u Usage) operations() float64 { return u.ReadsPerSecond + u.WritesPerSecond }

// NodeUsage is the disk and the load of a node.
type NodeUsage struct {
	// Disk is zero if the node does not report it.
	Disk Disk `json:"disk,omitzero"`
	// ReplicaBytes is the size of its replicas. The data directory also has logs, history and search indexes.
	ReplicaBytes int64 `json:"replicaBytes"`
	// ReadsPerSecond and WritesPerSecond count the operations that its replicas answer.
	ReadsPerSecond  float64 `json:"readsPerSecond"`
	WritesPerSecond float64 `json:"writesPerSecond"`
}
