package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/session"
)

// mapTimeout bounds how long one node may take to return the map.
const mapTimeout = time.Second

// clusterInfo is what a node reports about its cluster.
type clusterInfo struct {
	cluster katakv.ClusterID
	routes  *routes // nil on a plain port
}

// fetchClusterInfo fetches the cluster's id and map from the node, in one pipelined round trip. KATA SESSION returns a
// token that contains the id, CLUSTER INFO has the map's epoch, and CLUSTER SLOTS the slot ranges. A plain port rejects
// CLUSTER SLOTS; the result then has no routes.
func (n *node) fetchClusterInfo(ctx context.Context) (clusterInfo, error) {
	answers, err := n.askStatus(ctx, mapTimeout, text("CLUSTER", "SLOTS"))
	if err != nil {
		return clusterInfo{}, err
	}
	token, info, slots := answers[0], answers[1], answers[2]
	isDenied := replyBeginsWith(slots.err, []string{"NOPERM"})
	plain := isPlain(slots.err) || isDenied && n.isStandalone(ctx)
	if isDenied && !plain {
		return clusterInfo{}, fmt.Errorf("ask %s for the map: %w: grant +cluster, or use a plain port",
			n.addr, slots.err)
	}
	if plain {
		info.err, slots.err = nil, nil // a plain port may refuse both
	}
	err = cmp.Or(token.err, info.err, slots.err) // a broken connection returns the same error each time
	if err != nil {
		return clusterInfo{}, fmt.Errorf("ask %s for the map: %w", n.addr, err)
	}
	return n.parseClusterInfo(token.value, info.value, slots.value, plain)
}

// isStandalone recognizes a plain port by HELLO, for a user who may not run CLUSTER.
func (n *node) isStandalone(ctx context.Context) bool {
	answers, err := n.askStatus(ctx, mapTimeout, text("HELLO"))
	isMode := func(v Value) bool { return v.Text() == "standalone" }
	return err == nil && slices.ContainsFunc(answers[len(answers)-1].value.Elems, isMode)
}

// sendProbe makes a round trip whose only purpose is to update the node's health.
func (n *node) sendProbe(ctx context.Context) {
	_, _ = n.askStatus(ctx, max(n.dialTimeout, mapTimeout)) // the pool records a failure
	if n.health.suspect.Load() {
		n.interruptWatches()
	}
}

// askStatus sends KATA SESSION, CLUSTER INFO and more commands, and returns an answer for each. It records whether the
// node is degraded. A plain port answers CLUSTER INFO only after KATA SESSION.
//
// It does not wait for a connection, since calls that hang may hold them all. Its callers run one probe and one fetch
// of the map at most for each node.
func (n *node) askStatus(ctx context.Context, timeout time.Duration, more ...[][]byte) ([]answer, error) {
	n.health.expectAnswer()
	conn, err := n.checkOut(ctx, timeout, false)
	if err != nil {
		return nil, err
	}
	defer n.checkIn(conn)
	commands := append([][][]byte{text("KATA", "SESSION"), text("CLUSTER", "INFO")}, more...)
	for _, args := range commands {
		err = conn.send(args)
		if err != nil {
			return nil, err
		}
	}
	var answers []answer
	conn.exchange(ctx, len(commands), func(value Value, err error) { answers = append(answers, answer{value, err}) })
	token, info := answers[0], answers[1]
	isUnavailable := classify(token.err) != stepDone // for example, the node is still loading
	n.health.degraded.Store(isUnavailable || strings.Contains(info.value.Text(), "cluster_state:fail"))
	return answers, nil
}

// isPlain recognises the reply of a plain port to CLUSTER SLOTS, which is worded as in Redis.
func isPlain(err error) bool {
	var reply *ReplyError
	return errors.As(err, &reply) && strings.Contains(reply.Text, "cluster support disabled")
}

// parseClusterInfo decodes the replies to KATA SESSION (token), CLUSTER INFO (info) and CLUSTER SLOTS (slots) into the
// cluster's id and the routing table. For a plain port it returns only the id, since such a port routes commands
// itself.
func (n *node) parseClusterInfo(token, info, slots Value, plain bool) (clusterInfo, error) {
	cluster, err := session.ClusterOf(token.Bytes)
	if err != nil {
		return clusterInfo{}, fmt.Errorf("the answer of %s to KATA SESSION: %w", n.addr, err)
	}
	if plain {
		return clusterInfo{cluster: cluster}, nil
	}
	ranges, failure := newSlotRanges(slots, n.addr)
	if failure != nil {
		return clusterInfo{}, fmt.Errorf("the cluster's slots from %s: %w", n.addr, failure)
	}
	epoch, failure := epochIn(info.Text())
	if failure != nil {
		return clusterInfo{}, fmt.Errorf("the answer of %s to CLUSTER INFO: %w", n.addr, failure)
	}
	return clusterInfo{cluster: cluster, routes: newRoutes(epoch, ranges)}, nil
}

// epochIn returns the map's epoch from a reply to CLUSTER INFO.
func epochIn(info string) (katakv.Epoch, error) {
	const name = "cluster_current_epoch:"
	for line := range strings.Lines(info) {
		if digits, ok := strings.CutPrefix(line, name); ok {
			n, err := strconv.ParseUint(strings.TrimSpace(digits), 10, 64)
			return katakv.Epoch(n), err
		}
	}
	return 0, errors.New("the reply has no epoch")
}
