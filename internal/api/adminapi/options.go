package adminapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"net/http"
	"sync"

	"github.com/katakv/katakv"
)

// ClientOptions say how this program connects to the HTTP ports of nodes: with TLS unless that is nil, and
// authenticated unless User and Password are empty.
type ClientOptions struct {
	TLS            *tls.Config
	User, Password string
}

type clientOptionsKey struct{}

// sharedClients keeps one HTTP client with TLS for each one without: a restore sends many requests over the same
// connections.
type sharedClients struct {
	ClientOptions
	mu      sync.Mutex
	clients map[*http.Client]*http.Client
}

// WithClientOptions returns a context for [Fetch], [Change] and [BeginAudit], which then use these options.
func WithClientOptions(ctx context.Context, access ClientOptions) context.Context {
	return context.WithValue(ctx, clientOptionsKey{},
		&sharedClients{ClientOptions: access, clients: make(map[*http.Client]*http.Client)})
}

// applyClientOptions adds the credentials from the request's context to the request, and returns the client to send it
// with. With TLS that is a copy of client, which is cached so that later requests reuse its connections.
func applyClientOptions(request *http.Request, client *http.Client) *http.Client {
	access, ok := request.Context().Value(clientOptionsKey{}).(*sharedClients)
	if !ok {
		return client
	}
	if access.User != "" || access.Password != "" {
		request.SetBasicAuth(cmp.Or(access.User, katakv.DefaultUser), access.Password)
	}
	if access.TLS == nil {
		return client
	}
	request.URL.Scheme = "https"
	access.mu.Lock()
	defer access.mu.Unlock()
	if access.clients[client] == nil {
		transport := client.Transport.(*http.Transport).Clone()
		transport.TLSClientConfig = access.TLS
		access.clients[client] = &http.Client{Transport: transport}
	}
	return access.clients[client]
}
