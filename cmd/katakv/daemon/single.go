package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node"
)

// leaderPollInterval is how often a starting single node checks whether it leads its shards.
const leaderPollInterval = 10 * time.Millisecond

// prepareSingle readies a node that replaces one Redis server. It creates a cluster of one node if necessary, waits
// until all shards have a leader, and calls configure, which sets the users. The client ports start afterwards, so a
// reply to PING means that commands work, and a replaced password is never accepted. It skips configure if the node has
// yet to join a cluster, or if `katakv serve` runs it in a cluster of several nodes.
func prepareSingle(ctx context.Context, n *node.Node, cfg *Config, configure func() error, logger *slog.Logger) error {
	if n.Topology().Map == nil && cfg.FormsAlone() {
		if err := n.Joiner.FormAlone(*cfg.NewCluster); err != nil {
			return fmt.Errorf("create the cluster: %w", err)
		}
	}
	m := n.Topology().Map
	if m == nil {
		return nil
	}
	if len(m.Nodes) > 1 && cfg.Redis == nil { // a restart with outdated settings must not undo a password change
		if cfg.Password != "" && !auth.New(logger).Users(m).Default().AcceptsHash(access.Hash([]byte(cfg.Password))) {
			logger.Warn("the configured password is ignored, because the cluster has several nodes: " +
				"change it with CONFIG SET requirepass")
		}
		return nil
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-n.Failed():
			return err
		case <-clock.After(leaderPollInterval):
		}
		if slices.Contains(n.Topology().Leaders, 0) {
			continue
		}
		err := configure()
		if err == nil || ctx.Err() != nil {
			return nil
		}
		// Other errors are temporary, such as a timeout while the node replays a long log.
		if coded, ok := errors.AsType[*katakv.Error](err); !ok || coded.Code == katakv.CodeInvalid {
			return err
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
