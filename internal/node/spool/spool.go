package spool

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
)

// offerLife is how long a reply waits to be claimed. The client's node first waits for the other reads of the batch,
// for up to a minute.
const offerLife = 90 * time.Second

// Config connects a spool to its node.
type Config struct {
	// MemoryBytes is how much is kept in memory. The rest goes to a file in Dir, whose disk has SpareBytes for it.
	MemoryBytes int
	Dir         string
	SpareBytes  func() int64
	// Boot makes ids differ from those before a restart.
	Boot katakv.BootID
	// Timeout is how long another node may take to send a page.
	Timeout time.Duration
	Self    func() katakv.NodeID
	// Suspected reports whether the failure detector suspects a node.
	Suspected func(katakv.NodeID) bool
	// Relieved is called when the spool is no longer [Spool.Congested].
	Relieved func()
	// Send and Go must not block, and return false if they drop the message or the function.
	Send func(katakv.NodeID, wire.Message) bool
	Go   func(func()) bool
}

// Spool holds the large replies of a node.
type Spool struct {
	ctx      context.Context
	cfg      Config
	blocks   blocks
	expected expectedSpills
	mu       struct {
		sync.Mutex
		lastID  command.SpoolID
		offers  map[command.SpoolID]offer
		awaited map[pageName]chan<- []byte
		// windows has a token for each page that a node was asked for.
		windows map[katakv.NodeID]chan struct{}
	}
}

// offer is a reply that no connection has claimed yet.
type offer struct {
	body   *buffer
	expiry *time.Timer
}

// New returns an empty spool. ctx ends its waits for other nodes.
func New(ctx context.Context, cfg Config) *Spool {
	s := &Spool{ctx: ctx, cfg: cfg}
	s.blocks.cfg, s.mu.lastID = &s.cfg, command.SpoolID(cfg.Boot.Numbers())
	s.mu.offers, s.mu.awaited = make(map[command.SpoolID]offer), make(map[pageName]chan<- []byte)
	s.mu.windows = make(map[katakv.NodeID]chan struct{})
	return s
}

// Bytes returns how much memory and disk space the spool takes.
func (s *Spool) Bytes() int64 {
	s.blocks.mu.Lock()
	defer s.blocks.mu.Unlock()
	return int64(s.blocks.mu.memoryBytes) + s.blocks.mu.fileBytes
}

func (s *Spool) newBuffer() *buffer { return &buffer{from: &s.blocks} }

func (s *Spool) newID() command.SpoolID {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.lastID++
	return s.mu.lastID
}

// offer keeps a reply for offerLife.
func (s *Spool) offer(id command.SpoolID, body *buffer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.offers[id] = offer{body, clock.AfterFunc(offerLife, func() { s.take(id).release() })}
}

// take gives an offered reply to the caller, or returns nil. It may wait for the disk.
func (s *Spool) take(id command.SpoolID) *buffer {
	s.mu.Lock()
	o, found := s.mu.offers[id]
	delete(s.mu.offers, id)
	s.mu.Unlock()
	if !found {
		return nil
	}
	if o.expiry.Stop(); o.body.stored != nil {
		<-o.body.stored
	}
	if o.body.size == 0 {
		return nil
	}
	return o.body
}
