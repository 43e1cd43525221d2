package daemon

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/reconfig"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/placement"
)

// configureMember applies the changes of the configuration to a cluster of several nodes, and then records them. Even
// without changes it needs a quorum, since only that proves the node's users to be current.
func (s *singleStart) configureMember(ctx context.Context, last *reconfig.Record) error {
	var decision *reconfig.Decision
	result, err := mapchange.Commit(ctx, s.node, func(m *placement.Map) (change placement.Change, err error) {
		self := m.Node(s.node.Topology().Self)
		if self == nil {
			return change, errNoMember
		}
		if decision, err = s.mode.shared(m).Decide(m, self, last, rand.Text()); err != nil {
			return change, err
		}
		return decision.Change(auth.NewTokenKey()), nil
	})
	if errors.Is(err, reconfig.ErrOpenCluster) {
		return katakv.Errorf(katakv.CodeTryAgain, "%v", err)
	} else if err != nil {
		return fmt.Errorf("apply the configuration: %w", err)
	}
	if err := s.cfg.record().write(decision.Record); err != nil {
		return err
	}
	if decision.Applied != nil {
		s.logger.Info("applied this node's configuration to the cluster", "items", strings.Join(decision.Applied, ", "))
	}
	if _, err := mapchange.Await(ctx, s.node, result.Epoch); err != nil {
		return err
	}
	if decision.Ignored != nil {
		s.logger.Warn("the cluster differs from this node's configuration, and keeps its values: update the "+
			"configuration, or change the cluster with CONFIG SET or ACL SETUSER",
			"items", strings.Join(decision.Ignored, ", "))
	}
	if !result.Changed() {
		return nil
	}
	return resettingNode{s.node, s.logger}.AwaitEpoch(ctx, result.Epoch)
}

// hasNewPassword reports whether a member under `katakv serve --single` has a password that it must apply or, after
// joining, compare with the cluster's. Otherwise it starts like any node of `katakv serve`, also without a quorum.
func (s *singleStart) hasNewPassword(m *placement.Map, last *reconfig.Record) bool {
	return s.cfg.Listed() && s.cfg.Password != "" &&
		(last == nil || !reflect.DeepEqual(last, s.mode.shared(m).Record(last.Salt)))
}

// warnOfIgnoredPassword warns if the cluster does not accept the password of `katakv serve --single`.
func (s *singleStart) warnOfIgnoredPassword(m *placement.Map) {
	password := s.cfg.Password
	if password != "" && !auth.New(s.logger).Users(m).Default().AcceptsHash(access.Hash([]byte(password))) {
		s.logger.Warn("the configured password is ignored, because the cluster has several nodes: " +
			"change it with CONFIG SET requirepass")
	}
}

// checkReplicas returns a temporary error while writes would reach fewer replicas than min-replicas-to-write demands.
func (s *singleStart) checkReplicas(context.Context) error {
	if redis := s.cfg.Redis; redis != nil && monitoring.SyncedFollowers(s.node.Topology().Map) < redis.MinReplicas {
		return katakv.Errorf(katakv.CodeTryAgain, "min-replicas-to-write %d needs %d nodes with the data: start them",
			redis.MinReplicas, 2*redis.MinReplicas+1)
	}
	return nil
}
