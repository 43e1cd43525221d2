package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// maxAdminBytes bounds a frame of administration: a cluster map and some text.
const maxAdminBytes = placement.MaxMapBytes + 64<<10

// serveAdmin serves an admin connection to the peer port, on which a node is asked for its status, to bootstrap a
// cluster, or to let another node join. It answers one request at a time, until the other side closes the connection or
// is silent for AdminTimeout.
func (t *Transport) serveAdmin(from *caller) {
	conn := from.conn
	frames := newFrameReader(conn, maxAdminBytes, wire.MaxHelloBytes)
	for {
		if conn.SetDeadline(clock.Wall().Add(t.cfg.Limits.AdminTimeout)) != nil {
			return
		}
		request, _, err := frames.next()
		if err != nil {
			if errors.Is(err, wire.ErrMalformed) {
				t.refusals.log(conn, "administrator", err.Error())
			}
			return
		}
		data, err := wire.AppendFrames(nil, t.answer(from, request))
		if err != nil {
			t.log.Error("cannot encode the reply to an admin request", "error", err)
			return
		}
		// Handling the request may have used up the deadline, so the write gets a new one.
		if conn.SetDeadline(clock.Wall().Add(t.cfg.Limits.AdminTimeout)) != nil {
			return
		}
		if _, err := conn.Write(data); err != nil {
			return
		}
	}
}

// answer passes an admin request to the Handler and returns its reply. Any other type of message gets an AdminError: an
// admin connection needs no cluster membership, so it must not deliver messages meant for peers.
func (t *Transport) answer(from *caller, request wire.Message) wire.Message {
	var answer wire.Message
	switch request.(type) {
	case *wire.NodeStatusRequest:
		answer = t.cfg.Handler.Admin(request)
		if from.notAdmin != nil {
			answer = withoutMap(answer)
		}
	case *wire.BootstrapRequest, *wire.JoinRequest:
		if from.notAdmin != nil {
			t.refusals.log(from.conn, "administrator", from.notAdmin.Error())
			return &wire.AdminError{Error: from.notAdmin.Error()}
		}
		answer = t.cfg.Handler.Admin(request)
	}
	if answer == nil {
		return &wire.AdminError{Error: fmt.Sprintf("this node cannot answer %T", request)}
	}
	return answer
}

// Client sends admin requests to peer ports.
type Client struct {
	Dial DialFunc
	// Credentials is called for each connection. Nil: the client has none.
	Credentials func() Credentials
}

// greet performs the handshake of an admin connection.
func (c Client) greet(conn net.Conn, hello *wire.Hello) (*wire.Hello, session, error) {
	var own Credentials
	if c.Credentials != nil {
		own = c.Credentials()
	}
	hello.Purpose = wire.PurposeAdmin
	return exchangeHello(conn, hello, &own)
}

// Ask sends one admin request to the peer address of a node and returns its answer: NodeStatus to a NodeStatusRequest,
// BootstrapReply to a BootstrapRequest, JoinReply to a JoinRequest. After an error the request may have taken effect or
// not; all requests can be repeated. The error wraps [ErrRefused] if a repetition would fail too. Ask returns when ctx
// ends.
func (c Client) Ask(ctx context.Context, address string, request wire.Message) (wire.Message, error) {
	answer, err := tryAddresses(ctx, address, func(ctx context.Context) (wire.Message, error) {
		return c.ask(ctx, address, request)
	})
	if err != nil {
		return nil, askError(ctx, address, err)
	}
	return answer, nil
}

func askError(ctx context.Context, address string, err error) error {
	// A dial error also says whether the lookup has hung, and a rejection why an address has failed in time.
	informative := errors.Is(err, ctx.Err()) || isRejection(err)
	if ctx.Err() != nil && !informative {
		err = ctx.Err() // instead of the error about the closed connection, which the end of ctx caused
	}
	return fmt.Errorf("ask node at %s: %w", address, err)
}

// maxAsked is how many nodes AskEach asks at a time.
const maxAsked = 64

// AskAll is [AskEach] with [Client.Ask].
func (c Client) AskAll(
	ctx context.Context, addresses []string, requests []wire.Message,
) (answers []wire.Message, errs []error) {
	return AskEach(ctx, addresses, requests, c.Ask)
}

// AskEach sends requests[i] to addresses[i] with ask, at most maxAsked at a time. It returns the answers and errors in
// the same order.
func AskEach(
	ctx context.Context, addresses []string, requests []wire.Message,
	ask func(ctx context.Context, address string, request wire.Message) (wire.Message, error),
) (answers []wire.Message, errs []error) {
	answers, errs = make([]wire.Message, len(addresses)), make([]error, len(addresses))
	var asked sync.WaitGroup
	slots := make(chan struct{}, maxAsked)
	for i := range addresses {
		slots <- struct{}{}
		asked.Go(func() {
			answers[i], errs[i] = ask(ctx, addresses[i], requests[i])
			<-slots
		})
	}
	asked.Wait()
	return answers, errs
}

// CheckAdmission performs only a handshake with the node at an address, to learn whether that node would accept this
// one, and returns that node's identity. The error is an [*OutdatedError] if this node's data directory is an old copy.
// A node outside this cluster counts as a refusal. The handshake is that of an admin connection, so the other node
// stores nothing about it. CheckAdmission returns when ctx ends.
func (c Client) CheckAdmission(ctx context.Context, address string, me Identity) (Identity, error) {
	return tryAddresses(ctx, address, func(ctx context.Context) (Identity, error) {
		return c.checkAdmission(ctx, address, me)
	})
}

func (c Client) checkAdmission(ctx context.Context, address string, me Identity) (Identity, error) {
	conn, err := c.Dial(ctx, address)
	if err != nil {
		return Identity{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	answer, _, err := c.greet(conn, &wire.Hello{Cluster: me.Cluster, From: me.Self, Boot: me.Boot, Marks: me.Marks})
	if err != nil {
		return Identity{}, err
	}
	if answer.Cluster != me.Cluster {
		return Identity{}, fmt.Errorf("%w: it is not part of cluster %v", ErrRefused, me.Cluster)
	}
	return Identity{Self: answer.From, Cluster: answer.Cluster, Boot: answer.Boot, Marks: answer.Marks}, nil
}

// ask opens an admin connection to a node, sends one request, and returns the answer. It gives up when ctx ends.
func (c Client) ask(ctx context.Context, address string, request wire.Message) (wire.Message, error) {
	conn, err := c.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	// Closing the connection interrupts a blocked read or write.
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_, s, err := c.greet(conn, &wire.Hello{})
	if err != nil {
		return nil, err
	}
	data, err := wire.AppendFrames(nil, request)
	if err != nil {
		return nil, err
	}
	if _, err := s.conn.Write(data); err != nil {
		return nil, fmt.Errorf("write request: %w", err)
	}
	answer, _, err := newFrameReader(s.conn, maxAdminBytes, wire.MaxHelloBytes).next()
	if err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return nil, fmt.Errorf("read answer: %w", err)
	}
	if !s.trusted {
		answer = withoutMap(answer) // a member would adopt it
	}
	if failed, ok := answer.(*wire.AdminError); ok {
		return nil, errors.New(failed.Error)
	}
	return answer, nil
}
