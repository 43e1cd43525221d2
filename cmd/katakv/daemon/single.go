package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node"
)

const (
	// leaderPollInterval is how often a starting single node checks whether it leads its shards.
	leaderPollInterval = 10 * time.Millisecond
	// A start that takes longer than slowStart, more than an election, may be waiting for the operator. It logs why,
	// and from then on checks only every slowPollInterval.
	slowStart, slowPollInterval = 3 * time.Second, 200 * time.Millisecond
)

var (
	errNoMember = katakv.Errorf(katakv.CodeTryAgain, "it is not a member of a cluster yet")
	errNoLeader = katakv.Errorf(katakv.CodeTryAgain, "there is no leader, which needs a majority of the nodes")
)

// singleStart starts a node that replaces one Redis server, alone or as one of several.
type singleStart struct {
	node   *node.Node
	cfg    *Config
	mode   mode
	logger *slog.Logger
}

// run starts the node, creates a cluster of one node if necessary, waits until all shards have a leader, and applies
// the configuration. The client ports start afterwards, so a reply to PING means that commands work, and a replaced
// password is never accepted. It returns nil if ctx ends.
func (s *singleStart) run(ctx context.Context) error {
	n, admitJoins := s.node, func() {}
	if m := n.Topology().Map; m == nil { // a record would be from another membership
		if err := os.RemoveAll(string(s.cfg.record())); err != nil {
			return err
		}
	} else if len(m.Nodes) == 1 { // other nodes would serve with the previous configuration
		admitJoins = n.Changes.HoldJoins()
	}
	n.Start()
	if s.cfg.Listed() {
		n.Steering.LogTolerance(n.Doze)
	}
	n.Changes.CatchUp(ctx)
	if n.Topology().Map == nil && s.cfg.FormsAlone() {
		if err := n.Joiner.FormAlone(*s.cfg.NewCluster); err != nil {
			return fmt.Errorf("create the cluster: %w", err)
		}
	}
	if err := s.retry(ctx, s.configure); err != nil || ctx.Err() != nil {
		return err
	}
	admitJoins()
	return s.retry(ctx, s.checkReplicas)
}

// configure makes one attempt to apply the configuration.
func (s *singleStart) configure(ctx context.Context) error {
	last, err := s.cfg.record().read()
	if err != nil {
		return err
	}
	t := s.node.Topology()
	alone := t.Map != nil && len(t.Map.Nodes) == 1
	switch {
	case s.cfg.Redis == nil && !alone && !s.hasNewPassword(t.Map, last):
		if t.Map != nil {
			s.warnOfIgnoredPassword(t.Map)
		}
	case t.Map == nil:
		return errNoMember
	case slices.Contains(t.Leaders, 0):
		return errNoLeader
	// Without a peer list, an earlier release has applied the whole configuration at each start, and left no record.
	case alone, last == nil && s.cfg.FormsAlone():
		if err := s.mode.configure(ctx, s.node); err != nil || ctx.Err() != nil {
			return err
		}
	default:
		return s.configureMember(ctx, last)
	}
	err = s.cfg.record().replace(s.mode.shared(s.node.Topology().Map))
	if err != nil && !s.cfg.Listed() { // such a node also starts on a full disk
		s.logger.Warn(err.Error())
		return nil
	}
	return err
}

// retry repeats a step until it succeeds or fails for good, the node fails, or ctx ends.
func (s *singleStart) retry(ctx context.Context, step func(context.Context) error) error {
	began, pause, logged := clock.Monotonic(), leaderPollInterval, ""
	for {
		err := step(ctx)
		if err == nil || ctx.Err() != nil {
			return nil
		}
		// Other errors are temporary, such as a timeout while the node replays a long log.
		coded, ok := errors.AsType[*katakv.Error](err)
		if !ok || coded.Code == katakv.CodeInvalid {
			return err
		}
		if clock.Monotonic()-began > slowStart && coded.Message != logged && !s.cfg.StandsAlone() {
			pause, logged = slowPollInterval, coded.Message
			s.logger.Warn("this node does not serve clients yet", "reason", logged)
		}
		select {
		case <-ctx.Done():
			return nil
		case err := <-s.node.Failed():
			return err
		case <-clock.After(pause):
		}
	}
}

// announceSingle writes the addresses of a single node, and who may connect.
func announceSingle(w io.Writer, n *node.Node, ports *openPorts, where string, cfg *Config) {
	user := n.Topology().Map.User(katakv.DefaultUser)
	clients := "No password is set."
	switch {
	case cfg.Password != "":
		clients = "Clients must authenticate."
	case user != nil && !user.AnyPassword:
		clients = "Clients must authenticate with the stored password. Set KATAKV_PASSWORD to replace it."
	case cfg.Protected():
		clients += " Remote clients are refused: set KATAKV_PASSWORD, or KATAKV_INSECURE_LISTEN=true in a " +
			"trusted network."
	}
	_, _ = fmt.Fprintf(w, "katakv: single node with data in %s listens: %s\n"+
		"katakv: Ready to accept connections on %s. %s\n", cfg.Data, where, ports.describePlain(), clients)
}
