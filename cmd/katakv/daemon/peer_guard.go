package daemon

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/store/datadir"
)

const (
	// adminCommand is the permission that adding a node requires. A node can grant itself any other, and so can a user
	// who may run this command.
	adminCommand = "acl|setuser"
	// clusterKeyInterval is the time between two attempts to give the cluster a key.
	clusterKeyInterval = time.Second
)

// peerGuard is the [transport.Guard] of a node: it requires a credential of peers whenever clients need one. Members
// have the cluster key from the cluster map. A node without it logs in with its configured password.
type peerGuard struct {
	dataDir        string
	user, password string
	// secured is set if a cluster secret or certificates authenticate every connection already.
	secured bool
	// unformed stands for the cluster map until the node has one. It has the configured password, so that nobody
	// else can make the node a member of a cluster.
	unformed *placement.Map
	auth     *auth.Authenticator

	// node is nil until the data is open.
	node atomic.Pointer[node.Node]
	// derived saves the derivation of certificates for each connection.
	derived atomic.Pointer[derivedKey]
}

// derivedKey is a cluster key with its TLS credentials.
type derivedKey struct {
	key    []byte
	secret *tlsconfig.Secret
}

func newPeerGuard(cfg *Config, logger *slog.Logger) (*peerGuard, error) {
	password, err := cfg.JoinPassword()
	if err != nil {
		return nil, err
	}
	g := &peerGuard{
		dataDir: cfg.Data, user: cfg.User, password: password, secured: cfg.PeersAuthenticate(),
		unformed: &placement.Map{FeatureLevel: katakv.MaxFeatureLevel}, auth: auth.New(logger),
	}
	if password != "" && cfg.IsDefaultUser() {
		g.unformed.Users = []placement.User{*auth.InitialUser(password)}
	}
	return g, nil
}

// clusterMap returns the node's newest cluster map, and whether the node is an active member.
func (g *peerGuard) clusterMap() (m *placement.Map, active bool, err error) {
	if n := g.node.Load(); n != nil && n.Topology().Map != nil {
		return n.Topology().Map, true, nil
	}
	id, m, err := datadir.Peek(g.dataDir)
	return cmp.Or(m, g.unformed), id.Active(), err
}

// Credentials implements [transport.Guard].
func (g *peerGuard) Credentials() transport.Credentials {
	m, active, err := g.clusterMap()
	if err != nil { // the node reports that when it opens its data
		return transport.Credentials{Required: !g.secured}
	}
	anonymous := g.auth.Users(m).Default()
	open := anonymous.NeedsNoPassword() && anonymous.MayRun(adminCommand)
	own := transport.Credentials{
		Cluster: m.Cluster, Key: g.derive(m.TokenKey),
		Required: !open && !g.secured && m.FeatureLevel >= feature.PeerLogins,
	}
	// A member with the key never sends its password: another process may have taken the address of a stopped peer.
	if !active || own.Key == nil {
		own.User, own.Password = g.user, g.password
	}
	return own
}

// derive returns the TLS credentials for a cluster key, or nil without a key.
func (g *peerGuard) derive(key []byte) *tlsconfig.Secret {
	if len(key) == 0 {
		return nil
	}
	if last := g.derived.Load(); last != nil && bytes.Equal(last.key, key) {
		return last.secret
	}
	secret, err := tlsconfig.KeySecret(key)
	invariant.Check(err == nil, "the key of a valid cluster map yields no certificate")
	g.derived.Store(&derivedKey{key, secret})
	return secret
}

// CheckLogin implements [transport.Guard].
func (g *peerGuard) CheckLogin(ctx context.Context, client, name, password string) error {
	m, _, err := g.clusterMap()
	if err != nil {
		return errors.New("that node cannot read its data directory")
	}
	user, err := g.auth.SignIn(ctx, g.auth.Users(m), client, cmp.Or(name, katakv.DefaultUser), []byte(password))
	switch {
	case errors.Is(err, auth.ErrWrong):
		return fmt.Errorf("wrong password, or the user is disabled: %s", transport.LoginAdvice)
	case err != nil:
		return err
	case !user.MayRun(adminCommand):
		return fmt.Errorf("user %s may not add nodes: set KATAKV_USER to one who may run ACL SETUSER", user.Name())
	}
	return nil
}

// ensureClusterKey gives a key to a cluster that has none yet, and returns once there is one or ctx ends. A key that
// came only with the first password would lock out the nodes that are down at that time.
func ensureClusterKey(ctx context.Context, n *node.Node) {
	for {
		m := n.Topology().Map
		switch {
		case m == nil:
		case len(m.TokenKey) > 0:
			return
		case m.FeatureLevel >= feature.PeerLogins:
			_, _ = mapchange.Commit(ctx, n, planClusterKey) // the next round sees the result
		}
		if !n.Doze.Sleep(ctx.Done(), clusterKeyInterval) {
			return
		}
	}
}

func planClusterKey(*placement.Map) (placement.Change, error) {
	return placement.Change{ChangeUsers: &placement.ChangeUsers{TokenKey: auth.NewTokenKey()}}, nil
}
