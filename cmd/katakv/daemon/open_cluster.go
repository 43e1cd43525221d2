package daemon

import (
	"context"
	"errors"
	"log/slog"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/placement"
)

var errOpenStandby = errors.New("KATAKV_PASSWORD cannot apply, because a standby has the users of its primary, which " +
	"needs no password: set one there, or remove the variable")

// clusterPassword returns the password that a node of a cluster gives to the default user, or "". A single node applies
// its password in [singleStart], and watch-password-file takes precedence.
func (c *Config) clusterPassword() string {
	if c.Single || c.WatchPasswordFile != "" {
		return ""
	}
	return c.DefaultPassword()
}

// protectOpenCluster gives a password to the default user, if that user needs none. It waits for a quorum, until ctx
// ends or failed has an error. It does nothing if password is empty or the node is no member.
func protectOpenCluster(
	ctx context.Context, n *node.Node, password string, failed <-chan error, logger *slog.Logger,
) error {
	users, logged := auth.New(logger), ""
	for password != "" && ctx.Err() == nil {
		m := n.Topology().Map
		if m == nil || !users.Users(m).Default().NeedsNoPassword() {
			break
		}
		if m.Settings.Follow != "" {
			return errOpenStandby
		}
		err := users.Change(ctx, resettingNode{n, logger}, firstPassword(password), "by", "KATAKV_PASSWORD")
		if err == nil {
			break
		}
		if err.Error() != logged {
			logged = err.Error()
			logger.Warn("KATAKV_PASSWORD cannot be applied yet", "error", err)
		}
		select {
		case failure := <-failed:
			return failure
		case <-clock.After(resetInterval):
		}
	}
	return nil
}

// firstPassword returns the plan that sets the default user's password, unless another node has been faster.
func firstPassword(password string) auth.Plan {
	return func(users *auth.Users) ([]placement.UserChange, error) {
		if !users.Default().NeedsNoPassword() {
			return nil, nil
		}
		return auth.SetUser(katakv.DefaultUser, passwordRules(password))(users)
	}
}

// passwordRules returns the rules of ACL SETUSER that replace all passwords of a user.
func passwordRules(password string) [][]byte {
	return [][]byte{[]byte("resetpass"), []byte(">" + password)}
}
