package daemon

import (
	"context"
	"errors"
	"log/slog"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/placement"
)

var errOpenStandby = errors.New("KATAKV_PASSWORD cannot apply, because a standby has the users of its primary, which " +
	"needs no password: set one there, or remove the variable")

// clusterPassword applies KATAKV_PASSWORD on a node of a cluster. It sets the default user's password if that user
// needs none, or if the variable has changed since the node's last start.
//
// A change counts only if the node has had the variable since it was empty or its cluster open. Otherwise the password
// was set in another way, and the variable may be meant for commands: a typing error must not replace the password.
type clusterPassword struct {
	logger   *slog.Logger
	password string
	record   passwordRecordFile
}

// newClusterPassword returns nil if the node has no such password. A single node applies its own in [singleStart], and
// watch-password-file takes precedence.
func newClusterPassword(cfg *Config, logger *slog.Logger) *clusterPassword {
	if cfg.Single || cfg.WatchPasswordFile != "" || cfg.DefaultPassword() == "" {
		return nil
	}
	return &clusterPassword{logger: logger, password: cfg.DefaultPassword(), record: cfg.passwordRecord()}
}

// applyAfterJoining waits until a node that was empty at its start is a member, and then applies the password. It stops
// the node if that is impossible.
func (p *clusterPassword) applyAfterJoining(ctx context.Context, n *node.Node) {
	if clock.Poll(ctx, resetInterval, func() bool { return n.Topology().Map != nil }) {
		n.Fail(p.apply(ctx, n, true, nil)) // awaitStop reads the node's failures
	}
}

// apply is for a member. If the password must be set, it waits for a quorum, until ctx ends or failed has an error.
func (p *clusterPassword) apply(ctx context.Context, n *node.Node, wasEmpty bool, failed <-chan error) error {
	last, recorded, err := p.record.read()
	if err != nil {
		return err
	}
	hash, m := access.Hash([]byte(p.password)), n.Topology().Map
	changed, isStandby := recorded && last.Hash != hash, m.Settings.Follow != ""
	users := auth.New(p.logger)
	wasOpen := users.Users(m).Default().NeedsNoPassword()
	switch {
	case isStandby && wasOpen:
		return errOpenStandby
	case !isStandby && (wasOpen || changed):
		err = p.commit(ctx, n, users, changed, failed)
	}
	if err != nil || ctx.Err() != nil {
		return err
	}
	if !users.Users(n.Topology().Map).Default().AcceptsHash(hash) {
		p.logger.Warn("the cluster keeps its password, which was set in another way and differs from " +
			"KATAKV_PASSWORD: correct the variable, or change the password with CONFIG SET requirepass")
	}
	startsToControl := !recorded && (wasEmpty || wasOpen)
	if startsToControl || changed {
		return p.record.write(passwordRecord{Hash: hash})
	}
	return nil
}

// commit sets the password, and retries until that succeeds. Unless replace is set, a password that another node or an
// operator has set meanwhile stays.
func (p *clusterPassword) commit(
	ctx context.Context, n *node.Node, users *auth.Authenticator, replace bool, failed <-chan error,
) error {
	plan := func(current *auth.Users) ([]placement.UserChange, error) {
		if !replace && !current.Default().NeedsNoPassword() {
			return nil, nil
		}
		return auth.SetUser(katakv.DefaultUser, passwordRules(p.password))(current)
	}
	for logged := ""; ; {
		err := users.Change(ctx, resettingNode{n, p.logger}, plan, "by", "KATAKV_PASSWORD")
		if err == nil || ctx.Err() != nil {
			return nil
		}
		if err.Error() != logged {
			logged = err.Error()
			p.logger.Warn("KATAKV_PASSWORD cannot be applied yet", "error", err)
		}
		select {
		case failure := <-failed:
			return failure
		case <-clock.After(resetInterval):
		}
	}
}

// passwordRules returns the rules of ACL SETUSER that replace all passwords of a user.
func passwordRules(password string) [][]byte {
	return [][]byte{[]byte("resetpass"), []byte(">" + password)}
}
