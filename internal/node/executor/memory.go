package executor

import "github.com/katakv/katakv"

const (
	// unreservedBytes is what a lane may hold without a reservation, so that usual commands touch no shared counter.
	unreservedBytes = 32 << 10
	// changeCopies is how often a change is in memory before its commit reserves: as the value that was read, in the
	// workspace, and as a patch.
	changeCopies = 3
)

var errNoMemory = katakv.Exhaustedf(
	"too many large commands on several shards are running, and nothing was changed: try again later")

// Memory is the reservation of one lane.
type Memory interface {
	// TryGrow raises the reservation to at least bytes, if that needs no waiting. Await waits, and returns false if
	// that takes too long.
	TryGrow(bytes int) bool
	Await(bytes int) bool
	Release()
	// DelaysOthers reports whether other lanes wait for this memory.
	DelaysOthers() bool
}

// holding is the memory of a lane. A command shows its size only when it runs, and nothing may wait while it holds
// memory. So a lane that gets none discards its attempt, waits, and runs again.
type holding struct {
	memory Memory // nil until the lane needs some
	// bytes is the most that the lane has held since it last returned its memory.
	bytes int
	// cached is the size of the workspace's keys, as far as it is known. denied is what the lane must wait for.
	cached, denied int
}

// hold reserves the memory of the attempt, of which cached bytes are the values that it has read. If it returns false,
// the caller must retry.
func (l *Lane) hold(cached int) bool {
	h, reserve := &l.holding, l.executor.cfg.Reserve
	h.cached = cached
	bytes := cached + changeCopies*l.workspace.Bytes() + l.progress.replyBytes
	if bytes <= unreservedBytes || reserve == nil {
		return true
	}
	if h.memory == nil {
		h.memory = reserve()
	}
	h.bytes = max(h.bytes, bytes)
	granted := h.memory.TryGrow(bytes)
	if !granted {
		h.denied = bytes + bytes/2 // a command that is still growing then runs again only a few times
	}
	return granted
}

// awaitMemory precedes an attempt. It gives up the lane's cache if others need the memory, and waits for what the last
// attempt was denied. It returns false if that has not become available.
func (l *Lane) awaitMemory() bool {
	h := &l.holding
	if h.memory == nil {
		return true
	}
	wanted := h.denied
	if wanted == 0 && !h.memory.DelaysOthers() && l.workspace != nil {
		h.memory.Release() // the last attempt may have needed much more than the next one
		h.bytes, h.cached = 0, l.workspace.CachedBytes()
		return true
	}
	l.dropWorkspace()
	h.bytes = wanted
	return wanted == 0 || h.memory.Await(wanted)
}

// dropWorkspace discards the lane's cache, and returns its memory.
func (l *Lane) dropWorkspace() {
	h := &l.holding
	l.workspace, h.bytes, h.cached, h.denied = nil, 0, 0, 0
	if h.memory != nil {
		h.memory.Release()
	}
}
