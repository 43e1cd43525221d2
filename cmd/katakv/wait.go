package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/english"
)

const (
	// settleInterval is the time between two requests for the state of the cluster.
	settleInterval = 200 * time.Millisecond
	// settleTimeout is how long the node may not answer before waitSettled gives up, unless --timeout is given.
	settleTimeout = 30 * time.Second
	// waitNotice is how long waitSettled waits for leaders and nodes before it writes the reason. Elections take less.
	waitNotice = 3 * time.Second
)

// waitSettled implements --wait: it polls the cluster until no replica move is running or planned and awaited returns
// "", and returns that state. awaited returns the reason to wait longer. waitSettled shows progress on a terminal, and
// writes it to asJSON unless that is nil.
//
// If --timeout is given, it limits the whole wait. Otherwise the wait is unlimited while the node answers, and failed
// requests are tolerated for settleTimeout, since the node may be restarting. Paused moves and denied access end the
// wait at once, because waiting cannot help.
func waitSettled(cmd *cobra.Command,
	node *httpFlags, asJSON io.Writer, awaited func(*adminapi.ClusterView) string,
) (*adminapi.ClusterView, error) {
	p := progress{w: cmd.ErrOrStderr(), terminal: isTerminal(cmd.ErrOrStderr()), json: asJSON}
	ctx, limited := cmd.Context(), cmd.Flags().Changed("timeout")
	if limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, node.timeout)
		defer cancel()
	}
	began := time.Now()
	answered, ready := began, began
	reason := "no node has answered"
	for {
		view, err := node.view(ctx)
		refused, _ := adminapi.Refused(err)
		switch {
		case err == nil && view.Settings.Hold && view.Moving == 0 && view.Planned > 0:
			return nil, fmt.Errorf("moves are paused, with %s planned: "+
				"resume them with 'katakv set hold=false'", english.Count(view.Planned, "replica move"))
		case err == nil:
			answered, reason = time.Now(), awaited(view)
			if reason == "" && view.Waiting > 0 && view.Moving == 0 {
				reason = problems.DescribeMissingSpace(view.Waiting, view.MissingBytes)
			}
			if err := p.show(view); err != nil || reason == "" && view.Moving+view.Planned == 0 {
				return view, err
			}
			if reason == "" {
				ready, reason = answered, english.Count(view.Moving+view.Planned, "replica move")+" remaining"
			} else if answered.Sub(ready) > waitNotice {
				p.sayOnce("Waiting: " + reason + ".")
			}
		case adminapi.Starting(err):
			answered, reason = time.Now(), err.Error()
			p.sayOnce("Waiting: the node is starting.")
		case refused || !limited && time.Since(answered) > settleTimeout:
			return nil, err
		// A timeout must not replace the last reason, which the final error reports.
		case !errors.Is(err, context.DeadlineExceeded):
			reason = err.Error()
		}
		if err := clock.Sleep(ctx, settleInterval); errors.Is(err, context.DeadlineExceeded) {
			return nil, fmt.Errorf("gave up after %v: %s", node.timeout, reason)
		} else if err != nil {
			return nil, err
		}
	}
}

// awaitedShards returns which shards accept no writes, or "" if all do.
func awaitedShards(view *adminapi.ClusterView) string { return view.Problem }
