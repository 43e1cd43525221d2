package transport

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Handler handles messages and events of connections. Its methods are called from several goroutines.
type Handler interface {
	// Receive handles a message from a node; messages of one class come in order. While it blocks, only that connection
	// waits, but it must return when its owner is stopping. It owns m.
	Receive(from katakv.NodeID, m wire.Message)

	// PeerUp says that there is now a connection for sending to node.
	PeerUp(node katakv.NodeID, class wire.Class)

	// PeerDown says that this connection broke, or that the first attempt to connect failed. Send returns false until
	// PeerUp.
	PeerDown(node katakv.NodeID, class wire.Class)

	// PeerRefused says that nothing listens at the node's address.
	PeerRefused(node katakv.NodeID)

	// PeerDenied says that whoever listens at the node's address refused this node in the handshake.
	PeerDenied(node katakv.NodeID, address string)

	// Admin answers a NodeStatusRequest, BootstrapRequest or JoinRequest; nil means that it cannot.
	Admin(request wire.Message) wire.Message
}

// Identity identifies a node. Self and Cluster are zero until it is part of a cluster.
type Identity struct {
	Self    katakv.NodeID
	Cluster katakv.ClusterID
	Boot    katakv.BootID
	Marks   string // see [wire.Hello]
}

// DialFunc connects to an address ("host:port"). It returns when ctx ends.
type DialFunc func(ctx context.Context, address string) (net.Conn, error)

// Config builds a Transport.
type Config struct {
	Identity Identity
	// Restarting is set if the node is a member, but has no Identity because it has not opened its data yet.
	Restarting bool
	// Listener accepts the connections of other nodes. The Transport closes it.
	Listener net.Listener
	// Dial opens connections; nil means [DialTCP].
	Dial DialFunc
	// Guard authenticates connections in both directions; nil means [Unguarded].
	Guard Guard
	// MapVersion returns the feature level and the epoch of the node's cluster map, which the handshake tells other
	// nodes. It must not block. Nil: there is no map.
	MapVersion func() (katakv.FeatureLevel, katakv.Epoch)
	// Resolve returns the address of a node. It is called before each attempt to connect, from several goroutines, and
	// must not block.
	Resolve func(katakv.NodeID) (address string, ok bool)
	// Admit decides in the handshake whether to accept a node of the same cluster, whichever side opened the
	// connection. An empty reason accepts it. speaks is set if the other node has opened the connection to send peer
	// messages. outdated says that its data directory is an old copy. Admit may block for a while. Nil accepts all.
	Admit func(hello *wire.Hello, speaks bool) (reason string, outdated bool)
	// Outdated is called when another node says that this node's data directory is an old copy. Nil ignores it.
	Outdated func(reason string)
	// Readdressed is called when a node has restarted and connects from another IP address, before its messages are
	// handled. It must not block. Nil ignores it.
	Readdressed func(katakv.NodeID)
	// MayConnect reports whether this node may connect to others, which then record its start. Until it may, Send
	// returns false. It must not block. Nil: always.
	MayConnect func() bool
	Handler    Handler
	Logger     *slog.Logger // nil discards
	// Seed is for the random part of the wait between attempts to connect, which keeps nodes from connecting all at
	// once.
	Seed   uint64
	Limits Limits
}

// Limits bound memory, connections and waiting. Zero fields select the defaults.
type Limits struct {
	// QueueBytes bounds, for each class, the encoded messages that wait for one node or are being written to it. An
	// empty queue accepts one message of any size.
	QueueBytes [wire.ClassCount]int
	// AnswerBytes, unless zero, is a lower limit from which a queue refuses large answers to forwarded requests. Small
	// requests may ask for any number of those.
	AnswerBytes int
	// QueueMessages bounds the number of the messages.
	QueueMessages int
	// MaxInbound bounds the accepted connections, also those in their handshake.
	MaxInbound int

	DialTimeout      time.Duration
	HandshakeTimeout time.Duration
	// WriteTimeout is how long one mebibyte may take.
	WriteTimeout time.Duration
	// AdminTimeout is how long an admin connection may be silent.
	AdminTimeout time.Duration
	// MinBackoff and MaxBackoff bound the wait between two attempts to connect.
	MinBackoff, MaxBackoff time.Duration
}

// Defaults for Limits.
const (
	// Control messages are small; this many bytes are minutes of heartbeats.
	defaultControlQueueBytes = 4 << 20
	// Log messages wait in bursts of a few of the largest entries.
	defaultLogQueueBytes = 64 << 20
	// Snapshots have their own flow control, and the router bounds forwarded requests.
	defaultBulkQueueBytes = 64 << 20

	defaultQueueMessages = 1 << 16

	// Three connections from each of the most nodes there may be, and spare capacity for administrators.
	defaultMaxInbound = int(wire.ClassCount)*katakv.MaxNodes + 1024

	defaultDialTimeout      = 3 * time.Second
	defaultHandshakeTimeout = 5 * time.Second
	defaultWriteTimeout     = 10 * time.Second
	defaultAdminTimeout     = 30 * time.Second

	// A restarted peer is reconnected within one election timeout of being reachable.
	defaultMinBackoff = 20 * time.Millisecond
	defaultMaxBackoff = time.Second
)

// Sizes that need no setting.
const (
	// maxReusedBufferBytes is the largest buffer that is kept for reuse. Larger ones are freed after a burst.
	maxReusedBufferBytes = 2 << 20

	// readBufferBytes is enough to read what a busy peer sends at a time with one system call.
	readBufferBytes = 64 << 10

	// firstPayloadBytes is the buffer for a frame before any of it has arrived. It doubles as bytes come in.
	firstPayloadBytes = 64 << 10

	// maxAcceptWait bounds the wait after a failed accept, for example when the process has no free file descriptors.
	maxAcceptWait = time.Second
)

// setDefaults gives each queue limit, connection limit, timeout and backoff of the transport its default if it is zero.
func (l *Limits) setDefaults() {
	l.QueueBytes[wire.ClassControl] = cmp.Or(l.QueueBytes[wire.ClassControl], defaultControlQueueBytes)
	l.QueueBytes[wire.ClassLog] = cmp.Or(l.QueueBytes[wire.ClassLog], defaultLogQueueBytes)
	l.QueueBytes[wire.ClassBulk] = cmp.Or(l.QueueBytes[wire.ClassBulk], defaultBulkQueueBytes)
	l.QueueMessages = cmp.Or(l.QueueMessages, defaultQueueMessages)
	l.MaxInbound = cmp.Or(l.MaxInbound, defaultMaxInbound)
	l.DialTimeout = cmp.Or(l.DialTimeout, defaultDialTimeout)
	l.HandshakeTimeout = cmp.Or(l.HandshakeTimeout, defaultHandshakeTimeout)
	l.WriteTimeout = cmp.Or(l.WriteTimeout, defaultWriteTimeout)
	l.AdminTimeout = cmp.Or(l.AdminTimeout, defaultAdminTimeout)
	l.MinBackoff = cmp.Or(l.MinBackoff, defaultMinBackoff)
	l.MaxBackoff = cmp.Or(l.MaxBackoff, defaultMaxBackoff)
}
