package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/raft/wire"
)

// A host name may have several addresses. They belong to one node if that has several networks, and to different nodes
// if two deployments share a network and use the same names. TCP settles for the first address that accepts the
// connection, and only the handshake shows whether the right node is there.

const (
	// maxAddresses bounds the addresses of one name that are tried.
	maxAddresses = 16
	// stragglerTimeout is how long the other addresses of a name may take once one has answered. Some never answer,
	// such as an IPv6 address without a route.
	stragglerTimeout = time.Second
)

// lookupHost resolves a name. Tests replace it.
var lookupHost = net.DefaultResolver.LookupNetIP

// chosenIP is the key of a context value: the address that [DialTCP] uses in place of the host. The dialers in between
// still see the name, which a certificate must match.
type chosenIP struct{}

// HasHostName reports whether the host in "host:port" is a name, not an IP address.
func HasHostName(address string) bool {
	host, _, _ := net.SplitHostPort(address) // dialing reports a malformed address
	_, notIP := netip.ParseAddr(host)
	return host != "" && notIP != nil
}

// resolve returns the addresses of the host in "host:port", sorted so that messages stay the same. It returns none if
// the host is no name.
func resolve(ctx context.Context, address string) ([]netip.Addr, error) {
	if !HasHostName(address) {
		return nil, nil
	}
	host, _, _ := net.SplitHostPort(address)
	ips, err := lookupHost(ctx, "ip", host)
	for i := range ips {
		ips[i] = ips[i].Unmap()
	}
	slices.SortFunc(ips, netip.Addr.Compare)
	ips = slices.Compact(ips)
	return ips[:min(len(ips), maxAddresses)], err
}

// isRejection reports whether a failed handshake may mean that another node than the wanted one has answered.
func isRejection(err error) bool {
	_, failedTLS := errors.AsType[*tlsconfig.Error](err)
	_, outdated := errors.AsType[*OutdatedError](err) // only the own cluster says so
	return failedTLS || errors.Is(err, ErrRefused) && !outdated
}

// tryAddresses calls attempt, which dials address and performs a handshake. If that is rejected, and the host has
// several addresses, it repeats the attempt with each of them until one is accepted.
func tryAddresses[T any](ctx context.Context, address string, attempt func(context.Context) (T, error)) (T, error) {
	result, err := attempt(ctx)
	if !isRejection(err) {
		return result, err
	}
	ips, _ := resolve(ctx, address) // the rejection says more
	if len(ips) < 2 {
		return result, err
	}
	errs := make([]error, len(ips))
	for i, ip := range ips {
		result, errs[i] = attempt(context.WithValue(ctx, chosenIP{}, ip))
		_, outdated := errors.AsType[*OutdatedError](errs[i])
		if errs[i] == nil || outdated {
			return result, errs[i]
		}
	}
	return result, describeFailures(ips, errs)
}

// describeFailures returns the error for a name of which no address has worked. If some have rejected the handshake, it
// wraps only their errors, since the others say nothing about the node.
func describeFailures(ips []netip.Addr, errs []error) error {
	if len(ips) == 1 {
		return errs[0]
	}
	rejected := slices.ContainsFunc(errs, isRejection)
	all := fmt.Errorf("the name has %d addresses", len(ips))
	for i, err := range errs {
		if rejected && !isRejection(err) {
			all = fmt.Errorf("%w; %v does not answer", all, ips[i])
		} else {
			all = fmt.Errorf("%w; at %v: %w", all, ips[i], err)
		}
	}
	return all
}

// Responders are the nodes behind a name.
type Responders struct {
	// Statuses has the answer of each address that gave one, so a node may be in it twice.
	Statuses []*wire.NodeStatus
	// Rejected counts the addresses at which the handshake failed, as with another cluster secret.
	Rejected int
	// IPs are all addresses of the name.
	IPs []netip.Addr
}

// AskStatuses requests the status at every address of a host name. It returns an error if none has answered, at the
// latest when ctx ends.
func (c Client) AskStatuses(ctx context.Context, address string) (Responders, error) {
	ips, err := resolve(ctx, address)
	if err != nil {
		return Responders{}, fmt.Errorf("ask node at %s: %w", address, err)
	}
	if len(ips) == 0 {
		ips = []netip.Addr{{}} // the host as it is
	}
	found := Responders{IPs: ips}
	statuses, errs := c.askEach(ctx, address, ips)
	for i, err := range errs {
		if err == nil {
			found.Statuses = append(found.Statuses, statuses[i])
		} else if isRejection(err) {
			found.Rejected++
		}
	}
	if found.Statuses == nil {
		return found, askError(ctx, address, describeFailures(ips, errs))
	}
	return found, nil
}

// askEach requests the status at all ips at a time, and returns the answers and errors in the same order.
func (c Client) askEach(ctx context.Context, address string, ips []netip.Addr) ([]*wire.NodeStatus, []error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	statuses, errs := make([]*wire.NodeStatus, len(ips)), make([]error, len(ips))
	finished := make(chan error, len(ips))
	for i, ip := range ips {
		go func() {
			statuses[i], errs[i] = c.askStatus(context.WithValue(ctx, chosenIP{}, ip), address)
			finished <- errs[i]
		}()
	}
	var late <-chan time.Time
	for pending := len(ips); pending > 0; {
		select {
		case err := <-finished:
			pending--
			if err == nil && late == nil {
				late = clock.After(stragglerTimeout)
			}
		case <-late:
			cancel()
		}
	}
	return statuses, errs
}

func (c Client) askStatus(ctx context.Context, address string) (*wire.NodeStatus, error) {
	answer, err := c.ask(ctx, address, &wire.NodeStatusRequest{})
	if err != nil {
		return nil, err
	}
	status, ok := answer.(*wire.NodeStatus)
	if !ok {
		return nil, fmt.Errorf("it answered %T instead of its status", answer)
	}
	return status, nil
}
