package redisserver

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/authority"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

func TestRemoteClients(t *testing.T) {
	s := newServer(t)
	s.network = harness.NewNetwork(t, 1)
	remote := s.network.Addr(1).String() + ":6379"
	for _, test := range []struct {
		image, directives string
		want              string // the reply to a remote PING; empty: the connection is refused
		warns             bool
	}{
		{"", "", "DENIED", false},
		{"", "user default on nopass +ping\nuser app on >secret +@all", "DENIED", false},
		{"", "requirepass secret", "NOAUTH", false},
		{"", "protected-mode no", "PONG", true},
		{"redis", "", "PONG", true},
		{"redis", "protected-mode yes", "DENIED", false},
		{"redis", "bind 127.0.0.1 -192.0.2.1", "", false},
	} {
		s.env = []string{"KATAKV_IN_IMAGE=" + test.image}
		must(t, os.Chmod(s.dir, 0o755)) // in the image, the server drops its privileges
		s.write("redis.conf", test.directives)
		s.startProgram("output", s.path("redis-server"), "redis.conf")
		if test.want != "" {
			harness.WantTold(t, test.directives, harness.RedisCLI(t, remote, "PING"), test.want)
		} else if _, err := net.Dial("tcp", remote); err == nil {
			t.Errorf("%q: a remote client could connect", test.directives)
		}
		if sockets, _ := s.run("", require.Tool(t, "ss"), "-Hltn"); strings.Count(sockets, ":6379 ") != strings.Count(sockets, "\n") {
			t.Errorf("%q: other ports are open:\n%s", test.directives, sockets)
		}
		if test.warns {
			s.await("output", "anyone who can reach this server")
		}
	}
	s.env = nil
	s.startProgram("output", s.path("redis-server"))
	s.want("CONFIG SET protected-mode no => OK", "-p", "6379")
	harness.WantTold(t, "after CONFIG SET", harness.RedisCLI(t, remote, "PING"), "PONG")
}

func TestUnixSocket(t *testing.T) {
	s := newServer(t)
	for _, start := range []func(){
		func() { s.start("port 0\nunixsocket redis.sock\nunixsocketperm 640") },
		func() { // the killed process has left its socket behind
			s.startProgram("output", harness.Executable, "serve", "--single", "--data", "katakv",
				"--plain-listen", s.address()+",unix://"+s.path("redis.sock"),
				"--peer-listen", "127.0.0.1:0", "--cluster-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0")
			s.want("LLEN queue => 1\nDEL queue => 1")
		},
	} {
		start()
		// A client that disconnects while it is blocked must not take an element.
		blocked, err := net.Dial("unix", s.path("redis.sock"))
		must(t, err)
		_, err = io.WriteString(blocked, "BLPOP queue 0\r\n")
		must(t, err)
		awaitBlocked := func(count int) {
			harness.Eventually(t, func() error {
				info, _ := s.run("", require.Tool(t, "redis-cli"), "-s", "redis.sock", "INFO", "clients")
				if !strings.Contains(info, fmt.Sprint("blocked_clients:", count)) {
					return errors.New(info)
				}
				return nil
			})
		}
		awaitBlocked(1)
		must(t, blocked.Close())
		awaitBlocked(0)
		s.want("RPUSH queue job => 1\nLLEN queue => 1\nCLIENT INFO => redis.sock:0 ", "-s", "redis.sock")
	}

	s.start("port 0\nunixsocket redis.sock\nunixsocketperm 640")
	if info, err := os.Stat(s.path("redis.sock")); err != nil || info.Mode().Perm() != 0o640 {
		t.Errorf("got %v, %v, want the mode 640", info, err)
	}
	if _, err := net.Dial("tcp", s.address()); err == nil {
		t.Error("port 0 has left the TCP port open")
	}
	if output, code := s.run("", s.path("redis-server"), "redis.conf"); code == 0 || !strings.Contains(output, "in use") {
		t.Errorf("a second server ended with %d and %q", code, output)
	}
	s.want("PING => PONG", "-s", "redis.sock")
}

func TestTLS(t *testing.T) {
	s := newServer(t)
	issue := func(name string) (ca, pair authority.Pair) {
		ca, err := authority.New(name, time.Now())
		must(t, err)
		pair, err = ca.Issue(authority.Subject{Name: name, Hosts: []string{"127.0.0.1"}, Node: name == "server"}, time.Now())
		must(t, err)
		return ca, pair
	}
	serverCA, serverPair := issue("server")
	clientCA, clientPair := issue("client") // unlike a node, the server need not trust its own certificate
	s.write("server.crt", string(serverPair.Cert))
	s.write("server.key", string(serverPair.Key))
	s.write("0123abcd.0", string(clientCA.Cert))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(serverCA.Cert)
	port := require.FreePort(t)
	accepts := func(pair *authority.Pair, version uint16) bool {
		config := &tls.Config{RootCAs: roots, MaxVersion: version}
		if pair != nil {
			cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
			must(t, err)
			config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }
		}
		conn, err := client.Dial(t.Context(), "127.0.0.1:"+port, client.Options{TLS: config})
		if err != nil {
			return false
		}
		defer conn.Close()
		_, err = conn.Do(t.Context(), "PING")
		return err == nil
	}
	// Each letter says whether a client is accepted: one without a certificate, with a trusted one, with another one,
	// and with a trusted one over TLS 1.2.
	for directives, want := range map[string]string{
		"tls-ca-cert-file 0123abcd.0":                         "nyny",
		"tls-ca-cert-dir .\ntls-auth-clients optional":        "yyny",
		"tls-auth-clients no\ntls-protocols TLSv1.3":          "yyyn",
		"tls-auth-clients no\ntls-ciphers ECDHE+aRSA+AES256 ": "yyyn", // the server's key is no RSA key
	} {
		s.start("tls-port " + port + "\ntls-cert-file server.crt\ntls-key-file server.key\n" + directives)
		got := ""
		for _, accepted := range []bool{accepts(nil, 0), accepts(&clientPair, 0), accepts(&serverPair, 0), accepts(&clientPair, tls.VersionTLS12)} {
			got += map[bool]string{true: "y", false: "n"}[accepted]
		}
		if got != want {
			t.Errorf("%q: got %s, want %s", directives, got, want)
		}
	}
	s.want("PING => PONG")
	harness.WantTold(t, "without TLS", harness.RedisCLI(t, "127.0.0.1:"+port, "PING"), "TLS only")
}

func TestIdleTimeoutAndMaxClients(t *testing.T) {
	s := newServer(t)
	s.start("maxclients 3")
	subscriber, blocked := harness.Dial(t, s.address()), harness.Dial(t, s.address())
	harness.Do(t, subscriber, "SUBSCRIBE", "news")
	must(t, errors.Join(blocked.Send("BLPOP", "queue", 0), blocked.Flush(t.Context())))
	idle, err := net.Dial("tcp", s.address())
	must(t, err)
	defer idle.Close()
	harness.WantTold(t, "a fourth client", harness.RedisCLI(t, s.address(), "PING"), "max number of clients")
	_, err = io.WriteString(idle, "CONFIG SET timeout 1\r\n")
	must(t, errors.Join(err, idle.SetDeadline(time.Now().Add(harness.Patience))))
	if replies, err := io.ReadAll(idle); err != nil || string(replies) != "+OK\r\n" {
		t.Fatalf("the idle connection ended with %q, %v", replies, err)
	}
	// The others have been silent for even longer.
	must(t, idle.Close())
	harness.Eventually(t, func() error {
		if reply := harness.RedisCLI(t, s.address(), "PUBLISH", "news", "hello"); reply != "1" {
			return errors.New(reply)
		}
		return nil
	})
	must(t, subscriber.Close())
	harness.Eventually(t, func() error {
		if reply := harness.RedisCLI(t, s.address(), "RPUSH", "queue", "job"); reply != "1" {
			return errors.New(reply)
		}
		return nil
	})
	if reply, err := blocked.Receive(t.Context()); err != nil || len(reply.Elems) != 2 {
		t.Errorf("the blocked client got %v, %v", reply, err)
	}
}
