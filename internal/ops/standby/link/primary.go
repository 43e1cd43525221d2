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
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// dialTimeout is how long a node may take to accept a connection and name its HTTP port, before the next is tried.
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

	next int    // index of the plain port to try next
	node string // the HTTP port in use, or ""

	supported bool // see checkLevel
}

func newPrimary(ctx context.Context, followed placement.Followed, access Access) *primary {
	options := access.options(followed)
	return &primary{
		ctx: ctx, addrs: followed.Addrs, options: options,
		http: &http.Client{Transport: &http.Transport{TLSClientConfig: options.TLS, DialContext: dialWatched}},
	}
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
			p.node = ""
		}
	}()
	where := url.URL{Scheme: "http", Host: p.node, Path: path}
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

// findNode chooses the node of the primary that gets the HTTP requests, unless one is chosen already. The setting
// follow lists only plain (Redis) ports, so it tries these round-robin until one reports its node's HTTP port.
func (p *primary) findNode() (err error) {
	for tried := 0; p.node == "" && tried < len(p.addrs); tried++ {
		p.node, err = p.httpPortOf(p.addrs[p.next])
		p.next = (p.next + 1) % len(p.addrs)
	}
	if err != nil {
		return fmt.Errorf("connect to the primary: %w", err)
	}
	return nil
}

// httpPortOf returns the HTTP address of the primary's node whose plain (Redis) port is at addr. The port number comes
// from INFO. The host is that of addr, which the standby is known to reach.
func (p *primary) httpPortOf(addr string) (string, error) {
	ctx, cancel := context.WithTimeout(p.ctx, dialTimeout)
	defer cancel()
	conn, err := client.Dial(ctx, addr, p.options)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	info, err := conn.Do(ctx, "INFO", "server")
	if err != nil {
		return "", err
	}
	host, _, err := net.SplitHostPort(addr)
	for line := range strings.Lines(info.Text()) {
		if port, found := strings.CutPrefix(strings.TrimSpace(line), "http_port:"); found {
			return net.JoinHostPort(host, port), err
		}
	}
	return "", fmt.Errorf("%s is not a node of a running KataKV cluster", addr)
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
