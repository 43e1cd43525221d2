package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/standby"
)

// relayedParameter marks a request for a base copy that another node has passed on, and that is not passed on again.
const relayedParameter = "relayed"

// sendChanges answers a standby cluster with the changes up to a new cut.
func (a *authorizer) sendChanges(w http.ResponseWriter, r *http.Request) {
	a.answerStandby(w, r, a.backend.SendChanges)
}

// sendCopy responds to a standby cluster with a base copy, the full data of one shard. A node without a usable replica
// relays the request to the shard's leader, so the standby needs to reach only the nodes that its setting names. A
// quarantined replica is not usable, because its state has diverged. A request is relayed at most once, so it cannot
// loop.
func (a *authorizer) sendCopy(w http.ResponseWriter, r *http.Request) {
	a.answerStandby(w, r, func(ctx context.Context, request *standby.Request, out io.Writer) error {
		t := a.backend.Topology()
		shard, leader := t.ShardAt(request.Slot)
		own, found := shard.ReplicaOn(t.Self)
		local := found && !own.Quarantined || r.URL.Query().Has(relayedParameter)
		if node := t.Map.Node(leader); !local && node != nil {
			return a.relayCopy(r, node.Addresses.HTTP, request, out)
		}
		return a.backend.SendCopy(ctx, request, out)
	})
}

// answerStandby decodes a standby cluster's replication request, and streams what send writes. It withholds users,
// scripts and functions unless the standby's user may read them. An error of send is sent as a message in the stream,
// because the HTTP status may have been sent already.
func (a *authorizer) answerStandby(
	w http.ResponseWriter, r *http.Request, send func(context.Context, *standby.Request, io.Writer) error,
) {
	var request standby.Request
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil || request.Slot >= katakv.SlotCount {
		writeCode(w, katakv.CodeInvalid, "the body must be the request of a standby cluster")
		return
	}
	if a.backend.Topology().Map == nil {
		writeFailure(w, r, router.ErrNoCluster)
		return
	}
	user := auth.UserOf(r.Context())
	// Denied comes from the authenticated user, and overwrites whatever the body claims.
	request.Denied = standby.Denied{
		Users: !user.MayRun("acl|list"), Code: !user.MayRunOnAll("save") && !user.MayRun("function|dump"),
	}
	clearDeadlines(w)
	out := &chunkWriter{w: w}
	if err := send(r.Context(), &request, out); err != nil {
		if message, err := standby.FailureMessage(err).Encode(); err == nil {
			_, _ = out.Write(message) // an error means that the standby has gone
		}
	}
}

// relayCopy forwards a standby cluster's request for a shard's base copy to the leader's node at address, on behalf of
// the same user, and streams the response to out. It marks the request as relayed, so that it is not forwarded again.
func (a *authorizer) relayCopy(r *http.Request, address string, request *standby.Request, out io.Writer) error {
	ctx, allowed := a.peerContext(r)
	body, err := json.Marshal(request)
	if err != nil || !allowed {
		return katakv.Errorf(katakv.CodeNoPermission, "the user has lost the permission for a base copy")
	}
	url := "http://" + address + standby.CopyPath + "?" + relayedParameter
	relayed, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	relayed.Header.Set("Content-Type", "application/json")
	answer, err := peerClient.Do(relayed)
	if err != nil {
		return fmt.Errorf("ask the shard's leader for a base copy: %w", err)
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("ask the shard's leader at %s for a base copy: %s", address, answer.Status)
	}
	return standby.ReadAnswer(answer.Body, standby.WriteTo(out))
}
