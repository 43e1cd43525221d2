package link

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// maxLearnedNodes is how many nodes of the primary a standby remembers. It loses the primary only if all of them
	// are replaced while it cannot reach any.
	maxLearnedNodes = 16
	// learnInterval is how often the primary is asked for its nodes when no cut has shown a change of its map, as
	// during a base copy.
	learnInterval = 10 * time.Second
	// dialStagger is how long one address may be silent before the next is tried too. Replaced nodes are often silent,
	// and waiting for dialTimeout at each would add up.
	dialStagger = 250 * time.Millisecond
)

// contact is a node's answer at a plain port.
type contact struct {
	plain, http string
	cluster     string
	err         error
}

// findNode chooses the node of the primary that gets the HTTP requests, unless one is chosen already. It tries the
// configured and the learned plain ports round-robin, until a node of the wanted cluster reports its HTTP port.
//
// An address may have passed to another cluster. Such a node is chosen only if no other answers and the operator has
// named it. It then refuses the request, which stops replication until the operator decides.
func (p *primary) findNode() error {
	if p.node.http != "" {
		return nil
	}
	addrs := slices.Clone(p.addrs)
	for _, addr := range p.learned {
		if p.cluster != 0 && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	first := slices.Index(addrs, p.lastTried) + 1
	addrs = slices.Concat(addrs[first:], addrs[:first])
	contacts := p.contactUntilWanted(addrs)
	chosen := slices.IndexFunc(contacts, p.isWanted)
	if chosen < 0 {
		chosen = slices.IndexFunc(contacts, func(c contact) bool {
			return c.err == nil && slices.Contains(p.addrs, c.plain)
		})
	}
	if chosen < 0 {
		return fmt.Errorf("connect to the primary: %w", failureOf(contacts))
	}
	p.node, p.lastTried, p.isDirect = contacts[chosen], contacts[chosen].plain, nil
	return nil
}

func (p *primary) isWanted(c contact) bool {
	return c.err == nil && (p.cluster == 0 || c.cluster == p.cluster.String())
}

// contactUntilWanted contacts addresses in order, and returns the answers up to the first from the wanted cluster.
func (p *primary) contactUntilWanted(addrs []string) (contacts []contact) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(p.ctx)
	defer cancel()
	answers := make(chan contact, len(addrs))
	for started := 0; len(contacts) < len(addrs); {
		var stagger <-chan time.Time
		if started < len(addrs) {
			addr := addrs[started]
			started++
			running.Go(func() { answers <- p.contact(ctx, addr) })
			stagger = clock.After(dialStagger)
		}
		select {
		case c := <-answers:
			contacts = append(contacts, c)
			if p.isWanted(c) {
				return contacts
			}
		case <-stagger:
		}
	}
	return contacts
}

// failureOf says why no address was usable. The text does not depend on the order of the answers, because each change
// of it is stored.
func failureOf(contacts []contact) error {
	var reasons []string
	for _, c := range contacts {
		reason := "it belongs to another cluster"
		if c.err != nil {
			reason = c.err.Error()
		}
		if !strings.Contains(reason, c.plain) {
			reason = c.plain + ": " + reason
		}
		reasons = append(reasons, reason)
	}
	slices.Sort(reasons)
	return errors.New(strings.Join(reasons, "; "))
}

// nodeLearner keeps the primary's nodes up to date in the replication state.
type nodeLearner struct {
	epoch katakv.Epoch // of the primary's map, when the nodes were last stored
	dueAt time.Duration
}

// update follows each step of replication. A failure is only retried later: if it lasts, the steps report it.
func (l *nodeLearner) update(p *primary, applier *standby.Applier, stepSucceeded bool) {
	s, now := applier.State(), clock.Monotonic()
	hasChanged := stepSucceeded && s.Catalog.Epoch != l.epoch
	isReplicating := s.Primary != 0 && s.Stopped == ""
	if !isReplicating || !hasChanged && now < l.dueAt {
		return
	}
	l.dueAt = now + learnInterval
	p.cluster, p.learned = s.Primary, s.Nodes
	nodes, err := p.listNodes(s.Primary)
	if err == nil && nodes != nil {
		err = applier.RememberNodes(s.Primary, nodes)
	}
	if err == nil {
		l.epoch = s.Catalog.Epoch
	}
}

// member is a node in the primary's /v1/cluster.
type member struct {
	State     string
	Addresses placement.Addresses
}

// listNodes returns the plain ports at which the standby can expect to reach a cluster later, or nil if there are none.
//
// A standby that reaches the primary through a proxy or tunnel learns nothing. The advertised addresses may mean other
// machines in its own network, and using them would send the password and the data around a tunnel's encryption.
func (p *primary) listNodes(cluster katakv.ClusterID) ([]string, error) {
	var view struct {
		Cluster string
		Nodes   []member
	}
	err := p.get("/v1/cluster", &view)
	if err != nil || view.Cluster != cluster.String() {
		return nil, err
	}
	if p.isDirect == nil {
		p.isDirect = new(p.isAdvertised(p.node.plain, view.Nodes))
	}
	if !*p.isDirect {
		return nil, nil
	}
	// Active nodes come first, since the others are about to leave.
	var addrs []string
	for _, state := range []placement.NodeState{placement.NodeActive, placement.NodeDraining} {
		for _, n := range view.Nodes {
			_, _, err := net.SplitHostPort(n.Addresses.Plain)
			if err == nil && n.State == state.String() {
				addrs = append(addrs, n.Addresses.Plain)
			}
		}
	}
	return addrs[:min(len(addrs), maxLearnedNodes)], nil
}

// isAdvertised reports whether an address is the advertised plain port of a node, perhaps under another name.
func (p *primary) isAdvertised(addr string, nodes []member) bool {
	if slices.ContainsFunc(nodes, func(n member) bool { return n.Addresses.Plain == addr }) {
		return true
	}
	ctx, cancel := context.WithTimeout(p.ctx, dialTimeout)
	defer cancel()
	host, port, _ := net.SplitHostPort(addr)
	used, _ := net.DefaultResolver.LookupHost(ctx, host) // a name that cannot be resolved matches nothing
	return slices.ContainsFunc(nodes, func(n member) bool {
		otherHost, otherPort, _ := net.SplitHostPort(n.Addresses.Plain)
		if otherPort != port {
			return false
		}
		advertised, _ := net.DefaultResolver.LookupHost(ctx, otherHost)
		return slices.ContainsFunc(advertised, func(ip string) bool { return slices.Contains(used, ip) })
	})
}
