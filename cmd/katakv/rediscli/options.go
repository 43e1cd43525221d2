package rediscli

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"io"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/base/tlsconfig"
)

// options are the parsed command line.
type options struct {
	host, port, socket string
	timeoutSeconds     float64 // for connecting; zero: none
	user, password     string
	hasPassword        bool // an empty password is sent, too
	noAuthWarning      bool
	database           int
	resp3              bool
	followRedirects    bool
	// urlErr is why -u is invalid. Package flag must not get it, because it would print the URL with its password.
	urlErr error

	tls, insecure bool
	files         tlsconfig.Files
	serverName    string

	repeat           int // negative: forever
	intervalSeconds  float64
	lastArgFromStdin bool
	failOnError      bool
	raw              bool
	scan             bool
	pattern          string
	count            int
	rdbFile          string
	version          bool
}

// flags returns a flag set that fills o. Like the original, it stops at the first argument that is no option.
func (o *options) flags() *flag.FlagSet {
	f := flag.NewFlagSet("", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.StringVar(&o.host, "h", "127.0.0.1", "`host`")
	f.StringVar(&o.port, "p", "6379", "`port`")
	f.StringVar(&o.socket, "s", "", "Unix `socket`, instead of host and port")
	f.Func("u", "`URL`: redis[s]://[[USER:]PASSWORD@]HOST[:PORT][/DATABASE]", func(text string) error {
		o.urlErr = cmp.Or(o.urlErr, o.setURL(text))
		return nil
	})
	f.Float64Var(&o.timeoutSeconds, "t", 0, "connection timeout in `seconds`")
	f.StringVar(&o.user, "user", "", "ACL `user`")
	f.Func("a", "`password` [$REDISCLI_AUTH, $VALKEYCLI_AUTH]", o.setPassword)
	f.Func("pass", "same as -a `password`", o.setPassword)
	f.BoolVar(&o.noAuthWarning, "no-auth-warning", false, "do not warn about a password on the command line")
	f.IntVar(&o.database, "n", 0, "`database` number")
	f.BoolFunc("2", "use RESP2", func(string) error { o.resp3 = false; return nil })
	f.BoolVar(&o.resp3, "3", false, "use RESP3")
	f.BoolVar(&o.followRedirects, "c", false, "follow MOVED redirections")
	f.BoolVar(&o.tls, "tls", false, "use TLS")
	f.BoolVar(&o.insecure, "insecure", false, "do not verify the server's certificate")
	f.StringVar(&o.files.CA, "cacert", "", "CA certificate `file`")
	f.StringVar(&o.files.Cert, "cert", "", "client certificate `file`")
	f.StringVar(&o.files.Key, "key", "", "private key `file`")
	f.StringVar(&o.serverName, "sni", "", "server `name` for TLS")
	f.IntVar(&o.repeat, "r", 1, "run the command `n` times; -1: forever")
	f.Float64Var(&o.intervalSeconds, "i", 0, "`seconds` between repetitions")
	f.BoolVar(&o.lastArgFromStdin, "x", false, "read the last argument from standard input")
	f.BoolVar(&o.failOnError, "e", false, "exit with 1 after an error reply")
	f.BoolVar(&o.raw, "raw", o.raw, "print replies unformatted, as when the output is no terminal")
	f.BoolFunc("no-raw", "format replies, as on a terminal", func(string) error { o.raw = false; return nil })
	f.BoolVar(&o.scan, "scan", false, "list keys with SCAN")
	f.StringVar(&o.pattern, "pattern", "*", "with --scan: key `pattern`")
	f.IntVar(&o.count, "count", 10, "with --scan: `keys` per request")
	f.StringVar(&o.rdbFile, "rdb", "", "write a snapshot to `file`; - is standard output")
	f.BoolVar(&o.version, "version", false, "print the version")
	f.BoolVar(&o.version, "v", false, "same as --version")
	return f
}

func (o *options) setPassword(password string) error {
	o.password, o.hasPassword = password, true
	return nil
}

// setURL applies the option -u: it sets host, port, credentials, database and TLS from a redis:// or rediss:// URL.
// Parts that the URL omits keep their values. Errors repeat no part of the URL.
func (o *options) setURL(text string) error {
	u, err := url.Parse(text)
	// An unescaped /, ? or # in the password would make its beginning the host, which connection errors print.
	if err != nil || strings.Contains(u.Opaque+u.Path+u.RawQuery+u.Fragment, "@") {
		return errors.New("not a URL; percent-encode special characters in the password")
	}
	switch u.Scheme {
	case "redis", "valkey":
	case "rediss", "valkeys":
		o.tls = true
	default:
		return errors.New("the scheme must be redis or rediss")
	}
	o.host, o.port = cmp.Or(u.Hostname(), o.host), cmp.Or(u.Port(), o.port)
	if password, ok := u.User.Password(); ok {
		o.user, o.password, o.hasPassword = u.User.Username(), password, true
	} else if u.User != nil { // without a colon, it is the password
		o.password, o.hasPassword = u.User.Username(), true
	}
	if database := strings.TrimPrefix(u.Path, "/"); database != "" {
		if o.database, err = strconv.Atoi(database); err != nil {
			return errors.New("the path is not a database number")
		}
	}
	return nil
}

// endpoint returns the arguments for dialing the server.
func (o *options) endpoint() (network, address string) {
	if o.socket != "" {
		return "unix", o.socket
	}
	return "tcp", net.JoinHostPort(o.host, o.port)
}

// readTLSConfig returns the TLS configuration for the connection, or nil for plaintext. Without --tls it uses the TLS
// files of the node in the same container, if there are any, so that enabling TLS on a node breaks no health check.
func (o *options) readTLSConfig(node tlsconfig.Files) (*tls.Config, error) {
	if !o.tls {
		if node.CA == "" || o.socket != "" {
			return nil, nil
		}
		return tlsconfig.ReadClientConfig(node, "tls-")
	}
	config, err := tlsconfig.ReadClientConfig(o.files, "")
	if err != nil {
		return nil, err
	}
	config.ServerName = cmp.Or(o.serverName, o.host)
	// The original verifies the certificate chain but not the host name. Health checks rely on that: they connect to
	// 127.0.0.1, which few certificates name. Go can only turn off both checks, so verifyChain repeats the first.
	config.InsecureSkipVerify = true
	if !o.insecure {
		config.VerifyConnection = func(state tls.ConnectionState) error { return verifyChain(state, config.RootCAs) }
	}
	return config, nil
}

// verifyChain checks that the server's certificate is signed by one of roots, through the intermediates that the server
// has sent. Like the original redis-cli, it does not check the host name.
func verifyChain(state tls.ConnectionState, roots *x509.CertPool) error {
	intermediates := x509.NewCertPool()
	for _, certificate := range state.PeerCertificates[1:] {
		intermediates.AddCert(certificate)
	}
	_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates})
	return err
}
