package membership

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/datadir"
)

// A node whose data directory is an old copy has forgotten votes and writes on which others rely. It must not take part
// in Raft. Three checks detect that:
//
//	at the start     the node asks every other one whether that has seen a start of it that is not in its data directory
//	at connections   a node stores the current start of another one on disk before it handles messages of that one; it
//	                 refuses a node with an older start, which then stops
//	later            a leader has proof that a replica here has lost entries; see replica.ContradictionError
//
// The first check also keeps the node from voting for one that lacks entries, while another node that has them is
// there.

// vouchTimeout is how long a start waits for nodes that do not answer. They may be down for long, and the shards may
// need this node. The lease grants of its previous run keep it from voting for almost as long anyway.
const vouchTimeout = time.Second

// Admission decides which nodes may connect. It keeps the last known start of each on disk.
type Admission struct {
	cfg       *Config
	directory *Directory

	// writing is held while the file is replaced. It is locked before mu.
	writing sync.Mutex
	mu      struct {
		sync.Mutex
		last map[katakv.NodeID]datadir.Start // the contents of the file
	}
}

// Load reads the last known start of each peer from the disk, by which a peer that runs on an old copy of its data
// directory is recognized. Call it before the node has a cluster map.
func (a *Admission) Load() {
	last, err := a.cfg.Dir.Peers()
	if err != nil {
		a.cfg.Logger.Warn("cannot read the peers' start history, so stale copies of their data directories may go "+
			"undetected: check this node's disk", "error", err)
	}
	a.mu.last = last
}

func (a *Admission) lastStart(id katakv.NodeID) datadir.Start {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mu.last[id]
}

// checkStart detects a connecting peer that runs on an old copy of its data directory, and so has forgotten votes and
// writes. The peer's start history in hello must include the last start that this node has seen of it. checkStart
// returns the reason for a refusal, or "", and outdated says that the directory is such a copy. If speaks is set, the
// peer is about to send messages, and its current start is made durable first.
func (a *Admission) checkStart(hello *wire.Hello, speaks bool) (reason string, outdated bool) {
	next := datadir.LastStart(hello.Boot, hello.Marks)
	if a.lastStart(hello.From) == next {
		return "", false
	}
	if speaks {
		a.writing.Lock()
		defer a.writing.Unlock()
	}
	// Another connection of the peer may have stored a start while this one waited for the lock.
	last := a.lastStart(hello.From)
	if !last.InHistory(hello.Boot, hello.Marks) {
		where, _ := a.directory.Resolve(hello.From)
		return fmt.Sprintf("node %v has seen start %d of node %v, at %s, which is missing from this copy",
			a.cfg.Transport.Identity().Self, last.Boot, hello.From, where), true
	}
	if !speaks || last == next {
		return "", false
	}
	if err := a.remember(hello.From, next); err != nil {
		return fmt.Sprintf("cannot record the start of node %v on disk: %v", hello.From, err), false
	}
	return "", false
}

// remember durably records the latest start of a peer, by which an old copy of its data directory is recognized later.
// It also drops the entries of removed nodes. The map in memory changes only after the file, so that no peer is
// admitted on a start that a crash could lose. The caller holds writing.
func (a *Admission) remember(id katakv.NodeID, start datadir.Start) error {
	last := map[katakv.NodeID]datadir.Start{id: start}
	a.mu.Lock()
	for other, known := range a.mu.last {
		if other != id && !a.directory.Removed(other) {
			last[other] = known
		}
	}
	a.mu.Unlock()
	if err := a.cfg.Dir.SetPeers(a.cfg.Transport.Identity().Cluster, last); err != nil {
		return err
	}
	a.mu.Lock()
	a.mu.last = last
	a.mu.Unlock()
	return nil
}

// Admit decides in the transport's handshake whether to accept a peer, and returns the reason for a refusal, or "". It
// refuses removed nodes, programs that lack the cluster's feature level, and old copies of data directories; outdated
// marks the last case. speaks says that the peer wants to send messages. If such a peer has a newer cluster map, this
// node fetches it in the background.
func (a *Admission) Admit(hello *wire.Hello, speaks bool) (reason string, outdated bool) {
	// A node that is not in the map yet is admitted, because the map here may be old.
	if a.directory.Removed(hello.From) {
		return fmt.Sprintf("node %v was removed from the cluster", hello.From), false
	}
	if reason := a.admitLevel(hello); reason != "" {
		return reason, false
	}
	if _, epoch := a.directory.MapVersion(); speaks && hello.Epoch > epoch {
		if address, ok := a.directory.Resolve(hello.From); ok {
			a.directory.pullMap(address)
		}
	}
	if a.cfg.Host.Topology().Map == nil {
		return "", false
	}
	return a.checkStart(hello, speaks)
}

// Outdated stops this node: another one has seen a later state of its data directory. transport calls it.
func (a *Admission) Outdated(reason string) {
	if !a.cfg.Host.Failing() {
		a.cfg.Host.Fail(a.cfg.Dir.MarkOldCopy(a.locate(reason), true))
	}
}

// locate adds this node's address to the reason if another node has seen it elsewhere: a second copy may run there.
func (a *Admission) locate(reason string) string {
	if here := a.cfg.Advertised.Peer; !strings.Contains(reason, here) {
		return fmt.Sprintf("%s; this one is at %s", reason, here)
	}
	return reason
}

// AddressesToAsk returns the addresses that CheckNotOldCopy queries at startup: those of all peers that are not dead,
// which may have seen a later start of this node. If the map has another address for this node, that is included,
// because the original may still run there. At the first start there are none.
func (a *Admission) AddressesToAsk() []string {
	if a.cfg.Transport.Identity().Boot <= 1 {
		return nil
	}
	var addresses []string
	t := a.cfg.Host.Topology()
	for i := range t.Map.Nodes {
		other := &t.Map.Nodes[i]
		if other.State != placement.NodeDead && (other.ID != t.Self || other.Addresses.Peer != a.cfg.Advertised.Peer) {
			addresses = append(addresses, other.Addresses.Peer)
		}
	}
	return addresses
}

// CheckNotOldCopy queries other nodes in parallel at startup, and returns an error if this data directory is an old
// copy. Such a copy has forgotten votes and writes, and must not take part in Raft. Nodes that do not answer within
// vouchTimeout are skipped: they make the check when they connect.
func (a *Admission) CheckNotOldCopy(ctx context.Context, addresses []string) error {
	ctx, cancel := context.WithTimeout(ctx, vouchTimeout)
	defer cancel()
	me := a.cfg.Transport.Identity()
	answers := make(chan error, len(addresses))
	for _, address := range addresses {
		if !a.cfg.Group.Start(func() { answers <- a.askForLaterStart(ctx, address, me) }) {
			answers <- nil
		}
	}
	for range addresses {
		if err := <-answers; err != nil {
			return err
		}
	}
	return nil
}

// askForLaterStart checks with the node at an address whether this node may start. It returns an error if that node has
// seen a later start of this one, runs under the same node id, or reports a feature level that this program lacks. An
// old or duplicate data directory is usually also marked as unusable. An unreachable node is no error.
func (a *Admission) askForLaterStart(ctx context.Context, address string, me transport.Identity) error {
	other, err := a.cfg.Client.CheckAdmission(ctx, address, me)
	if outdated, ok := errors.AsType[*transport.OutdatedError](err); ok {
		return a.cfg.Dir.MarkOldCopy(a.locate(outdated.Reason), false)
	}
	if level, ok := errors.AsType[*placement.LevelError](err); ok && level.Cluster == me.Cluster {
		return level
	}
	if err == nil && other.Self == me.Self && other != me {
		if a.bothAlone(ctx, address) {
			return fmt.Errorf("node %v is already running at %s, and %s is a copy of its data directory, started at "+
				"%s: to use the copy, stop that node first; to add a node, start it with an empty directory and "+
				"--join %[2]s", me.Self, address, a.cfg.Dir.Path(), a.cfg.Advertised.Peer)
		}
		// The other node continues. The mark keeps this directory from being used once that node has stopped. If the
		// mark cannot be written, this start fails all the same.
		_ = a.cfg.Dir.MarkOldCopy(fmt.Sprintf("node %v ran at %s when this copy was started", me.Self, address), false)
		if a.isAtRecordedAddress() {
			return fmt.Errorf("node %v is already running at %s, but its address is %s, so %s may be the original and "+
				"the other a copy. Keep both directories. If the cluster does not become available, stop all nodes, "+
				"and run 'katakv recover plan' with the directories that you have",
				me.Self, address, a.cfg.Advertised.Peer, a.cfg.Dir.Path())
		}
		return fmt.Errorf("node %v is already running at %s, and %s is a copy of its data directory, started at %s: "+
			"delete the copy; to add a node, start it with an empty directory and --join %s, or with a peer list",
			me.Self, address, a.cfg.Dir.Path(), a.cfg.Advertised.Peer, address)
	}
	return nil
}

// isAtRecordedAddress reports whether this node has the address that its cluster map has for it.
func (a *Admission) isAtRecordedAddress() bool {
	t := a.cfg.Host.Topology()
	self := t.Map.Node(t.Self)
	return self != nil && self.Addresses.Peer == a.cfg.Advertised.Peer
}

// bothAlone reports whether this copy of a data directory and its original, which runs at address, are each the only
// member of their cluster. Then no other node relies on the original's votes and writes, so the copy is not marked as
// outdated, and remains usable as a backup.
//
// If the original does not send its cluster map, this copy's decides: a mark could not be undone, and without one the
// copy is as safe as if it had never been started.
func (a *Admission) bothAlone(ctx context.Context, address string) bool {
	if len(a.cfg.Host.Topology().Map.Nodes) > 1 {
		return false
	}
	status, err := askMember(ctx, a.cfg.Client, address, a.cfg.Transport.Identity().Cluster)
	if err != nil {
		return true
	}
	original, err := placement.Decode(status.Map)
	return err != nil || len(original.Nodes) == 1
}

// A node whose program does not support the feature level of its cluster must not take part. It learns that from its
// own disk or from another node, and stops. Its data stays as it was.

// admitLevel returns why a connection with a peer must be refused, or "": the program of one of the two nodes does not
// support the cluster's feature level, or the other's is too old for this one. The higher of the levels in their maps
// counts, because either map may be stale.
func (a *Admission) admitLevel(hello *wire.Hello) string {
	if hello.MaxFeatureLevel < katakv.MinFeatureLevel {
		return fmt.Sprintf("node %v runs a program of feature level %d, and node %v needs at least %d: start the "+
			"newer katakv on all nodes, or go back and upgrade through each release in turn",
			hello.From, hello.MaxFeatureLevel, a.cfg.Transport.Identity().Self, katakv.MinFeatureLevel)
	}
	level, _ := a.directory.MapVersion()
	level = max(level, hello.FeatureLevel)
	id, supports := hello.From, hello.MaxFeatureLevel
	if katakv.MaxFeatureLevel < level {
		id, supports = a.cfg.Transport.Identity().Self, katakv.MaxFeatureLevel
	}
	if supports >= level {
		return ""
	}
	return fmt.Sprintf("node %v supports feature level %d, the cluster is at %d: start a newer katakv there",
		id, supports, level)
}
