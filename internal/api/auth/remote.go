package auth

import (
	"net/netip"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
)

// ErrRemoteDenied is the error for clients on other machines that [Authenticator.DeniesRemote] refuses.
var ErrRemoteDenied = katakv.Errorf(katakv.CodeNoPermission,
	"protected mode: no password is set, so only local clients are accepted; "+
		"run CONFIG SET requirepass PASSWORD on the node's machine, start the nodes with KATAKV_PASSWORD set, "+
		"or start them with --insecure-listen (KATAKV_INSECURE_LISTEN=true) in a trusted network")

// DeniesRemote reports whether user is refused to clients on other machines: if a user who may do everything needs no
// password, any client that reaches the port could control the cluster. The first refusal is logged.
//
// Call it only for clients that [IsRemote], and only on ports in protected mode.
func (a *Authenticator) DeniesRemote(user *access.User, address string) bool {
	if !user.Unprotected() {
		return false
	}
	if !a.loggedRemote.Swap(true) {
		a.logger.Warn("protected mode: refused a remote client because no password is set; "+
			"run CONFIG SET requirepass on this machine", "client", address)
	}
	return true
}

// IsRemote reports whether a client may be on another machine than the node. listener is the address on which the port
// listens. Both are "host:port", and an address that cannot be read counts as remote.
//
// Besides loopback, only the address of a port that listens on just that one is local, since local clients then have no
// other. On a port that listens on all interfaces, the node's own address proves nothing: the port forwarding of
// rootless Podman connects from there.
func IsRemote(client, listener string) bool {
	from, err := netip.ParseAddrPort(client)
	if err != nil {
		return true
	}
	at, err := netip.ParseAddrPort(listener)
	return !from.Addr().Unmap().IsLoopback() && (err != nil || from.Addr().Unmap() != at.Addr().Unmap())
}
