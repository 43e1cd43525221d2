package adminapi

import (
	"context"
	"errors"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// ProbeInterval is how often a node is probed while a request of a restore waits for it.
	ProbeInterval = time.Second
	// probeTimeout is ample for /healthz, which needs no disk or peer, even over a saturated link. It also exceeds the
	// time within which a node proposes a write or drops it.
	probeTimeout = 4 * time.Second
)

var errUnresponsive = errors.New("the node has stopped responding")

// whileResponsive runs a request that may take long, and meanwhile probes the node's /healthz. If a probe times out,
// the node hangs: the request is canceled, and the result is errUnresponsive.
func whileResponsive(ctx context.Context, address string, call func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for clock.SleepUnless(ctx.Done(), ProbeInterval) {
			probe, done := context.WithTimeout(ctx, probeTimeout)
			// Only a timeout indicates a hang. If the node has crashed, the request fails by itself.
			if Fetch(probe, address, "/healthz", &struct{}{}) != nil && probe.Err() != nil {
				cancel(errUnresponsive)
			}
			done()
		}
	}()
	err := call(ctx)
	if err != nil && errors.Is(context.Cause(ctx), errUnresponsive) {
		return errUnresponsive
	}
	return err
}

// atResponsiveNode sends an idempotent request to Address, and then to each of the Fallbacks for as long as the
// previous node hangs. Any other error is returned without a retry.
func (c BackupClient) atResponsiveNode(ctx context.Context, call func(context.Context, string) error) (err error) {
	for i, address := range append([]string{c.Address}, c.Fallbacks...) {
		if i > 0 && address == c.Address {
			continue
		}
		err = whileResponsive(ctx, address, func(ctx context.Context) error { return call(ctx, address) })
		if !errors.Is(err, errUnresponsive) {
			break
		}
	}
	return err
}
