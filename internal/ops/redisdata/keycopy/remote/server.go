package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/resp"
)

const (
	// LastDatabase is the highest number of a cluster's databases.
	LastDatabase = 15
	// idleTimeout is how long a stream of changes may be idle. A Redis master sends a PING every ten seconds.
	idleTimeout = time.Minute
	// defaultRedisPort is used where a URL names none.
	defaultRedisPort = "6379"
	// sourceTimeout ends waits for the source. A DUMP of the largest values takes seconds.
	sourceTimeout = time.Minute
)

// Server is how to reach a Redis or Valkey server, or with Nodes a KataKV cluster.
type Server struct {
	// Addr is "host:port", or the path of a Unix socket.
	Addr string
	// Nodes has the plain ports of a KataKV cluster. Then Addr only names the cluster.
	Nodes *Nodes
	// Sentinels know the address of the master. Then Addr only names it; see [Server.Resolve].
	Sentinels      *Sentinels
	User, Password string
	TLS            *tls.Config // nil without TLS
	// Database is the only database to copy; [AllDatabases] takes all.
	Database int

	// Admit, if set, checks each new connection before it is used.
	Admit func(ctx context.Context, addr string, conn *Conn) error
}

// AllDatabases stands for every database of the source.
const AllDatabases = -1

// ParseURL parses redis://[user:password@]host[:port][/database], rediss:// for TLS, unix:///path, and
// redis+sentinel://[user:password@]host[:port],host[:port]/name[/database], with rediss+sentinel:// for TLS.
func ParseURL(text string) (Server, error) {
	switch scheme, rest, _ := strings.Cut(text, "://"); scheme {
	case "redis+sentinel", "redis-sentinel":
		return parseSentinels(rest)
	case "rediss+sentinel", "rediss-sentinel":
		s, err := parseSentinels(rest)
		s.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
		return s, err
	}
	s := Server{Database: AllDatabases}
	u, err := url.Parse(text)
	// The error of url.Parse repeats the password. So would later ones, if an unescaped /, ? or # has cut it short.
	if err != nil || u.Scheme != "unix" && strings.Contains(u.Opaque+u.Path+u.RawQuery+u.Fragment, "@") {
		return s, errors.New("invalid URL: write redis://HOST:PORT, and percent-encode the password")
	}
	s.User = u.User.Username()
	s.Password, _ = u.User.Password()
	database := strings.Trim(u.Path, "/")
	switch u.Scheme {
	case "redis", "rediss":
		if u.Hostname() == "" {
			return s, fmt.Errorf("%s has no host: write %s://HOST:PORT", u.Redacted(), u.Scheme)
		}
		s.Addr = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultRedisPort))
		if u.Scheme == "rediss" {
			s.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
		}
	case "unix":
		if u.Host != "" || u.Path == "" {
			return s, errors.New("the path of a Unix socket must be absolute: write unix:///PATH")
		}
		s.Addr, database = u.Path, u.Query().Get("db")
	default:
		return s, fmt.Errorf("%s: the scheme must be redis, rediss, redis+sentinel or unix",
			u.Redacted())
	}
	if database != "" {
		if s.Database, err = strconv.Atoi(database); err != nil || s.Database < 0 {
			return s, fmt.Errorf("%s: %q is not a database number", u.Redacted(), database)
		}
	}
	return s, nil
}

// At returns the server at another address with the same credentials. Connections to it bypass Admit.
func (s *Server) At(addr string) Server {
	return Server{Addr: addr, User: s.User, Password: s.Password, TLS: s.TLS, Database: s.Database}
}

// Dial opens an authenticated connection to the server, or to any node of a KataKV cluster, with database 0 selected.
// If Admit is set, the connection must pass that check, which a copy uses to verify the source's identity.
func (s *Server) Dial(ctx context.Context) (conn *Conn, err error) {
	conn = &Conn{}
	options := client.Options{Timeout: sourceTimeout, TLS: s.TLS, User: s.User, Password: s.Password}
	if s.Nodes != nil {
		conn.Conn, err = s.Nodes.dial(ctx, options)
	} else {
		conn.Conn, err = client.Dial(ctx, s.Addr, options)
	}
	if err != nil {
		return nil, err
	}
	if s.Admit != nil {
		if err := s.Admit(ctx, s.Addr, conn); err != nil {
			_ = conn.Close()
			return nil, err
		}
	}
	return conn, nil
}

// Do executes one command on a new connection.
func (s *Server) Do(ctx context.Context, args ...any) (client.Value, error) {
	conn, err := s.Dial(ctx)
	if err != nil {
		return client.Value{}, err
	}
	defer func() { _ = conn.Close() }()
	return conn.Do(ctx, args...)
}

// AuthCommand returns the AUTH command for the server's credentials.
func (s *Server) AuthCommand() []string {
	if s.User == "" {
		return []string{"AUTH", s.Password}
	}
	return []string{"AUTH", s.User, s.Password}
}

// Includes reports whether a database is copied.
func (s *Server) Includes(database int) bool {
	return s.Database == AllDatabases || s.Database == database
}

// DialStream opens a raw, unauthenticated connection for replication or a subscription. Its reads time out when the
// server is idle for too long. The Admit check needs a client connection, so it runs on a second, temporary one.
func (s *Server) DialStream(ctx context.Context) (net.Conn, error) {
	conn, err := s.openPlain(ctx)
	if err != nil {
		return nil, err
	}
	// The check comes second: if the server is replaced in between, conn is broken rather than unchecked.
	checked, err := s.Dial(ctx)
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	_ = checked.Close()
	return IdleTimeoutConn{Conn: conn}, nil
}

// openPlain opens a raw TCP or Unix socket connection to the server, with TLS if that is configured. It sends no
// command.
func (s *Server) openPlain(ctx context.Context) (net.Conn, error) {
	network := "tcp"
	if strings.HasPrefix(s.Addr, "/") {
		network = "unix"
	}
	dialer := &net.Dialer{Timeout: sourceTimeout}
	if s.TLS == nil {
		return dialer.DialContext(ctx, network, s.Addr)
	}
	return (&tls.Dialer{NetDialer: dialer, Config: s.TLS}).DialContext(ctx, network, s.Addr)
}

// Databases returns the databases that may have keys to copy.
func (s *Server) Databases() []int {
	if s.Database != AllDatabases {
		return []int{s.Database}
	}
	var all []int
	for n := range LastDatabase + 1 {
		all = append(all, n)
	}
	return all
}

// IdleTimeoutConn is a connection that fails when nothing comes for too long.
type IdleTimeoutConn struct{ net.Conn }

// Read implements [net.Conn].
func (c IdleTimeoutConn) Read(p []byte) (int, error) {
	if err := c.SetReadDeadline(clock.Wall().Add(idleTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// Listen subscribes to a channel by command, SUBSCRIBE or PSUBSCRIBE, on a new connection. It calls receive with each
// reply and message, until receive fails, the connection fails, the server sends an error, or ctx ends. receive also
// gets the connection, so that the caller can send PING on it.
func (s *Server) Listen(ctx context.Context, command, channel string, receive func(net.Conn, resp.Value) error) error {
	conn, err := s.DialStream(ctx)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	defer func() { _ = conn.Close() }()
	var words []byte
	if s.Password != "" {
		words = resp.AppendCommandStrings(nil, s.AuthCommand()...)
	}
	words = resp.AppendCommandStrings(words, command, channel)
	if _, err := conn.Write(words); err != nil {
		return err
	}
	parser := resp.NewReplyParser(resp.DefaultReplyLimits())
	for {
		reply, err := parser.Next()
		if errors.Is(err, resp.ErrIncomplete) {
			n, err := conn.Read(parser.Space(1 << 10))
			parser.Commit(n)
			if err != nil {
				return fmt.Errorf("receive events of the source: %w", err)
			}
			continue
		}
		if err != nil {
			return err
		}
		if reply.Kind == resp.KindError {
			return ParseError(string(reply.Bytes))
		}
		if err := receive(conn, reply); err != nil {
			return err
		}
	}
}
