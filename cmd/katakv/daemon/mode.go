package daemon

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/reconfig"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/ops/redisdata/bgsave"
	"github.com/katakv/katakv/internal/placement"
)

// mode has the steps of a start in which `katakv serve` and `katakv redis-server` differ.
type mode interface {
	// adjustPort completes the configuration of a Redis port.
	adjustPort(port *server.Config)
	// answerPeers registers the mode's handlers for other nodes, before the node starts.
	answerPeers(n *node.Node)
	// renames returns the renamed commands, or nil.
	renames() *access.Renames
	// configure applies the whole configuration to a cluster of one node. It may be called again after an error.
	configure(ctx context.Context, n *node.Node) error
	// shared returns the part of the configuration that belongs to the cluster with the map m.
	shared(m *placement.Map) *reconfig.Configuration
	// configurePort sets the node's own parameters on a Redis port.
	configurePort(port *server.Server) error
	// announce reports that the ports have started.
	announce(w io.Writer, n *node.Node, ports *openPorts)
	// rdbWriter returns the writer of snapshots.
	rdbWriter(n *node.Node) rdbWriter
	// beginServing is called just before the ports start, and endServing when those that accept writes have closed.
	// It returns the note for [datadir.RecordStop].
	beginServing(ctx context.Context, n *node.Node)
	endServing(n *node.Node, failed bool) string
}

// native is the mode of `katakv serve`.
type native struct {
	cfg    *Config
	logger *slog.Logger
}

func (native) adjustPort(*server.Config) {}

func (native) answerPeers(n *node.Node) {
	answerSavingQueries(n, func(bgsave.Request) bgsave.Report { return bgsave.Report{Role: bgsave.RoleNoFiles} })
}

func (native) renames() *access.Renames { return nil }

func (s native) rdbWriter(n *node.Node) rdbWriter { return rdbWriter{node: n, cfg: s.cfg} }

func (native) beginServing(context.Context, *node.Node) {}

func (native) endServing(*node.Node, bool) string { return "" }

func (native) configurePort(*server.Server) error { return nil }

func (s native) shared(*placement.Map) *reconfig.Configuration {
	c := &reconfig.Configuration{PasswordOnly: true}
	if s.cfg.Password != "" {
		user, _ := access.Default().With(passwordRules(s.cfg.Password)) // these rules cannot fail
		c.Users = []*access.User{user}
	}
	return c
}

// configure applies the password of `katakv serve --single` at startup: it replaces the default user's passwords in the
// cluster map. Without a configured password, the stored ones stay.
func (s native) configure(ctx context.Context, n *node.Node) error {
	if s.cfg.Password == "" {
		return nil
	}
	plan := auth.SetUser(katakv.DefaultUser, passwordRules(s.cfg.Password))
	// With resettingNode, it is only a warning if other nodes do not confirm the committed change.
	if err := auth.New(s.logger).Change(ctx, resettingNode{n, s.logger}, plan, "by", "--single"); err != nil {
		return fmt.Errorf("set the password: %w", err)
	}
	return nil
}

// announce prints the startup message of `katakv serve`: the node's addresses, and whether it is ready, waits for
// leaders, is joining a cluster, or needs the operator to create one.
func (s native) announce(w io.Writer, n *node.Node, ports *openPorts) {
	cfg, a := s.cfg, ports.advertised
	where := fmt.Sprintf("peer %s, cluster %s, plain %s, http %s", a.Peer, a.Cluster,
		cmp.Or(a.Plain, ports.describePlain()), a.HTTP)
	if ports.sentinel != nil {
		where += ", sentinel " + ports.advertisedSentinel
	}
	if m := n.Topology().Map; cfg.Single && m != nil && len(m.Nodes) == 1 {
		announceSingle(w, n, ports, where, cfg)
		return
	}
	if t := n.Topology(); t.Map != nil {
		_, _ = fmt.Fprintf(w, "katakv: node %v of cluster %v listens: %s; waiting for leaders\n",
			t.Self, t.Map.Cluster, where)
		return
	}
	if peers := cfg.Formation.Peers; peers != "" {
		_, _ = fmt.Fprintf(w, "katakv: listens: %s; forming or joining the cluster of %s\n", where, peers)
		return
	}
	if cfg.Join != "" {
		_, _ = fmt.Fprintf(w, "katakv: listens: %s; joining the cluster of %s\n", where, cfg.Join)
		return
	}
	_, _ = fmt.Fprintf(w, "katakv: listens: %s; in no cluster yet: run "+
		"katakv cluster create --peers %s[,...], or start it again with --join HOST:PORT, "+
		"the peer address of a member\n", where, a.Peer)
}
