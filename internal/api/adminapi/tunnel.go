package adminapi

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
)

// maxGreetingBytes bounds the replies with which a Redis port opens or refuses a tunnel.
const maxGreetingBytes = 4 << 10

// UseRedisPort makes the requests of a [BackupClient] to an address go through KATA HTTP, because the address is that
// of a plain port. ctx must come from [WithClientOptions].
func UseRedisPort(ctx context.Context, address string) {
	if access, ok := ctx.Value(clientOptionsKey{}).(*sharedClients); ok {
		access.mu.Lock()
		defer access.mu.Unlock()
		access.tunneled[address] = true
	}
}

// dialTunnel connects to a plain port, and turns the connection into one for HTTP.
func (o *ClientOptions) dialTunnel(ctx context.Context, network, address string) (net.Conn, error) {
	dial := new(net.Dialer).DialContext
	if o.TLS != nil {
		dial = (&tls.Dialer{Config: o.TLS}).DialContext
	}
	conn, err := dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := o.openTunnel(conn); err != nil {
		_ = conn.Close() // it is not used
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
			if strings.HasPrefix(text, "NOAUTH") || strings.HasPrefix(text, "WRONGPASS") {
				refused.status = http.StatusUnauthorized
			}
			return refused
		}
	}
	return nil
}
