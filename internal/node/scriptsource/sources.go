package scriptsource

import (
	"bytes"
	"container/list"
	"hash/maphash"
	"sync"
)

const (
	// DefaultMaxBytes is the size of the cache on a node that has the memory: thousands of scripts of the usual size.
	DefaultMaxBytes = 32 << 20
	// entryBytes is about what a script takes in addition to its source: its entry, its hash, and its places in two
	// maps and a list.
	entryBytes = 320
)

// knownScript is an immutable script in the cache.
type knownScript struct {
	source       []byte
	hash         string
	needsIndexes bool
}

// sources holds scripts up to a number of bytes, and evicts the least recently used. It is safe for concurrent use.
//
// A script begins in the segment sent, and moves to called when it is first asked for by its hash. Eviction takes from
// the larger segment. So an application that writes values into the text of its EVAL, at whatever rate, cannot displace
// the scripts that other clients call with EVALSHA, as long as those fill at most half of the cache.
type sources struct {
	maxBytes int
	seed     maphash.Seed

	mu struct {
		sync.Mutex
		byHash map[string]*entry
		// byChecksum spares EVAL the SHA-1. Of scripts with equal checksums it has at most one.
		byChecksum   map[uint64]*entry
		sent, called segment
	}
}

// segment lists entries, the most recently used first.
type segment struct {
	entries list.List
	bytes   int
}

// entry is a script and its place in [sources].
type entry struct {
	knownScript
	checksum uint64
	segment  *segment
	element  *list.Element
}

func newSources(maxBytes int) *sources {
	s := &sources{maxBytes: maxBytes, seed: maphash.MakeSeed()}
	s.clear()
	return s
}

// byHash returns the script with a SHA-1, or nil. That counts as a use.
func (s *sources) byHash(hash []byte) *knownScript {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.mu.byHash[string(hash)]
	if e == nil {
		return nil
	}
	e.moveToFront(&s.mu.called)
	return &e.knownScript
}

// bySource returns the script with this text, or nil. That counts as a use.
func (s *sources) bySource(source []byte) *knownScript {
	checksum := maphash.Bytes(s.seed, source)
	s.mu.Lock()
	e := s.mu.byChecksum[checksum]
	if e != nil {
		e.moveToFront(e.segment)
	}
	s.mu.Unlock()
	if e == nil || !bytes.Equal(e.source, source) {
		return nil
	}
	return &e.knownScript
}

// add adds a script, unless it is there, and evicts others to make room for it.
func (s *sources) add(known knownScript) {
	e := &entry{knownScript: known, checksum: maphash.Bytes(s.seed, known.source)}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.byHash[e.hash] != nil {
		return
	}
	for len(s.mu.byHash) > 0 && s.mu.sent.bytes+s.mu.called.bytes+e.bytes() > s.maxBytes {
		s.evictLocked()
	}
	s.mu.byHash[e.hash], s.mu.byChecksum[e.checksum] = e, e
	e.link(&s.mu.sent)
}

// evictLocked removes the least recently used script of the larger segment.
func (s *sources) evictLocked() {
	larger := &s.mu.sent
	if s.mu.called.bytes > larger.bytes {
		larger = &s.mu.called
	}
	e := larger.entries.Back().Value.(*entry)
	e.unlink()
	delete(s.mu.byHash, e.hash)
	delete(s.mu.byChecksum, e.checksum)
}

func (s *sources) len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.mu.byHash)
}

func (s *sources) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.byHash, s.mu.byChecksum = make(map[string]*entry), make(map[uint64]*entry)
	s.mu.sent, s.mu.called = segment{}, segment{}
}

func (e *entry) bytes() int { return cap(e.source) + entryBytes }

// moveToFront makes e the most recently used entry of a segment, which may be its own.
func (e *entry) moveToFront(target *segment) {
	if target == e.segment {
		target.entries.MoveToFront(e.element)
		return
	}
	e.unlink()
	e.link(target)
}

func (e *entry) link(target *segment) {
	e.segment, e.element = target, target.entries.PushFront(e)
	target.bytes += e.bytes()
}

func (e *entry) unlink() {
	e.segment.entries.Remove(e.element)
	e.segment.bytes -= e.bytes()
}
