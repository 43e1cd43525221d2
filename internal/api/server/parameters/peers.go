package parameters

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/activity"
)

// A client of the plain port believes in one server, and its next connection may reach any node. So CONFIG SET passes
// the values that are not in the cluster map on to the other nodes. They keep them until they restart, which is why a
// node that is down needs none.

// peerTimeout is how long CONFIG SET waits for other nodes. It is below the read timeouts of common clients.
const peerTimeout = time.Second

// peerQuery and peerResponse are the bodies of [activity.QueryParameters].
type (
	peerQuery struct {
		Kind   activity.QueryKind
		Values map[string]string
	}
	// peerResponse is empty after a success. It also is from an older node, which restarts soon for its upgrade.
	peerResponse struct{ Refusal string }
)

// setOnPeers sets values, which this node has accepted, on the other nodes.
func (t *Table) setOnPeers(values map[string]string) *katakv.Error {
	if t.config.Peers == nil || len(values) == 0 {
		return nil
	}
	peers, q := t.config.Peers(), peerQuery{Kind: activity.QueryParameters, Values: values}
	for i, response := range activity.AskAll[peerResponse](t.config.Context, t.config.Hub, peers, q, peerTimeout) {
		if response == nil {
			response = &peerResponse{Refusal: "it does not answer: retry"}
		}
		if response.Refusal != "" {
			return katakv.Errorf(katakv.CodeUnknown, "CONFIG SET has changed some nodes, but not %v: %s",
				peers[i], response.Refusal)
		}
	}
	return nil
}

// answerPeer sets the values of another node's CONFIG SET, all or none.
func (t *Table) answerPeer(_ context.Context, q peerQuery) *peerResponse {
	var c change
	for _, name := range slices.Sorted(maps.Keys(q.Values)) {
		value := q.Values[name]
		if t.stageIgnored(&c, name, value) {
			continue
		}
		err := t.stage(&c, name, value)
		if err != nil {
			return &peerResponse{Refusal: fmt.Sprintf("%s: %v", name, err)}
		}
	}
	t.applyLocal(&c)
	return new(peerResponse)
}
