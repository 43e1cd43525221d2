package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// findings are the answers of a peer list to a status request.
type findings struct {
	// answered has an element for each node behind each name.
	answered []candidate
	// silent is the error of a peer that has not answered, and ambiguous an [AmbiguousError]. Both may be nil.
	silent, ambiguous error
}

func survey(ctx context.Context, ask Ask, peers []string) (f findings) {
	answers, errs := ask(ctx, peers, slices.Repeat([]wire.Message{&wire.NodeStatusRequest{}}, len(peers)))
	for i, peer := range peers {
		status, ok := answers[i].(*wire.NodeStatus)
		several, ambiguous := errors.AsType[*AmbiguousError](errs[i])
		switch {
		case ambiguous:
			f.ambiguous = several
			for _, node := range several.nodes {
				f.answered = append(f.answered, candidate{peer, node})
			}
		case errs[i] != nil:
			f.silent = errs[i]
		case !ok:
			f.silent = fmt.Errorf("node at %s answered %T instead of its status", peer, answers[i])
		default:
			f.answered = append(f.answered, candidate{peer, status})
		}
	}
	return f
}

// relevant returns the answers that concern a node of a cluster, which may be zero. Once a name is ambiguous, a node
// outside that cluster may belong to another deployment.
func (f findings) relevant(cluster katakv.ClusterID) []candidate {
	return slices.DeleteFunc(slices.Clone(f.answered), func(c candidate) bool {
		return f.ambiguous != nil && (cluster == 0 || c.status.Cluster != cluster)
	})
}

// SharesNames reports whether a name of a peer list leads to several nodes.
func SharesNames(ctx context.Context, ask Ask, peers []string) bool {
	return survey(ctx, ask, peers).ambiguous != nil
}
