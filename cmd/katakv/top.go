package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
)

// minTopInterval bounds how often top queries all nodes.
const minTopInterval = 100 * time.Millisecond

type topOptions struct {
	node         httpFlags
	asJSON, once bool
	limit        int
	interval     time.Duration
}

func newTopCommand() *cobra.Command {
	var o topOptions
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show hot keys, big keys, the busiest clients and slow commands",
		Long: `Show the cluster's hot keys, big keys, busiest clients, slow commands and cross-shard scripts. Rates are
estimated from a sample of the last 5 to 10 seconds. Collections are ranked by their number of elements; to find
one with a few huge elements, use 'redis-cli --memkeys'.

On a terminal the display is refreshed until you press Ctrl-C. Otherwise top prints one report as JSON.`,
		Example: `  katakv top
  katakv top --once --limit 20
  katakv top --json | jq '.hot_keys[0]'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd.Context(), cmd.OutOrStdout()) },
	}
	o.node.add(cmd)
	addJSONFlag(cmd, &o.asJSON)
	cmd.Flags().BoolVar(&o.once, "once", false, "print one report as text")
	cmd.Flags().IntVar(&o.limit, "limit", activity.DefaultRows,
		fmt.Sprintf("rows per list, at most %d", activity.MaxRows))
	cmd.Flags().DurationVar(&o.interval, "interval", 2*time.Second, "time between refreshes")
	return cmd
}

// run runs 'katakv top'. On a terminal it refreshes the report until ctx ends. With --once it prints one report as
// text. With --json, or if the output is not a terminal, it prints one as JSON.
func (o *topOptions) run(ctx context.Context, out io.Writer) error {
	switch {
	case o.limit < 1 || o.limit > activity.MaxRows:
		return usagef("--limit must be between 1 and %d", activity.MaxRows)
	case o.interval < minTopInterval:
		return usagef("--interval must be at least %v", minTopInterval)
	}
	summary, err := o.fetch(ctx)
	switch {
	case err != nil:
		return err
	case o.asJSON || !o.once && !isTerminal(out):
		return writeJSON(out, summary)
	case o.once:
		_, err = fmt.Fprintln(out, strings.Join(topLines(summary, o.limit, 0), "\n"))
		return err
	}
	return o.watch(ctx, out, summary)
}

func (o *topOptions) fetch(ctx context.Context) (*activity.Summary, error) {
	ctx, cancel := context.WithTimeout(ctx, o.node.timeout)
	defer cancel()
	summary, path := new(activity.Summary), fmt.Sprintf("%s?limit=%d", httpapi.ActivityPath, o.limit)
	return summary, adminapi.Fetch(ctx, o.node.address(), path, summary)
}

// watch redraws the terminal until ctx ends. The last report stays on the screen, also while the node is unreachable.
func (o *topOptions) watch(ctx context.Context, out io.Writer, summary *activity.Summary) error {
	const clearScreen, home, clearLine, clearBelow = "\x1b[2J", "\x1b[H", "\x1b[K\n", "\x1b[J"
	var failure error
	// Only the first frame clears the screen. Later frames overwrite it line by line, which avoids flicker.
	for start := clearScreen + home; ctx.Err() == nil; start = home {
		width := terminalWidth(out) - 1 // writing the last column would wrap
		lines := topScreen(summary, width, terminalHeight(out)-1)
		if failure != nil {
			lines[0] = clipped("Stale, retrying: "+failure.Error(), width)
		}
		if _, err := io.WriteString(out, start+strings.Join(lines, clearLine)+clearLine+clearBelow); err != nil {
			return err
		}
		if clock.SleepUnless(ctx.Done(), o.interval) {
			var next *activity.Summary
			if next, failure = o.fetch(ctx); failure == nil {
				summary = next
			}
		}
	}
	return nil
}
