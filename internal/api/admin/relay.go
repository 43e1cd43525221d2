package admin

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// relayTimeout ends a relayed request whose caller has set no earlier deadline.
	relayTimeout = 10 * time.Second
	// maxRelayedBytes bounds a relayed response. The largest, /v1/load, has about 200 bytes for each replica.
	maxRelayedBytes = 4 << 20
)

// relayQuery and relayAnswer are the bodies of an [activity.QueryAdmin]: a request and its response in HTTP/1.1.
type relayQuery struct {
	Kind    activity.QueryKind
	Request []byte
}

type relayAnswer struct{ Response []byte }

// peer is the admin API of a node of this cluster.
type peer struct {
	client  *http.Client
	address string
}

// peerOf returns how the console's queries reach a node: over the peer port, because the HTTP port may be closed or
// listen only on loopback.
func (h *handler) peerOf(m *placement.Map, id katakv.NodeID) peer {
	relay := h.authorizer.relay
	if relay == nil {
		return peer{peerClient, m.Node(id).Addresses.HTTP}
	}
	return peer{&http.Client{Transport: relayTransport{relay, id}}, id.String()}
}

func (p peer) fetch(ctx context.Context, path string, into any) error {
	return adminapi.FetchBy(ctx, p.client, p.address, path, into)
}

// relayTransport sends requests to one node, with the token of [authorizer.peerContext]. So they have the permissions
// of the user, not those of a peer.
type relayTransport struct {
	server *Server
	to     katakv.NodeID
}

// RoundTrip implements [http.RoundTripper].
func (t relayTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx, config := request.Context(), &t.server.config
	request = signed(request)
	request.Close = true
	var encoded bytes.Buffer
	if err := request.Write(&encoded); err != nil {
		return nil, err
	}
	q := relayQuery{Kind: activity.QueryAdmin, Request: encoded.Bytes()}
	var answer *relayAnswer
	if t.to == config.Backend.Topology().Self {
		answer = t.server.serveRelayed(ctx, q)
	} else if answer = activity.Ask[relayAnswer](ctx, config.Peers, t.to, q, relayTimeout); answer == nil {
		return nil, adminapi.ErrNoAnswer
	}
	return http.ReadResponse(bufio.NewReader(bytes.NewReader(answer.Response)), request)
}

// serveRelayed answers the request of a [relayTransport]. The user's own node has applied protected mode.
func (s *Server) serveRelayed(ctx context.Context, q relayQuery) *relayAnswer {
	ctx, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()
	client, server := net.Pipe()
	context.AfterFunc(ctx, func() { _ = client.Close() })
	var answer relayAnswer
	var group sync.WaitGroup
	group.Go(func() {
		defer cancel()
		if _, err := client.Write(q.Request); err == nil {
			answer.Response, _ = io.ReadAll(io.LimitReader(client, maxRelayedBytes)) // the asker notices a missing end
		}
	})
	s.serveConn(server, entrance{admitted: true}, func(r *http.Request) bool {
		if r.URL.Path == loginPath { // for the owner of a session
			return r.Method == http.MethodGet || r.Method == http.MethodDelete
		}
		return r.URL.Path == "/v1/load" || r.URL.Path == historyPath || r.Method == http.MethodHead && httpapi.Owns(r)
	})
	group.Wait()
	return &answer
}
