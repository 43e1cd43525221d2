package pubsub

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/refusals"
)

var (
	errLongChannel = katakv.Errorf(katakv.CodeTooLarge,
		"the channel name is over the limit of %d KiB: use a shorter one", katakv.MaxKeyBytes>>10)
	errManySubscriptions = katakv.Errorf(katakv.CodeTooLarge,
		"this node has too many subscriptions: unsubscribe from what is not needed, or use patterns")
	errStalledSubscriber = katakv.Exhaustedf(
		"closed a subscriber or monitor that does not read: read messages faster, or use a stream instead")
	errOutputLimit = katakv.Exhaustedf("closed a subscriber or monitor whose backlog exceeds " +
		"client-output-buffer-limit: read messages faster, raise the limit, or use a stream instead")
	errLargestBacklog = katakv.Exhaustedf("closed the subscriber or monitor with the largest backlog, " +
		"since messages fill their share of the node's memory: read messages faster, or raise the setting memory")
	errLostMessages = katakv.Exhaustedf(
		"closed a subscriber because messages from another node were lost: check the network between the nodes")
	errLaggingMonitor = katakv.Exhaustedf(
		"closed a monitor that lags too far behind another node: monitor each node on its cluster port")
	errUnreachableTarget = katakv.Exhaustedf(
		"closed a tracking connection because the node of its REDIRECT target is unreachable: check that node")
)

// timeoutError is implemented by the errors of sockets.
type timeoutError interface {
	error
	Timeout() bool
}

// recordRefusal records why the connection is being closed.
func (s *subscriber) recordRefusal(err *katakv.Error) {
	s.port.Refusals.Record(refusals.Connection, s.net.RemoteAddr().String(), err)
}

// closeFor closes the connection, and records why.
func (s *subscriber) closeFor(reason *katakv.Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closeForLocked(reason)
}

func (s *subscriber) closeForLocked(reason *katakv.Error) {
	if s.closed {
		return
	}
	if reason == errOutputLimit || reason == errLargestBacklog {
		s.port.CountOverLimit()
	}
	s.recordRefusal(reason)
	s.closeLocked()
}
