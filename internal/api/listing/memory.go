package listing

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/store/command/internode"
)

const (
	// recordBytes is the memory of a decoded record, without its key and value.
	recordBytes = 112
	// maxBufferBytes is the most that is reserved for the buffer in which the port encodes a page.
	maxBufferBytes = 32 << 10
	// largeScale is how many usual rounds a large one replaces. A long listing that the shards sort uses those, because
	// each round pays for a visit to every slot.
	largeScale = 8
	// roundBytes is about the most that a round holds if the shards sort.
	roundBytes = roundShares * (internode.PageBytes + internode.PageRecords*recordBytes)
	// largeRoundBytes is the same for a large round. It is used only if the node's budget for replies has room for
	// largeRoundsAtOnce.
	largeRoundBytes   = largeScale * roundBytes
	largeRoundsAtOnce = 4
)

var errNoMemory = katakv.Exhaustedf("this node is busy with large values: try again later, or ask another node")

// memoryState is what a listing knows about a shortage of memory.
type memoryState struct {
	// lacked is the size of a page that was dropped, or zero.
	lacked int
	// waited is set while that page is read again.
	waited bool
}

// readWithMemory reads a page, and reserves its memory. If it must wait for that, it holds nothing meanwhile, and reads
// the page again.
func (l *Listing) readWithMemory(user *access.User) ([]keyrange.Record, *katakv.Error) {
	if len(l.pending) == 0 {
		l.pending, l.pendingBytes = nil, 0
	}
	l.memory = memoryState{}
	l.cfg.Memory.TryResize(l.charge(l.pendingBytes)) // releases the previous page
	page, err := l.readPage(user)
	if l.memory.lacked == 0 {
		return page, err
	}
	l.rewind()
	l.cfg.Memory.Release()
	if l.cfg.Memory.Resize(l.ctx, l.charge(l.memory.lacked), l.cfg.Patience) != nil {
		return nil, errNoMemory
	}
	l.memory.waited = true
	return l.readPage(user)
}

// awaitRound waits for the memory of the next round if the shards must sort it. Such rounds take long, and all listings
// that share a snapshot begin theirs at once. Other rounds are reserved only once their size is known.
func (l *Listing) awaitRound(memory *account.Reservation) *katakv.Error {
	scan := l.newScan()
	if !scan.Sorts(l.cfg.Database) {
		return nil
	}
	err := memory.Resize(l.ctx, roundBytes, l.cfg.Patience)
	if err != nil {
		return errNoMemory
	}
	return nil
}

// reserve sets the memory of the present page. It does not wait. After a wait it succeeds even if the page has grown.
func (l *Listing) reserve(bytes int) *katakv.Error {
	charge := l.charge(bytes)
	if l.memory.waited {
		l.cfg.Memory.Force(max(charge, l.cfg.Memory.Bytes()))
		return nil
	}
	reserved := l.cfg.Memory.TryResize(charge)
	if !reserved {
		l.memory.lacked = bytes
		return errNoMemory
	}
	return nil
}

// reserveLargeRound reserves the memory of a large round in advance, and reports whether there is enough.
func (l *Listing) reserveLargeRound() bool {
	isAmple := !l.memory.waited && l.cfg.Memory.Limit() >= largeRoundsAtOnce*largeRoundBytes
	return isAmple && l.cfg.Memory.TryResize(largeRoundBytes)
}

// charge is at most the whole budget, so that a larger page can still be sent, alone.
func (l *Listing) charge(bytes int) int {
	withBuffer := bytes + min(bytes/2, maxBufferBytes)
	return min(max(withBuffer-account.FreeBytes, 0), l.cfg.Memory.Limit())
}
