package pubsub

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/command"
)

// A push is encoded when it is queued, but one that is held back is sent after later replies. Those may have changed
// the protocol, or have ended its subscription. A RESP2 client would then take it for the reply to its next command.

// MustPrecede reports whether pushes are held back that must be sent before a command runs. The connection must then
// pass its replies so far to Reply.
func (c *Client) MustPrecede(spec *command.Spec) bool {
	s := c.subscriber.Load()
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch spec.FullName() {
	case "hello", "reset":
		return s.holding || s.publishing // a push may still arrive before the command runs
	case "unsubscribe", "punsubscribe", "sunsubscribe":
		return len(s.held) > 0 // sending replies ends a shared sync, and these commands are common in pipelines
	}
	return false
}

// setProtocolLocked changes the protocol of pushes, and holds them back until the reply that announces the change is
// queued. Only a HELLO inside a transaction finds held pushes, which follow the reply to EXEC.
func (s *subscriber) setProtocolLocked(protocol int) {
	if protocol == s.protocol {
		return
	}
	s.protocol, s.holding = protocol, true
	held := s.held
	s.held = nil
	s.releaseLocked(held)
	for _, push := range held {
		if converted := convertPush(push.data, protocol); converted != nil {
			s.enqueueLocked(&output{data: converted, tail: push.tail})
		}
	}
}

// convertPush returns an encoded push in the other protocol, or nil if that has no such message. It leaves its argument
// unchanged, which other subscribers may share.
func convertPush(push []byte, protocol int) []byte {
	const array, pushed = '*', '>'
	// Only the messages of CLIENT TRACKING have two elements.
	isTracking := bytes.HasPrefix(push, []byte(">2\r\n"))
	switch {
	case protocol == resp.Protocol3 && push[0] == array:
		return slices.Concat([]byte{pushed}, push[1:])
	case protocol == resp.Protocol2 && isTracking:
		return nil
	case protocol == resp.Protocol2 && push[0] == pushed:
		return slices.Concat([]byte{array}, push[1:])
	}
	return push // a line of MONITOR is the same in both
}
