package adminapi

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/base/resp"
)

// maxGreetingBytes bounds the replies with which a Redis port opens or refuses a tunnel.
const maxGreetingBytes = 4 << 10

// UseRedisPort makes requests go through KATA HTTP on a plain port, and returns the address to send them to. That
// differs from the port's only for a Unix socket, whose path cannot be the host of a URL. ctx must come from
// [WithClientOptions].
func UseRedisPort(ctx context.Context, address string) (host string) {
	host = address
	if access, ok := ctx.Value(clientOptionsKey{}).(*sharedClients); ok {
		access.mu.Lock()
		defer access.mu.Unlock()
		if strings.HasPrefix(address, "/") {
			host = fmt.Sprint("unix-socket-", len(access.tunneled)+1)
		}
		access.tunneled[host] = address
	}
	return host
}

// redisPortOf returns the plain port that carries the requests to a URL without a scheme, or "" if none does.
func redisPortOf(ctx context.Context, url string) string {
	access, ok := ctx.Value(clientOptionsKey{}).(*sharedClients)
	if !ok {
		return ""
	}
	host, _, _ := strings.Cut(url, "/")
	access.mu.Lock()
	defer access.mu.Unlock()
	return access.tunneled[host]
}

// Starting reports whether a Redis port has refused a request because its node is loading data or waiting for peers.
func Starting(err error) bool {
	refused, ok := errors.AsType[*refusedError](err)
	return ok && strings.HasPrefix(refused.message, "LOADING ")
}

// dialTunnel connects to a plain port, and turns the connection into one for HTTP.
func (o *ClientOptions) dialTunnel(ctx context.Context, address string) (net.Conn, error) {
	conn, err := discovery.Dial(ctx, address, o.TLS)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := o.openTunnel(conn); err != nil {
		_ = conn.Close() // it is not used
		// In TLS 1.3, a client learns only after its handshake that the server has rejected it.
		if _, broken := errors.AsType[*net.OpError](err); broken && o.TLS != nil {
			err = fmt.Errorf("%w: pass a client certificate with --tls-ca, --tls-cert and --tls-key", err)
		}
		return nil, err
	}
	return conn, nil
}

// openTunnel authenticates and sends KATA HTTP. A refusal becomes the error that the HTTP port would give.
func (o *ClientOptions) openTunnel(conn net.Conn) error {
	commands := [][]string{{"KATA", "HTTP"}}
	if o.Password != "" {
		commands = [][]string{{"AUTH", cmp.Or(o.User, katakv.DefaultUser), o.Password}, commands[0]}
	}
	replies := bufio.NewReader(io.LimitReader(conn, maxGreetingBytes))
	for _, command := range commands {
		if _, err := conn.Write(resp.AppendCommandStrings(nil, command...)); err != nil {
			return err
		}
		reply, err := replies.ReadString('\n')
		if err != nil {
			return err
		}
		if text, failed := strings.CutPrefix(strings.TrimSpace(reply), "-"); failed {
			refused := &refusedError{status: http.StatusForbidden, message: text}
			switch prefix, _, _ := strings.Cut(text, " "); prefix {
			case "NOAUTH", "WRONGPASS":
				refused.status = http.StatusUnauthorized
			case "LOADING":
				refused.status = http.StatusServiceUnavailable
			case "NOPERM":
				refused.message += ": on the Redis port this needs the permission for SYNC on all keys; " +
					"choose another --user, or start the node with KATAKV_HTTP_LISTEN"
			}
			return refused
		}
	}
	return nil
}
