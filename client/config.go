package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"
)

// Limits and defaults of a [Client].
const (
	// DefaultCallTimeout ends a call whose context has no deadline. It is longer than any failover, retries included.
	DefaultCallTimeout = 30 * time.Second

	// MaxCallTimeout ends every call, whatever its context allows. Retries of a write are safe only while the cluster
	// remembers its request id: for ten minutes by the cluster's own clock, which may run twice as fast as the
	// client's.
	MaxCallTimeout = 4 * time.Minute

	// DefaultAttemptTimeout ends one attempt of a command that can be retried. It is longer than a busy node takes, and
	// is how long a node that begins to hang delays the calls under way. Later calls avoid that node.
	DefaultAttemptTimeout = 2 * time.Second

	// DefaultMaxConns bounds the connections to one node. More concurrent commands are better sent as a batch.
	DefaultMaxConns = 32

	// maxAddresses bounds Config.Addresses. A few are enough: the client learns the others from the map.
	maxAddresses = 1024
)

// Config says how to reach a cluster. Only Addresses must be set.
type Config struct {
	// Addresses are ports of some nodes, "host:port". One is enough; with more, Open succeeds while a node is down.
	// Prefer cluster ports: the client then learns all nodes and sends each command to the right one. With plain ports
	// it uses only the addresses listed here, whose nodes forward commands. All must be of one kind.
	Addresses []string

	// CallTimeout ends a call whose context has no deadline. The time for which a blocking command waits for elements
	// does not count. Zero means [DefaultCallTimeout]. At most [MaxCallTimeout], which also limits contexts with a
	// later deadline.
	CallTimeout time.Duration

	// AttemptTimeout ends one attempt of a command that can be retried. It doubles after each attempt that timed out,
	// so that large values arrive over slow networks too. Zero means [DefaultAttemptTimeout].
	AttemptTimeout time.Duration

	// MaxConns bounds the connections to each node; further calls wait for one. Blocking commands, such as
	// [Commands.BLPop], have as many connections of their own, and the client's checks of the node up to two. Zero
	// means [DefaultMaxConns].
	MaxConns int

	// TLS, if set, makes all connections use TLS. User and Password authenticate each connection; see [Options].
	TLS            *tls.Config
	User, Password string

	// Options apply to every call that does not override them; see [Commands.With].
	Options []Option
}

// check fills in defaults and refuses invalid settings.
func (c *Config) check() error {
	if len(c.Addresses) == 0 {
		return errors.New("no addresses: name the cluster port of at least one node")
	}
	if len(c.Addresses) > maxAddresses {
		return fmt.Errorf("%d addresses: name at most %d, the others are found", len(c.Addresses), maxAddresses)
	}
	for _, addr := range c.Addresses {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return fmt.Errorf("address %q: %w: write host:port", addr, err)
		}
	}
	if c.CallTimeout == 0 {
		c.CallTimeout = DefaultCallTimeout
	}
	if c.AttemptTimeout == 0 {
		c.AttemptTimeout = DefaultAttemptTimeout
	}
	if c.MaxConns == 0 {
		c.MaxConns = DefaultMaxConns
	}
	switch {
	case c.CallTimeout < 0 || c.CallTimeout > MaxCallTimeout:
		return fmt.Errorf("a call timeout of %v: choose more than zero and at most %v", c.CallTimeout, MaxCallTimeout)
	case c.AttemptTimeout < 0:
		return fmt.Errorf("an attempt timeout of %v: choose more than zero", c.AttemptTimeout)
	case c.MaxConns < 0:
		return fmt.Errorf("at most %d connections: choose more than zero", c.MaxConns)
	}
	return nil
}
