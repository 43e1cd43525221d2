package link

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// dialTimeout is how long a node may take to accept a connection and name its HTTP port.
	dialTimeout = 3 * time.Second
	// stallTimeout is how long a node may be silent. It covers the attempts at a cut in a busy primary.
	stallTimeout = 15 * time.Second
	// maxProblemBytes bounds what is read of an HTTP error.
	maxProblemBytes = 64 << 10
)

// Access is how a standby's node authenticates to the primary.
type Access struct {
	Password string
	TLS      *tls.Config // for katakvs://; nil: the CAs of this machine
}

// options returns how to connect to the plain ports of a primary.
func (a Access) options(primary placement.Followed) client.Options {
	options := client.Options{User: primary.User, Password: a.Password}
	if primary.TLS {
		options.TLS = cmp.Or(a.TLS, &tls.Config{MinVersion: tls.VersionTLS12})
	}
	return options
}

// primary is a [standby.Primary] over HTTP. It uses one node until that fails, and then the next one.
type primary struct {
	ctx     context.Context
	addrs   []string // plain ports
	options client.Options
	http    *http.Client

	// contact is contactPort, except in tests.
	contact func(ctx context.Context, addr string) contact

	// cluster is the one whose data the standby has, or zero. learned are further plain ports of it.
	cluster katakv.ClusterID
	learned []string

	node      contact // the node in use, or the zero value
	lastTried string  // the plain port that was chosen last
	isDirect  *bool   // whether node is reached at its advertised address; nil: not checked yet

	supported bool // see checkLevel
}

func newPrimary(ctx context.Context, followed placement.Followed, access Access) *primary {
	options := access.options(followed)
	p := &primary{
		ctx: ctx, addrs: followed.Addrs, options: options,
		http: &http.Client{Transport: &http.Transport{TLSClientConfig: options.TLS, DialContext: dialWatched}},
	}
	p.contact = p.contactPort
	return p
}

// Changes implements [standby.Primary].
func (p *primary) Changes(request *standby.Request, take func(*standby.Message) error) error {
	return p.post(standby.ChangesPath, request, take)
}

// Copy implements [standby.Primary].
func (p *primary) Copy(request *standby.Request, take func(*standby.Message) error) error {
	return p.post(standby.CopyPath, request, take)
}

func (p *primary) post(path string, request *standby.Request, take func(*standby.Message) error) error {
	p.cluster, p.learned = request.Cluster, request.Nodes
	if err := p.checkLevel(); err != nil {
		return err
	}
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	return p.ask(http.MethodPost, path, body, func(answer io.Reader) error { return standby.ReadAnswer(answer, take) })
}

// checkLevel refuses a primary that an older release runs. Levels never fall, so it asks only until one is accepted.
func (p *primary) checkLevel() error {
	if p.supported {
		return nil
	}
	var cluster struct{ FeatureLevel katakv.FeatureLevel }
	if err := p.get("/v1/cluster", &cluster); err != nil {
		return err
	}
	if cluster.FeatureLevel < katakv.MinFeatureLevel {
		return fmt.Errorf("the primary is at feature level %d, and this standby needs %d: upgrade the primary",
			cluster.FeatureLevel, katakv.MinFeatureLevel)
	}
	p.supported = true
	return nil
}

func (p *primary) get(path string, into any) error {
	return p.ask(http.MethodGet, path, nil, func(body io.Reader) error { return json.NewDecoder(body).Decode(into) })
}

// ask sends an authenticated HTTP request to a node of the primary cluster, and passes the response body to read. After
// any error it forgets that node, so that the next request fails over to the next address.
func (p *primary) ask(method, path string, body []byte, read func(io.Reader) error) (err error) {
	if err := p.findNode(); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			p.node = contact{}
		}
	}()
	where := url.URL{Scheme: "http", Host: p.node.http, Path: path}
	if p.options.TLS != nil {
		where.Scheme = "https"
	}
	request, err := http.NewRequestWithContext(p.ctx, method, where.String(), bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	if p.options.Password != "" {
		request.SetBasicAuth(cmp.Or(p.options.User, katakv.DefaultUser), p.options.Password)
	}
	answer, err := p.http.Do(request)
	if err != nil {
		return fmt.Errorf("ask the primary: %w", err)
	}
	defer func() { _ = answer.Body.Close() }()
	rest := io.LimitReader(answer.Body, maxProblemBytes)
	if answer.StatusCode != http.StatusOK {
		var problem struct{ Message string }
		_ = json.NewDecoder(rest).Decode(&problem) // otherwise the status is all there is
		return fmt.Errorf("the primary refuses %s: %s", path, cmp.Or(problem.Message, answer.Status))
	}
	if err = read(answer.Body); err == nil {
		_, _ = io.Copy(io.Discard, rest) // the connection is reused only after the end of the body
	}
	return err
}

// contactPort asks the node whose plain (Redis) port is at addr for its cluster and HTTP port. The host of the HTTP
// address is that of addr, which the standby is known to reach.
func (p *primary) contactPort(ctx context.Context, addr string) contact {
	c := contact{plain: addr}
	info, err := p.serverInfo(ctx, addr)
	if err != nil {
		c.err = err
		return c
	}
	host, _, _ := net.SplitHostPort(addr) // it was dialed
	for line := range strings.Lines(info) {
		switch name, value, _ := strings.Cut(strings.TrimSpace(line), ":"); name {
		case "http_port":
			c.http = net.JoinHostPort(host, value)
		case remote.ClusterIDField:
			c.cluster = value
		}
	}
	if c.http == "" {
		c.err = fmt.Errorf("%s is not a node of a running KataKV cluster", addr)
	}
	return c
}

func (p *primary) serverInfo(ctx context.Context, addr string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := client.Dial(ctx, addr, p.options)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	info, err := conn.Do(ctx, "INFO", "server")
	return info.Text(), err
}

func dialWatched(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return watched{conn}, nil
}

// watched is a connection that fails after stallTimeout without progress.
type watched struct{ net.Conn }

// Read implements io.Reader.
func (c watched) Read(p []byte) (int, error) {
	_ = c.SetDeadline(clock.Wall().Add(stallTimeout)) // if it fails, so does the read
	return c.Conn.Read(p)
}

// Write implements io.Writer. It also extends the read that waits for the answer.
func (c watched) Write(p []byte) (int, error) {
	_ = c.SetDeadline(clock.Wall().Add(stallTimeout)) // if it fails, so does the write
	return c.Conn.Write(p)
}
