package transport

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	rightPassword = "the right password"
	secretMap     = "the cluster map with its key"
)

// fixedGuard has credentials that never change, and accepts rightPassword.
type fixedGuard struct{ own Credentials }

func (g fixedGuard) Credentials() Credentials { return g.own }

func (fixedGuard) CheckLogin(_ context.Context, _, _, password string) error {
	if password != rightPassword {
		return errors.New("wrong password")
	}
	return nil
}

// memberCredentials returns those of a member of a protected cluster, whose key is one repeated byte.
func memberCredentials(t *testing.T, key byte) Credentials {
	t.Helper()
	secret, err := tlsconfig.KeySecret(bytes.Repeat([]byte{key}, 32))
	if err != nil {
		t.Fatal(err)
	}
	return Credentials{Key: secret, Cluster: testCluster, Required: true}
}

// withMap answers each admin request with secretMap.
type withMap struct{ Handler }

func (withMap) Admin(request wire.Message) wire.Message {
	if _, ok := request.(*wire.JoinRequest); ok {
		return &wire.JoinReply{Map: []byte(secretMap)}
	}
	return &wire.NodeStatus{Map: []byte(secretMap)}
}

func guarded(own Credentials) func(*Config) {
	return func(cfg *Config) { cfg.Guard, cfg.Handler = fixedGuard{own}, withMap{cfg.Handler} }
}

func clientWith(own Credentials) Client {
	return Client{Dial: DialTCP, Credentials: func() Credentials { return own }}
}

func TestAdminRequestsNeedACredential(t *testing.T) {
	n := startNode(t, 1, &addresses{}, guarded(memberCredentials(t, 1)))
	for name, test := range map[string]struct {
		own     Credentials
		refusal string
	}{
		"nothing":          {Credentials{}, "KATAKV_PASSWORD"},
		"a wrong password": {Credentials{Password: "guess"}, "wrong password"},
		"another key":      {Credentials{Key: memberCredentials(t, 2).Key}, "KATAKV_PASSWORD"},
		"the password":     {Credentials{Password: rightPassword}, ""},
		"the key":          {memberCredentials(t, 1), ""},
	} {
		client, admitted := clientWith(test.own), test.refusal == ""
		answer, err := client.Ask(t.Context(), n.address, &wire.NodeStatusRequest{})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if hasMap := len(answer.(*wire.NodeStatus).Map) > 0; hasMap != admitted {
			t.Errorf("%s: the status has the map: got %t, want %t", name, hasMap, admitted)
		}
		for _, request := range []wire.Message{&wire.JoinRequest{}, &wire.BootstrapRequest{}} {
			_, err := client.Ask(t.Context(), n.address, request)
			refused := err != nil && strings.Contains(err.Error(), test.refusal)
			if refused == admitted {
				t.Errorf("%s: %T: got %v, want %q", name, request, err, test.refusal)
			}
		}
	}
}

func TestPeerMessagesNeedTheKey(t *testing.T) {
	where := &addresses{}
	a := startNode(t, 1, where, guarded(memberCredentials(t, 1)))
	b := startNode(t, 2, where, guarded(memberCredentials(t, 1)))
	a.send(t, 2, &wire.MapRequest{})
	b.await(t, "message", wire.ClassControl)

	for name, own := range map[string]Credentials{
		"nothing":      {},
		"the password": {Password: rightPassword},
		"another key":  {Key: memberCredentials(t, 2).Key},
	} {
		hello := &wire.Hello{Cluster: testCluster, From: 3, To: 2}
		_, _, err := exchangeHello(dialRaw(t, b.address), hello, &own)
		if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "cluster key") {
			t.Errorf("%s: got %v, want a refusal", name, err)
		}
	}
}

func TestNamingTheKeyProvesNothing(t *testing.T) {
	n := startNode(t, 1, &addresses{}, guarded(memberCredentials(t, 1)))
	conn, other := dialRaw(t, n.address), memberCredentials(t, 2)
	hello := &wire.Hello{Purpose: wire.PurposeAdmin, Authenticates: true}
	if err := writeHello(conn, hello); err != nil {
		t.Fatal(err)
	}
	if _, err := readHandshake[*wire.Challenge](conn); err != nil {
		t.Fatal(err)
	}
	s, err := answerChallenge(conn, hello, &wire.Challenge{KeyID: other.Key.ID()}, &other)
	if err == nil {
		_, err = readHandshake[*wire.Hello](s.conn)
	}
	if err == nil {
		t.Error("the handshake has succeeded with another key")
	}
}

// TestMemberDistrustsAnImpostor puts a process without the key at the address of a member.
func TestMemberDistrustsAnImpostor(t *testing.T) {
	where, own := &addresses{}, memberCredentials(t, 1)
	member := startNode(t, 1, where, guarded(own))
	impostor := startNode(t, 2, where, guarded(Credentials{}))
	member.Send(2, &wire.MapRequest{})
	member.await(t, "denied", 0)
	_, err := clientWith(own).Ask(t.Context(), impostor.address, &wire.NodeStatusRequest{})
	if !errors.Is(err, ErrRefused) {
		t.Errorf("the status of a false member: got %v, want a refusal", err)
	}

	stranger := startNode(t, 3, &addresses{}, func(cfg *Config) {
		guarded(Credentials{})(cfg)
		cfg.Identity.Cluster++
	})
	answer, err := clientWith(own).Ask(t.Context(), stranger.address, &wire.NodeStatusRequest{})
	if err != nil || len(answer.(*wire.NodeStatus).Map) > 0 {
		t.Errorf("the status of a stranger: got %+v and %v, want one without a map", answer, err)
	}
}

// TestRelayLearnsNothing passes a member's connections on to another member.
func TestRelayLearnsNothing(t *testing.T) {
	where, own := &addresses{}, memberCredentials(t, 1)
	a := startNode(t, 1, where, guarded(own))
	b := startNode(t, 2, where, guarded(own))
	var overheard logLines
	client := clientWith(own)
	client.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := DialTCP(ctx, address)
		return tappedConn{conn, io.TeeReader(conn, &overheard)}, err
	}
	answer, err := client.Ask(t.Context(), b.address, &wire.NodeStatusRequest{})
	if err != nil || string(answer.(*wire.NodeStatus).Map) != secretMap {
		t.Fatalf("got %+v and %v, want the map", answer, err)
	}
	if strings.Contains(overheard.String(), secretMap) {
		t.Error("the cluster map was sent in plaintext")
	}

	const stopped = katakv.NodeID(3)
	where.set(stopped, b.address)
	a.Send(stopped, &wire.MapRequest{})
	if denied := a.await(t, "denied", 0); denied.node != stopped {
		t.Errorf("got a refusal for node %v, want %v", denied.node, stopped)
	}
}

// tappedConn is a connection whose input is read through tap.
type tappedConn struct {
	net.Conn
	tap io.Reader
}

func (c tappedConn) Read(into []byte) (int, error) { return c.tap.Read(into) }
