package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/raft/wire"
)

// ErrOnlySnapshots says that no listed node belongs to a cluster, and that this one has a snapshot of one.
var ErrOnlySnapshots = errors.New("this node has only a snapshot of its cluster, and no peer is a member any more. " +
	"The snapshot may lack later writes, so it was not loaded")

// Startup decides whether a node with [Options.Listed] may open its data. Until then the process answers status
// requests with Own.
type Startup struct {
	Peers []string
	// Self is this node's address in Peers. If it is empty, Step finds it.
	Self string
	Own  *wire.NodeStatus
	// HadConflict is set if the node has stopped with a [ConflictError]. The other node has probably stopped too, so
	// its silence proves nothing.
	HadConflict bool
}

// Step asks all peers, and returns [Done], or [Wait] or [Stop] with the reason. After Done, a node with files loads
// them as a cluster of one node, and an empty one goes on with a [Former].
func (s *Startup) Step(ctx context.Context, ask Ask) (Action, error) {
	found := survey(ctx, ask, s.Peers)
	silent := errors.Join(found.ambiguous, found.silent)
	if err := s.findSelf(found.answered); err != nil {
		return Wait, errors.Join(err, silent)
	}
	isSelf := func(c candidate) bool { return c.status.Starting == s.Own.Starting }
	others := slices.DeleteFunc(found.relevant(s.Own.Cluster), isSelf)
	if err := findConflict(candidate{s.Self, s.Own}, others, s.Peers); err != nil {
		// If the copies kept stopping, they might never all answer at the same time.
		conflict, _ := errors.AsType[*ConflictError](err)
		if conflict.undecided && s.HadConflict {
			return Wait, errors.Join(err, silent)
		}
		return Stop, err
	}
	var missing []string
	for _, peer := range s.Peers {
		known := func(c candidate) bool { return c.peer == peer && c.isKnown() }
		if peer != s.Self && !slices.ContainsFunc(others, known) {
			missing = append(missing, peer)
		}
	}
	var purpose string
	switch {
	case s.Own.Files:
		purpose = "before Redis's files are loaded, because one may have later data"
	case s.Own.Snapshot != 0 && !slices.ContainsFunc(others, func(c candidate) bool { return c.status.Active }):
		if missing == nil {
			return Stop, ErrOnlySnapshots
		}
		purpose = "unless one is a member, because this node has only a snapshot"
	case s.HadConflict:
		purpose = "because one had other data at the last start"
	}
	if purpose == "" || missing == nil {
		return Done, nil
	}
	return Wait, errors.Join(fmt.Errorf("every peer must answer %s: waiting for %s", purpose,
		strings.Join(missing, ", ")), silent)
}

// isKnown reports whether the answer settles what the peer's volume holds. A process that has not opened its data may
// yet find damaged files there, and a stale DNS record may lead to another node.
func (c candidate) isKnown() bool {
	s := c.status
	return s.Active || s.Snapshot != 0 || s.Starting == "" && s.Addresses.Peer == c.peer
}

// findSelf sets Self to the address at which this process has answered. It prefers one that leads to no other node.
func (s *Startup) findSelf(answered []candidate) error {
	if s.Self != "" {
		return nil
	}
	var names []string
	shared := map[string]bool{}
	for _, c := range answered {
		if c.status.Starting == s.Own.Starting {
			names = append(names, c.peer)
		} else {
			shared[c.peer] = true
		}
	}
	exclusive := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return shared[name] })
	if len(exclusive) > 0 {
		names = exclusive
	}
	switch len(names) {
	case 0:
		return fmt.Errorf("none of %s leads to this node: list it, or set KATAKV_ADVERTISE_PEER to its entry if it "+
			"cannot reach its own address", strings.Join(s.Peers, ","))
	case 1:
		s.Self = names[0]
		return nil
	}
	return fmt.Errorf("%s lead to this node: list each node once, under a name that no other node shares",
		strings.Join(names, " and "))
}
