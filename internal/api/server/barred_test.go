package server_test

import (
	"net"
	"testing"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
)

// awayListener takes every client for one of another machine.
type awayListener struct{ net.Listener }

type awayConn struct{ net.Conn }

func (l awayListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return awayConn{conn}, nil
}

func (awayConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 4711} }

// TestUnprotectedClusterHearsItsMachinesOnly lets clients of other machines in once there is a password, and not before.
func TestUnprotectedClusterHearsItsMachinesOnly(t *testing.T) {
	const barred = "-NOPERM protected mode: no password is set, so only local clients are accepted; run CONFIG SET requirepass PASSWORD on the node's machine, start the nodes with KATAKV_PASSWORD set, or start them with --insecure-listen (KATAKV_INSECURE_LISTEN=true) in a trusted network"
	var own string
	n := startNode(t, router.Forward, func(c *server.Config, b *fakeBackend) {
		c.Protected = true
		local := *c
		local.Listener = listen(t)
		s := server.New(local)
		s.Start()
		t.Cleanup(s.Stop)
		own = local.Listener.Addr().String()
		c.Listener = awayListener{c.Listener}
	})
	run(t, n.address(), `
		GET key => `+barred+`
		AUTH any => `+barred+`
		AUTH default any => `+barred+`
		HELLO 3 => `+barred+`
		CONFIG SET loglevel debug => `+barred+`
		RESET => +RESET
		GET key => `+barred)
	run(t, own, `
		ACL SETUSER open on nopass ~* +@all => +OK
		ACL SETUSER metrics on nopass +info => +OK
		ACL SETUSER app on >secret ~* +@read => +OK`)
	run(t, n.address(), `
		AUTH open any => `+barred+`
		AUTH metrics any => +OK
		AUTH app secret => +OK
		GET key => nil`)
	run(t, own, "CONFIG SET requirepass hush => +OK")
	run(t, n.address(), `
		GET key => -NOAUTH Authentication required.
		AUTH hush => +OK
		GET key => nil`)

	n.backend.setTopology(router.NewTopology(0, nil, nil))
	run(t, n.address(), `
		CONFIG SET loglevel debug => -LOADING this node is not part of a cluster yet: see its log, or without --peers and --join run katakv cluster create
		AUTH hush => -LOADING this node is not part of a cluster yet: see its log, or without --peers and --join run katakv cluster create
		PING => -LOADING this node is not part of a cluster yet: see its log, or without --peers and --join run katakv cluster create`)
}
