package engine

import "sync"

// Shared is a [Snapshot] with several users, which may read it concurrently. The last Close releases it.
type Shared struct {
	Snapshot

	mu    sync.Mutex
	users int
}

// Share takes over a snapshot. The caller is its first user.
func Share(s Snapshot) *Shared { return &Shared{Snapshot: s, users: 1} }

// Borrow adds a user, who must close the result. Only a user may call it.
func (s *Shared) Borrow() Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users++
	return s
}

// ScanSkipping implements [Skipper].
func (s *Shared) ScanSkipping(span Span, visit func(key, value []byte) bool, skip Skip) error {
	return ScanSkipping(s.Snapshot, span, visit, skip)
}

// Close ends one use.
func (s *Shared) Close() error {
	s.mu.Lock()
	s.users--
	isLast := s.users == 0
	s.mu.Unlock()
	if !isLast {
		return nil
	}
	return s.Snapshot.Close()
}
