package adminapi

import "errors"

// Detail is the field "detail" of an error response. It identifies a condition that clients handle specially.
type Detail string

const (
	// DetailHandOffPending rejects the removal of a node that still has clients. Retry the removal.
	DetailHandOffPending Detail = "handoff-pending"
	// DetailDrained is why a healthy node without replicas fails /readyz.
	DetailDrained Detail = "drained"
)

// DetailOf returns the detail of a node's error response, or "".
func DetailOf(err error) Detail {
	if e, ok := errors.AsType[*refusedError](err); ok {
		return e.detail
	}
	return ""
}
