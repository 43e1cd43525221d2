package client

import (
	"fmt"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/session"
)

// Session remembers what its commands have written and read. Its reads reflect all of that, whichever replica answers:
// a session reads its own writes and never sees a key go back. It has the commands of a [Client]; reads are of level
// session unless an option sets another level. Commands returned by With belong to the same session.
//
// A Session is no connection: it costs some memory and need not be closed. It may be used from any goroutine. Its token
// carries it to other processes.
type Session struct {
	// Commands are those of the client, in this session.
	Commands

	mu struct {
		sync.Mutex
		seen session.Session
	}
}

// NewSession returns an empty session.
func (c *Client) NewSession() *Session {
	s := &Session{Commands: c.Commands}
	s.set.session = s
	s.set.read, s.set.readChosen = katakv.Consistency{Level: katakv.LevelSession}, true
	return s
}

// ParseSession returns the session of a token. It refuses tokens that are damaged or belong to another cluster.
func (c *Client) ParseSession(token string) (*Session, error) {
	s := c.NewSession()
	if err := s.Merge(token); err != nil {
		return nil, err
	}
	return s, nil
}

// Token returns the session as text: some twenty characters, and four to ten for each shard used. Any node and any
// process accepts it, any number of times and across restarts: in [Client.ParseSession], and in KATA SESSION of any
// Redis client.
func (s *Session) Token() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.seen.Token(s.client.cluster)
}

// Merge adds what the session of a token has seen.
func (s *Session) Merge(token string) error {
	other, err := session.Parse([]byte(token), s.client.cluster)
	if err != nil {
		return fmt.Errorf("merge sessions: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.seen.Merge(other)
	return nil
}

// observe advances the session to the log index at which each shard answered, and to the epoch of the node's cluster
// map. Later reads carry these in the session token, so that no replica answers from an older state. It does nothing on
// a nil session.
func (s *Session) observe(served []katakv.Served, epoch katakv.Epoch) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, answer := range served {
		s.mu.seen.See(answer)
	}
	s.mu.seen.SeeEpoch(epoch)
}
