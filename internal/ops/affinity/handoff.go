package affinity

import "github.com/katakv/katakv"

// HandOffError rejects the removal of a drained node that still has clients. The removal can be retried.
type HandOffError struct{ Node katakv.NodeID }

// Error returns the text of the wrapped error.
func (e *HandOffError) Error() string { return e.Unwrap().Error() }

// Unwrap returns the error for clients.
func (e *HandOffError) Unwrap() error {
	return katakv.Errorf(katakv.CodeTryAgain,
		"node %v is still handing off its clients: retry after its shutdown-delay", e.Node)
}
