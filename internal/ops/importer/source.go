package importer

import (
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
)

const (
	// defaultRedisPort is used where a URL names none.
	defaultRedisPort = "6379"
	// sourceTimeout ends waits for the source. A DUMP of the largest values takes seconds.
	sourceTimeout = time.Minute
)

// Source is the Redis server that is imported from, or with Nodes a KataKV cluster.
type Source struct {
	// Addr is "host:port", or the path of a Unix socket.
	Addr string
	// Nodes has the plain ports of a KataKV cluster. Then Addr only names the cluster.
	Nodes *Nodes
	// Sentinels know the address of the master. Then Addr only names it; see [Source.Resolve].
	Sentinels      *Sentinels
	User, Password string
	TLS            *tls.Config // nil without TLS
	// Database is the only database to import; [AllDatabases] takes all.
	Database int

	// admit, if set, checks each new connection before it is used.
	admit func(ctx context.Context, addr string, conn *client.Conn) error
}

// AllDatabases stands for every database of the source.
const AllDatabases = -1

// ParseSource parses redis://[user:password@]host[:port][/database], rediss:// for TLS, unix:///path, and
// redis+sentinel://[user:password@]host[:port],host[:port]/name[/database], with rediss+sentinel:// for TLS.
func ParseSource(text string) (Source, error) {
	switch scheme, rest, _ := strings.Cut(text, "://"); scheme {
	case "redis+sentinel", "redis-sentinel":
		return parseSentinels(rest)
	case "rediss+sentinel", "rediss-sentinel":
		s, err := parseSentinels(rest)
		s.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
		return s, err
	}
	s := Source{Database: AllDatabases}
	u, err := url.Parse(text)
	if err != nil {
		return s, errors.New("no URL: write redis://HOST:PORT") // the error of url.Parse repeats the password
	}
	s.User = u.User.Username()
	s.Password, _ = u.User.Password()
	database := strings.Trim(u.Path, "/")
	switch u.Scheme {
	case "redis", "rediss":
		if u.Hostname() == "" {
			return s, fmt.Errorf("%s names no host: write %s://HOST:PORT", u.Redacted(), u.Scheme)
		}
		port := u.Port()
		if port == "" {
			port = defaultRedisPort
		}
		s.Addr = net.JoinHostPort(u.Hostname(), port)
		if u.Scheme == "rediss" {
			s.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
		}
	case "unix":
		if u.Host != "" || u.Path == "" {
			return s, errors.New("the path of a Unix socket is absolute: write unix:///PATH")
		}
		s.Addr, database = u.Path, u.Query().Get("db")
	default:
		return s, fmt.Errorf("%s begins with neither redis://, rediss://, redis+sentinel:// nor unix://",
			u.Redacted())
	}
	if database != "" {
		if s.Database, err = strconv.Atoi(database); err != nil || s.Database < 0 {
			return s, fmt.Errorf("%s: %q is no number of a database", u.Redacted(), database)
		}
	}
	return s, nil
}

// at returns another server with the same credentials. Connections to it are not checked.
func (s *Source) at(addr string) Source {
	return Source{Addr: addr, User: s.User, Password: s.Password, TLS: s.TLS, Database: s.Database}
}

// dial connects to the source. During a run it fails unless the server's identity is confirmed; see [gate].
func (s *Source) dial(ctx context.Context) (*client.Conn, error) {
	conn, err := s.open(ctx)
	if err != nil || s.admit == nil {
		return conn, err
	}
	if err := s.admit(ctx, s.Addr, conn); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

func (s *Source) open(ctx context.Context) (*client.Conn, error) {
	options := client.Options{Timeout: sourceTimeout, TLS: s.TLS, User: s.User, Password: s.Password}
	if s.Nodes != nil {
		return s.Nodes.dial(ctx, options)
	}
	return client.Dial(ctx, s.Addr, options)
}

// signIn returns the command that signs in.
func (s *Source) signIn() []string {
	if s.User == "" {
		return []string{"AUTH", s.Password}
	}
	return []string{"AUTH", s.User, s.Password}
}

// takes reports whether a database of the source is imported.
func (s *Source) takes(database int) bool {
	return s.Database == AllDatabases || s.Database == database
}

// sourceConn is a connection to the source, which knows its selected database.
type sourceConn struct {
	*client.Conn
	database int
}

// dialIn connects to the source, with database 0 selected.
func (s *Source) dialIn(ctx context.Context) (*sourceConn, error) {
	conn, err := s.dial(ctx)
	if err != nil {
		return nil, err
	}
	return &sourceConn{Conn: conn}, nil
}

// choose selects a database.
func (c *sourceConn) choose(ctx context.Context, database int) error {
	if c.database == database {
		return nil
	}
	if _, err := c.Do(ctx, "SELECT", database); err != nil {
		return fmt.Errorf("choose database %d of the source: %w", database, err)
	}
	c.database = database
	return nil
}

// dialPlain connects to the source for another protocol than that of commands and replies.
func (s *Source) dialPlain(ctx context.Context) (net.Conn, error) {
	conn, err := s.openPlain(ctx)
	if err != nil {
		return nil, err
	}
	checked, err := s.dial(ctx) // second: if the server is replaced in between, conn is broken
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	_ = checked.Close()
	return conn, nil
}

func (s *Source) openPlain(ctx context.Context) (net.Conn, error) {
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
