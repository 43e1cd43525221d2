package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/lab/tour"
)

type tourFlags struct {
	options tour.Options
	report  string
}

func newTourCommand() *cobra.Command {
	var f tourFlags
	cmd := &cobra.Command{
		Use:   "tour",
		Short: "Take a guided tour of a temporary cluster",
		Long: `Start a temporary three-node cluster, load sample keys, and show its features with live measurements.
The tour needs no privileges and deletes its data when it ends. The steps are:

` + tour.Steps() + `
Press Enter to continue, type a step's number or name to jump to it, or q to quit.`,
		Example: `  katakv tour
  katakv tour --steps kill,join
  katakv tour --auto --report tour.md     # non-interactive`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.BoolVar(&f.options.Auto, "auto", false, "run without prompts")
	flags.StringSliceVar(&f.options.Steps, "steps", nil, "steps to run, by name or number (default all)")
	flags.StringVar(&f.report, "report", "", "file for the summary, in Markdown")
	return cmd
}

// run runs 'katakv tour' on a temporary cluster of this executable, and deletes the cluster's data afterwards. It
// writes the --report even if the tour fails or is interrupted.
func (f *tourFlags) run(cmd *cobra.Command) (err error) {
	if _, err := tour.Plan(f.options.Steps); err != nil {
		return &usageError{err}
	}
	o := &f.options
	if o.Binary, err = os.Executable(); err != nil {
		return fmt.Errorf("locate the katakv executable: %w", err)
	}
	if o.Dir, err = os.MkdirTemp("", "katakv-tour-"); err != nil {
		return fmt.Errorf("create a directory for the cluster: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(o.Dir)) }()
	out := cmd.OutOrStdout()
	o.In, o.Out, o.Version, o.Follow = cmd.InOrStdin(), out, versionString(), traceForTour
	o.Width = func() int { return terminalWidth(out) }
	o.Colour = o.Width() > 0 && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
	summary, err := tour.Run(cmd.Context(), *o)
	if f.report != "" {
		failed := os.WriteFile(f.report, []byte(summary.Markdown()), 0o644) //nolint:gosec // for everyone
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("write the summary: %w", failed))
		}
	}
	return err
}

// traceForTour sends a command with the prefix KATA JOURNEY, and returns its reply and its request trace, for the tour
// to display. An error reply of the traced command is nested in the answer, and is returned as the error.
func traceForTour(ctx context.Context, conn *client.Conn, command ...any) (client.Value, journey.Report, error) {
	answer, err := conn.Do(ctx, append([]any{"KATA", "JOURNEY"}, command...)...)
	if err != nil {
		return answer, journey.Report{}, err
	}
	reply, report, err := parseJourney(answer)
	if err == nil {
		err = reply.Err()
	}
	return reply, report, err
}
