package tlsconfig_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/authority"
	"github.com/katakv/katakv/internal/base/tlsconfig"
)

// lines is a log.
type lines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *lines) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

func newAuthority(t *testing.T, name string) authority.Pair {
	t.Helper()
	root, err := authority.New(name, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// write issues a certificate and writes the three files.
func write(t *testing.T, files tlsconfig.Files, root authority.Pair, subject authority.Subject) {
	t.Helper()
	subject.Hosts = append(subject.Hosts, "127.0.0.1")
	issued, err := root.Issue(subject, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for path, data := range map[string][]byte{files.Cert: issued.Cert, files.Key: issued.Key, files.CA: root.Cert} {
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func newFiles(t *testing.T) tlsconfig.Files {
	dir := t.TempDir()
	return tlsconfig.Files{Cert: filepath.Join(dir, "crt"), Key: filepath.Join(dir, "key"), CA: filepath.Join(dir, "ca")}
}

func newKeeper(t *testing.T, root authority.Pair) *tlsconfig.Keeper {
	t.Helper()
	files := newFiles(t)
	write(t, files, root, authority.Subject{Name: "n", Node: true})
	keeper, err := tlsconfig.Open(files, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return keeper
}

// echo answers what comes, and what ended the connections goes to the channel.
func echo(t *testing.T, port tlsconfig.Port) (address string, ended <-chan error) {
	t.Helper()
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	listener, ends := tlsconfig.Listen(tcp, port), make(chan error, 100)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, err := io.Copy(conn, conn)
				ends <- err
			}()
		}
	}()
	return tcp.Addr().String(), ends
}

func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, "tcp", address)
}

// say sends a word and returns what comes back.
func say(conn net.Conn, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := io.WriteString(conn, "hello"); err != nil {
		return "", err
	}
	b := make([]byte, 100)
	n, err := conn.Read(b)
	return string(b[:n]), err
}

func TestWhoIsHeard(t *testing.T) {
	root, other := newAuthority(t, "ours"), newAuthority(t, "theirs")
	ours, theirs := newKeeper(t, root), newKeeper(t, other)
	asClient := func(signer *authority.Pair) func(context.Context, string) (net.Conn, error) {
		return func(ctx context.Context, address string) (net.Conn, error) {
			config := &tls.Config{RootCAs: x509.NewCertPool()}
			config.RootCAs.AppendCertsFromPEM(root.Cert)
			if signer != nil {
				issued, err := signer.Issue(authority.Subject{Name: "app"}, time.Now())
				if err != nil {
					return nil, err
				}
				pair, err := tls.X509KeyPair(issued.Cert, issued.Key)
				if err != nil {
					return nil, err
				}
				config.Certificates = []tls.Certificate{pair}
			}
			return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address)
		}
	}
	asNode := func(k *tlsconfig.Keeper, mode tlsconfig.Mode) func(context.Context, string) (net.Conn, error) {
		return func(ctx context.Context, address string) (net.Conn, error) {
			return k.Dial(ctx, mode, address, dialTCP)
		}
	}
	nodes := tlsconfig.Port{Keeper: ours, Nodes: true}
	rolling := tlsconfig.Port{Keeper: ours, Nodes: true, Mode: tlsconfig.Prefer}
	clients := tlsconfig.Port{Keeper: ours, Refusal: "TLS, please"}
	known := tlsconfig.Port{Keeper: ours, ClientCerts: true}
	for _, c := range []struct {
		name string
		port tlsconfig.Port
		dial func(context.Context, string) (net.Conn, error)
		want string // what is heard, or why nothing is
	}{
		{"a node", nodes, asNode(ours, tlsconfig.Require), "hello"},
		{"a node during the change", rolling, asNode(ours, tlsconfig.Prefer), "hello"},
		{"a node without TLS during the change", rolling, dialTCP, "hello"},
		{"a node without TLS", nodes, dialTCP, "does not use TLS"},
		{"a node of another authority", nodes, asNode(theirs, tlsconfig.Require), "not signed by a trusted CA"},
		{"a node of another authority during the change", rolling, asNode(theirs, tlsconfig.Prefer), "not signed by a trusted CA"},
		{"a client among nodes", nodes, asClient(&root), "not a node certificate"},
		{"nobody's certificate among nodes", nodes, asClient(nil), "didn't provide a certificate"},
		{"a client", clients, asClient(nil), "hello"},
		{"a client without TLS", clients, dialTCP, "TLS, please"},
		{"a client that needs a certificate", known, asClient(nil), "didn't provide a certificate"},
		{"a client that has one", known, asClient(&root), "hello"},
		{"a client that has a foreign one", known, asClient(&other), "didn't provide a certificate"},
	} {
		t.Run(c.name, func(t *testing.T) {
			log := &lines{}
			c.port.Log = slog.New(slog.NewTextHandler(log, nil))
			address, ended := echo(t, c.port)
			for range 3 {
				heard, err := say(c.dial(t.Context(), address))
				if heard == c.want {
					reason := <-ended // a refusal is logged after the client has read it
					if heard != "hello" && reason == nil {
						t.Fatal("a refused connection has ended without an error")
					}
					continue
				}
				if err == nil {
					t.Fatalf("got %q", heard)
				}
				// Who dials may be the one that refuses.
				if reason := <-ended; !strings.Contains(errors.Join(err, reason).Error(), c.want) {
					t.Fatalf("refused with %v here and %v there", err, reason)
				}
			}
			want := 0
			if c.want != "hello" {
				want = 1
			}
			if got := log.count("client refused"); got != want {
				t.Errorf("%d lines in the log, want %d:\n%s", got, want, log.text.String())
			}
		})
	}
}

// TestDialWithoutTLS dials a port that knows no TLS and hangs up, as nodes do.
func TestDialWithoutTLS(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			b := make([]byte, 5)
			if _, err := io.ReadFull(conn, b); err == nil && string(b) == "hello" {
				_, _ = conn.Write(b)
			}
			_ = conn.Close()
		}
	}()
	keeper := newKeeper(t, newAuthority(t, "ours"))
	for mode, want := range map[tlsconfig.Mode]string{tlsconfig.Prefer: "", tlsconfig.Require: "does not use TLS"} {
		heard, err := say(keeper.Dial(t.Context(), mode, listener.Addr().String(), dialTCP))
		if want == "" && (err != nil || heard != "hello") || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%v: got %q, %v", mode, heard, err)
		}
	}
}

func TestNewFiles(t *testing.T) {
	root, log, files := newAuthority(t, "ours"), &lines{}, newFiles(t)
	write(t, files, root, authority.Subject{Name: "first", Node: true})
	keeper, err := tlsconfig.Open(files, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	address, _ := echo(t, tlsconfig.Port{Keeper: keeper})
	shown := func() string {
		pool := x509.NewCertPool()
		pool.AppendCertsFromPEM(root.Cert)
		conn, err := tls.Dial("tcp", address, &tls.Config{RootCAs: pool})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].Subject.CommonName
	}
	refresh := func() {
		for range 4 {
			keeper.Refresh()
		}
	}
	write(t, files, root, authority.Subject{Name: "second", Node: true})
	if refresh(); shown() != "second" || log.count("reloaded the TLS files") != 1 {
		t.Errorf("renewed: %s is shown; log: %s", shown(), log.text.String())
	}
	for i, spoil := range []func(){
		func() { write(t, files, root, authority.Subject{Name: "third", Node: true, Life: -time.Minute}) },
		func() { write(t, files, root, authority.Subject{Name: "fourth"}) },
		func() { _ = os.WriteFile(files.Key, []byte("no key"), 0o600) },
		func() { _ = os.Remove(files.CA) },
	} {
		spoil()
		if refresh(); shown() != "second" || log.count("level=ERROR") != i+1 {
			t.Errorf("spoiled %d: %s is shown; log: %s", i, shown(), log.text.String())
		}
	}
	write(t, files, root, authority.Subject{Name: "fifth", Node: true, Life: time.Hour})
	if refresh(); shown() != "fifth" || log.count("expires soon") != 1 {
		t.Errorf("mended: %s is shown; log: %s", shown(), log.text.String())
	}
}
