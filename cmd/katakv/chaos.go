package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/lab/chaos"
)

type chaosFlags struct {
	options   chaos.Options
	scenarios []string
	report    string
	list      bool
	asJSON    bool
}

func newChaosCommand() *cobra.Command {
	var f chaosFlags
	cmd := &cobra.Command{
		Use:   "chaos",
		Short: "Run fault-injection tests on a temporary cluster",
		Long: `Start a temporary local cluster, inject faults under load, and check that the clients' history is
linearizable. Weaker reads and retries with request ids are checked against their own guarantees.
Each scenario ends by healing all faults and reading every key through every node.

Network and disk faults need root and additional tools. Scenarios that cannot run are reported and
skipped. The exit code is 1 if a guarantee was violated.`,
		Example: `  katakv chaos --scenario kill-leaders --duration 30s
  katakv chaos --report /tmp/chaos         # all scenarios, with an HTML report
  katakv chaos --list`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringSliceVar(&f.scenarios, "scenario", []string{"all"}, "scenarios to run: NAME,... or all")
	flags.DurationVar(&f.options.Duration, "duration", chaos.DefaultDuration, "how long each scenario injects faults")
	flags.IntVar(&f.options.Nodes, "nodes", chaos.DefaultNodes,
		"number of nodes; some scenarios use more")
	flags.Uint64Var(&f.options.Seed, "seed", 1, "random seed for faults and workload")
	flags.IntVar(&f.options.Clients, "clients", chaos.DefaultClients, "number of concurrent clients")
	flags.IntVar(&f.options.Rate, "rate", chaos.DefaultRate, "total operations per second")
	flags.StringVar(&f.report, "report", "", "directory for the HTML report and the files of failed scenarios")
	flags.BoolVar(&f.list, "list", false, "list the scenarios and whether they can run here")
	addJSONFlag(cmd, &f.asJSON)
	return cmd
}

// run runs 'katakv chaos': it validates the flags, then lists the selected fault-injection scenarios or runs them.
func (f *chaosFlags) run(ctx context.Context, stdout, stderr io.Writer) error {
	scenarios, err := chaos.Find(f.scenarios...)
	if err != nil {
		return &usageError{err}
	}
	if f.list {
		return f.writeList(ctx, stdout, scenarios)
	}
	o := &f.options
	if o.Clients < 1 || o.Rate < 1 || o.Duration <= 0 {
		return usagef("--clients, --rate and --duration must be positive")
	}
	if o.Nodes < chaos.DefaultNodes || o.Nodes > chaos.MaxNodes {
		return usagef("--nodes %d is out of range: use %d to %d",
			o.Nodes, chaos.DefaultNodes, chaos.MaxNodes)
	}
	return f.runAll(ctx, scenarios, stdout, stderr)
}

// runAll runs the fault-injection scenarios on temporary clusters of this executable, and prints their
// results, also after an interruption. It deletes the clusters' files, unless a scenario failed and there
// is no --report to preserve them. A failed scenario makes the exit code 1.
func (f *chaosFlags) runAll(ctx context.Context, scenarios []*chaos.Scenario, stdout, stderr io.Writer) (err error) {
	o := &f.options
	if o.Binary, err = os.Executable(); err != nil {
		return fmt.Errorf("locate the katakv executable: %w", err)
	}
	if o.Dir, err = os.MkdirTemp("", "katakv-chaos-"); err != nil {
		return fmt.Errorf("create a directory for the clusters: %w", err)
	}
	o.Progress = stderr
	var reporting error
	if f.report != "" {
		// The report is rewritten after each scenario, with all results so far.
		o.Done = func(results []*chaos.Result) { reporting = chaos.WriteReport(f.report, results) }
	}
	began := time.Now()
	results, err := chaos.Run(ctx, scenarios, *o)
	if err != nil {
		err = fmt.Errorf("stopped before the end: %w", err)
	}
	err = errors.Join(err, reporting)
	failed := slices.ContainsFunc(results, func(r *chaos.Result) bool { return !r.OK() && r.Skipped == "" })
	if failed && f.report == "" {
		_, _ = fmt.Fprintf(stderr, "The files of the failed scenarios are in %s\n", o.Dir)
	} else {
		err = errors.Join(err, os.RemoveAll(o.Dir))
	}
	if f.asJSON {
		err = errors.Join(err, writeJSON(stdout, results))
	} else {
		err = errors.Join(err, writeChaos(stdout, results, time.Since(began)))
	}
	if err == nil && failed {
		return errSilent
	}
	return err
}

// chaosRow is one scenario of `katakv chaos --list --json`.
type chaosRow struct {
	Name    string `json:"name"`
	Title   string `json:"title"`
	Missing string `json:"missing,omitempty"` // why it cannot run here
}

// writeList prints the scenarios for --list, each with the reason why it cannot run on this machine, if any.
func (f *chaosFlags) writeList(ctx context.Context, w io.Writer, scenarios []*chaos.Scenario) error {
	var rows []chaosRow
	for _, s := range scenarios {
		row := chaosRow{Name: s.Name, Title: s.Title}
		if err := s.Missing(ctx); err != nil {
			row.Missing = strings.ReplaceAll(err.Error(), "\n", "; ")
		}
		rows = append(rows, row)
	}
	if f.asJSON {
		return writeJSON(w, rows)
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		_, _ = fmt.Fprintf(t, "%s\t%s\n", row.Name, row.Title)
		if row.Missing != "" {
			_, _ = fmt.Fprintf(t, "\tcannot run here: %s\n", row.Missing)
		}
	}
	return t.Flush()
}

// writeChaos prints the results of fault-injection scenarios as text: a table row for each, the totals, and then the
// reasons for skipped or inconclusive scenarios and every violation.
func writeChaos(w io.Writer, results []*chaos.Result, took time.Duration) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "scenario\tchecked\tunknown\trefused\t"+
		"kills\tpower cuts\tother faults\tlongest gap\trecovery\tverdict")
	for _, r := range results {
		if r.Skipped != "" {
			_, _ = fmt.Fprintf(t, "%s\t\t\t\t\t\t\t\t\t%s\n", r.Scenario, r.Verdict())
			continue
		}
		kills, cuts := r.Count(chaos.FaultKill), r.Count(chaos.FaultPowerCut)
		_, _ = fmt.Fprintf(t, "%s\t%d\t%d\t%d\t%d\t%d\t%d\t%.1f s\t%.1f s\t%s\n",
			r.Scenario, r.Checked, r.Unknown, r.Refused,
			kills, cuts, len(r.Faults)-kills-cuts, r.LongestGap.Seconds(), r.Recovery.Seconds(), r.Verdict())
	}
	if err := t.Flush(); err != nil {
		return fmt.Errorf("write the results: %w", err)
	}
	sum := chaos.Summarize(results)
	_, _ = fmt.Fprintf(w, "\n%d scenarios in %v: %d operations checked, %d kills, %d power cuts, %d violations\n",
		sum.Scenarios, took.Round(time.Second), sum.Checked, sum.Kills, sum.PowerCuts, sum.Violations)
	for _, r := range results {
		if r.Skipped != "" {
			_, _ = fmt.Fprintf(w, "%s was skipped: %s\n", r.Scenario, r.Skipped)
		}
		if r.Trouble != "" {
			_, _ = fmt.Fprintf(w, "%s has no verdict: %s\n", r.Scenario, r.Trouble)
		}
		for _, v := range r.Violations {
			_, _ = fmt.Fprintf(w, "%s: %s\n", r.Scenario, v)
		}
	}
	return nil
}
