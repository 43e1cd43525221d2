package auth

// Sources returns how many sources of failed attempts are remembered.
func (a *Authenticator) Sources() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.mu.failures)
}
