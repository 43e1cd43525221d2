package adminapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"

	"github.com/katakv/katakv"
)

// ClientOptions say how this program connects to the HTTP ports of nodes: with TLS unless that is nil, and
// authenticated unless User and Password are empty.
type ClientOptions struct {
	TLS            *tls.Config
	User, Password string
	// RedisPassword replaces an empty Password on Redis ports.
	RedisPassword string
}

type clientOptionsKey struct{}

// sharedClients keeps one HTTP client with TLS, and one for Redis ports, for each one without: a restore sends many
// requests over the same connections.
type sharedClients struct {
	ClientOptions
	mu      sync.Mutex
	clients map[clientKey]*http.Client
	// tunneled has the addresses of [UseRedisPort], by the hosts that stand for them.
	tunneled map[string]string
}

type clientKey struct {
	base *http.Client
	// redisPort is empty for HTTP ports.
	redisPort string
}

// WithClientOptions returns a context for [Fetch], [Change] and [BeginAudit], which then use these options.
func WithClientOptions(ctx context.Context, access ClientOptions) context.Context {
	return context.WithValue(ctx, clientOptionsKey{}, &sharedClients{
		ClientOptions: access, clients: make(map[clientKey]*http.Client), tunneled: make(map[string]string),
	})
}

// applyClientOptions adds the credentials from the request's context to the request, and returns the client to send it
// with. With TLS or a Redis port that is a copy of client, which is cached so that later requests reuse its
// connections.
func applyClientOptions(request *http.Request, client *http.Client) *http.Client {
	access, ok := request.Context().Value(clientOptionsKey{}).(*sharedClients)
	if !ok {
		return client
	}
	access.mu.Lock()
	defer access.mu.Unlock()
	key, options := clientKey{client, access.tunneled[request.URL.Host]}, access.ClientOptions
	tunneled := key.redisPort != ""
	if tunneled {
		options.Password = cmp.Or(options.Password, options.RedisPassword)
	}
	if options.User != "" || options.Password != "" {
		request.SetBasicAuth(cmp.Or(options.User, katakv.DefaultUser), options.Password)
	}
	if access.TLS == nil && !tunneled {
		return client
	}
	if !tunneled { // a tunnel is inside the TLS of the Redis port
		request.URL.Scheme = "https"
	}
	if access.clients[key] == nil {
		transport := client.Transport.(*http.Transport).Clone()
		if transport.TLSClientConfig = access.TLS; tunneled {
			transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
				return options.dialTunnel(ctx, key.redisPort)
			}
		}
		access.clients[key] = &http.Client{Transport: transport}
	}
	return access.clients[key]
}
