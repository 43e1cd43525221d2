package reactor_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/wire"
)

// replyingHost can only send.
type replyingHost struct {
	reactor.Host
	sent     wire.Message
	topology router.Topology
}

func (h *replyingHost) Topology() *router.Topology { return &h.topology }

func (h *replyingHost) Send(_ katakv.NodeID, m wire.Message) bool {
	h.sent = m
	return true
}

func TestInvalidForwardIsOnlyAnswered(t *testing.T) {
	h, err := &replyingHost{}, katakv.Errorf(katakv.CodeInvalid, "unknown command")
	reactor.New(h, nil, reactor.Locks{}).Receive(2, &wire.Forward{ID: 7, Invalid: err})
	if reply, ok := h.sent.(*wire.ForwardReply); !ok || reply.ID != 7 || reply.Err != err {
		t.Errorf("got %+v, want the error as the reply to forward 7", h.sent)
	}
}
