package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/textfile"
	"github.com/katakv/katakv/internal/placement/compare"
)

// generatedKeys is how many keys are made up without --keys: enough that random differences are small.
const generatedKeys = 200_000

type ringFlags struct {
	options compare.Options
	keys    string
	svg     string
	asJSON  bool
}

func newRingCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ring",
		Short: "Compare partitioning schemes",
		RunE:  group,
	}
	cmd.AddCommand(newRingCompareCommand())
	return cmd
}

func newRingCompareCommand() *cobra.Command {
	var f ringFlags
	cmd := &cobra.Command{
		Use:   "compare",
		Short: "Count the keys that move when nodes join or leave",
		Long: `Compare modulo hashing, consistent hashing, rendezvous hashing and KataKV's placement. The output
shows how many keys each scheme moves, relative to the minimum for an even distribution. No cluster
is needed.

Without --keys, the keys are user:0, user:1 and so on.`,
		Example: `  katakv ring compare --nodes 3 --add 1
  apt-cache pkgnames | katakv ring compare --nodes 10 --copies 3 --keys - --svg compare.svg`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.run(cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.IntVar(&f.options.Nodes, "nodes", 3, "initial number of nodes")
	flags.IntVar(&f.options.Add, "add", 1, "number of nodes to add")
	flags.IntVar(&f.options.Remove, "remove", 1, "number of nodes to remove")
	flags.IntVar(&f.options.Copies, "copies", 1, "replication factor")
	flags.IntVar(&f.options.Shards, "shards", 0, "number of KataKV shards (default: as in a new cluster)")
	positive(flags, "shards")
	flags.StringVar(&f.keys, "keys", "", `file with one key per line, or "-" for standard input`)
	flags.StringVar(&f.svg, "svg", "", "write a chart to this SVG file")
	addJSONFlag(cmd, &f.asJSON)
	return cmd
}

// run runs 'katakv ring compare', which needs no cluster: it places the keys with each partitioning scheme, and prints
// how many move when nodes join or leave.
func (f *ringFlags) run(stdin io.Reader, stdout io.Writer) error {
	comparison, err := compare.New(f.options)
	if err != nil {
		return &usageError{err}
	}
	if err := f.addKeys(comparison, stdin); err != nil {
		return fmt.Errorf("read the keys: %w", err)
	}
	result := comparison.Result()
	if f.svg != "" {
		if err := os.WriteFile(f.svg, []byte(result.SVG()), 0o644); err != nil { //nolint:gosec // for everyone
			return fmt.Errorf("draw the comparison: %w", err)
		}
	}
	if f.asJSON {
		return writeJSON(stdout, result)
	}
	return f.write(stdout, &result)
}

// addKeys adds the keys to a comparison of partitioning schemes: each non-empty line of --keys, where "-" is stdin, or
// generated keys without that flag.
func (f *ringFlags) addKeys(c *compare.Comparison, stdin io.Reader) error {
	if f.keys == "" {
		for i := range generatedKeys {
			c.Add(fmt.Appendf(nil, "user:%d", i))
		}
		return nil
	}
	in := stdin
	if f.keys != "-" {
		file, err := os.Open(f.keys)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		in = file
	}
	lines := bufio.NewScanner(textfile.NewReader(in))
	// The two extra bytes are for CR and LF.
	lines.Buffer(nil, katakv.MaxKeyBytes+2)
	for lines.Scan() {
		if key := bytes.TrimSuffix(lines.Bytes(), []byte("\r")); len(key) > 0 {
			c.Add(key)
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("a line exceeds the maximum key size of %d bytes", katakv.MaxKeyBytes)
	}
	return lines.Err()
}

// write prints the comparison as a table. For each partitioning scheme it shows the keys that move when nodes join and
// when they leave, also as a multiple of the minimum, and how far the fullest node is above an even share.
func (f *ringFlags) write(w io.Writer, r *compare.Result) error {
	source := "from " + f.keys
	switch f.keys {
	case "":
		source = "made up"
	case "-":
		source = "from standard input"
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintf(w, "%d keys (%s), copies of each: %d\n\n", r.Keys, source, r.Copies)
	_, _ = fmt.Fprintf(t, "\t%d → %d nodes\t\t%d → %d nodes\t\tfullest node\t\t\n",
		r.Nodes, r.Nodes+r.Add, r.Nodes, r.Nodes-r.Remove)
	_, _ = fmt.Fprintf(t, "\tmoved\tof minimum\tmoved\tof minimum\tof %d\tof %d\t\n", r.Nodes, r.Nodes+r.Add)
	for _, m := range r.Methods {
		_, _ = fmt.Fprintf(t, "%s\t%d\t%s\t%d\t%s\t%+.1f %%\t%+.1f %%\t\n", m.Name,
			m.Joined.Moved, times(m.Joined.Moved, r.JoinMinimum), m.Left.Moved, times(m.Left.Moved, r.LeaveMinimum),
			100*m.Before.Surplus, 100*m.Joined.Surplus)
	}
	_, _ = fmt.Fprintf(t, "minimum\t%.0f\t\t%.0f\t\t\t\t\n", r.JoinMinimum, r.LeaveMinimum)
	if err := t.Flush(); err != nil {
		return fmt.Errorf("write the comparison: %w", err)
	}
	return nil
}

func times(moved int, minimum float64) string {
	if minimum == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f x", float64(moved)/minimum)
}
