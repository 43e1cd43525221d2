package transport

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/raft/wire"
)

// A cluster whose clients need a password demands a credential on its peer port too. Members prove to each other that
// they have the cluster key. A process without the key, such as a node that wants to join, logs in as a user:
//
//	dialer                         acceptor
//	Hello, with Authenticates  ->
//	                           <-  Challenge, if it has a key or requires a login
//	Login                      ->
//	           if they have the same key: a mutual TLS handshake, and then
//	Hello again, within TLS    ->
//	                           <-  Hello
//
// Peer messages then bypass that TLS session, and so cost no more than without a password. A process that has taken
// over the address of a stopped member gains nothing by passing the handshake on to another member: a Hello within TLS
// names the node that it is meant for, and admin requests stay within TLS.

// Credentials are what a process can prove to others, and what it demands of them.
type Credentials struct {
	// Key is the key of Cluster, or nil.
	Key     *tlsconfig.Secret
	Cluster katakv.ClusterID
	// User and Password are sent to a node that requires a login, unless that node has the same Key.
	User, Password string
	// Required is set if others need the key or a login for more than a status without the cluster map.
	Required bool
}

// Guard authenticates a node and its peers.
type Guard interface {
	// Credentials returns the node's current credentials.
	Credentials() Credentials
	// CheckLogin returns nil if a user may add nodes to the cluster. It may delay the answer to a wrong password.
	CheckLogin(ctx context.Context, client, user, password string) error
}

// Unguarded is the [Guard] of a node that has no credentials, and demands none.
type Unguarded struct{}

// Credentials implements [Guard].
func (Unguarded) Credentials() Credentials { return Credentials{} }

// CheckLogin implements [Guard].
func (Unguarded) CheckLogin(context.Context, string, string, string) error { return nil }

// LoginAdvice completes a message about a request that needs a login.
const LoginAdvice = "set KATAKV_PASSWORD to the cluster's password, and KATAKV_USER if that is not the default user's"

var errNoLogin = errors.New("authentication required")

// session is a connection after its authentication.
type session struct {
	// conn carries the rest of the handshake, and admin requests. Between members it is a TLS session.
	conn net.Conn
	// trusted is set if the other side has proved what this side demands, which may be nothing.
	trusted bool
}

// answerChallenge is the dialer's part of the authentication. hello is the one that it has sent already.
func answerChallenge(
	conn net.Conn, hello *wire.Hello, challenge *wire.Challenge, own *Credentials,
) (session, error) {
	sameKey := own.Key != nil && own.Key.ID() == challenge.KeyID
	if !sameKey {
		login := &wire.Login{}
		if challenge.Required {
			login.User, login.Password = own.User, own.Password
		}
		return session{conn: conn, trusted: own.trustsAnyAcceptor()}, writeHandshake(conn, login)
	}
	err := writeHandshake(conn, &wire.Login{Member: true})
	if err != nil {
		return session{}, err
	}
	// If the acceptor lacks the key that it has named, the TLS handshake fails, and with it this write.
	secured := own.Key.Client(conn)
	return session{conn: secured, trusted: true}, writeHello(secured, hello)
}

// trustsAnyAcceptor reports whether the dialer believes a node that has not proved the key. A process that logs in has
// no means to verify the node, just like any client.
func (c *Credentials) trustsAnyAcceptor() bool { return !c.Required || c.Password != "" }

// caller is the other side of an inbound connection, after its authentication.
type caller struct {
	// conn carries the rest of the handshake, and admin requests. Between members it is a TLS session.
	conn  net.Conn
	hello *wire.Hello
	// notMember says why the caller must not act as a member, and notAdmin why it must not add nodes or read the
	// cluster map. They are nil if it may.
	notMember, notAdmin error
}

// authenticate is the acceptor's part of the authentication. An error means that the connection is unusable.
func (t *Transport) authenticate(conn net.Conn, hello *wire.Hello) (*caller, error) {
	own := t.cfg.Guard.Credentials()
	c := &caller{conn: conn, hello: hello}
	if own.Required {
		c.notMember = fmt.Errorf("the connecting node has not received the cluster key: %s", LoginAdvice)
		c.notAdmin = fmt.Errorf("%w: %s", errNoLogin, LoginAdvice)
	}
	nothingToProve := own.Key == nil && !own.Required
	if !hello.Authenticates || nothingToProve {
		return c, nil
	}
	challenge := &wire.Challenge{Required: own.Required}
	if own.Key != nil {
		challenge.KeyID = own.Key.ID()
	}
	err := writeHandshake(conn, challenge)
	if err != nil {
		return nil, err
	}
	login, err := readHandshake[*wire.Login](conn)
	switch {
	case err != nil:
		return nil, err
	case login.Member && own.Key != nil:
		c = &caller{conn: own.Key.Server(conn)}
		c.hello, err = readHandshake[*wire.Hello](c.conn)
		return c, err
	case own.Required && login.Password != "":
		c.notAdmin = t.cfg.Guard.CheckLogin(t.ctx, conn.RemoteAddr().String(), login.User, login.Password)
	}
	return c, nil
}

// withoutMap returns an admin answer without the cluster map, which has the cluster key and the password hashes.
func withoutMap(answer wire.Message) wire.Message {
	switch answer := answer.(type) {
	case *wire.NodeStatus:
		status := *answer
		status.Map = nil
		return &status
	case *wire.JoinReply:
		return &wire.AdminError{Error: "it does not have this cluster's key"}
	default:
		return answer
	}
}
