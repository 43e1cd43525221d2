package admin

// BusyConnections returns how many connections have a request in progress, without those in spare slots.
func (s *Server) BusyConnections() int {
	s.listener.mu.Lock()
	defer s.listener.mu.Unlock()
	return s.listener.mu.used - s.listener.mu.idle.Len() - s.listener.mu.fresh.Len()
}
