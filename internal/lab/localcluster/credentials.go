package localcluster

import (
	"context"
	"fmt"

	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/datadir"
)

// login returns the credentials with which nodes join the cluster.
func (c *Cluster) login() transport.Credentials {
	return transport.Credentials{User: c.options.User, Password: c.options.Password}
}

// owner returns a client with the cluster key from the nodes' data, so that a cluster resumes without its password.
func (c *Cluster) owner() transport.Client {
	own := c.login()
	for _, n := range c.Nodes {
		_, m, _ := datadir.Peek(n.Data) // the node reports a damaged directory
		if m != nil && len(m.TokenKey) > 0 {
			own.Key, _ = tlsconfig.KeySecret(m.TokenKey) // the key of a valid map is long enough
			break
		}
	}
	return transport.Client{Dial: c.client.Dial, Credentials: func() transport.Credentials { return own }}
}

// checkLogin returns an error if the cluster would refuse a new node, which would then retry forever.
func (c *Cluster) checkLogin(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, n := range c.Nodes {
		answer, _ := c.client.Ask(ctx, n.Peer, &wire.NodeStatusRequest{}) // the node may be down
		status, ok := answer.(*wire.NodeStatus)
		switch {
		case !ok || !status.Active:
		case len(status.Map) == 0:
			return fmt.Errorf("the cluster admits a new node only with a password: %s", transport.LoginAdvice)
		default:
			return nil
		}
	}
	return nil
}
