package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/textfile"
)

// maxPlanBytes bounds the file with a plan. The plan of the largest cluster is smaller.
const maxPlanBytes = 64 << 20

func newApplyCommand() *cobra.Command {
	var f changeFlags
	cmd := &cobra.Command{
		Use:   "apply FILE",
		Short: "Execute a plan from 'katakv plan'",
		Long: `Execute a plan written by 'katakv plan ... --json'. Use "-" to read it from standard input.
The plan is rejected if the cluster has changed since it was made.`,
		Example: `  katakv plan drain n4 --json >plan.json && katakv apply plan.json --wait`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			plan, err := readPlan(cmd.InOrStdin(), args[0])
			if err != nil {
				return &usageError{err}
			}
			return f.apply(cmd, plan.Change)
		},
	}
	f.add(cmd)
	return cmd
}

// readPlan reads the output of 'katakv plan --json' from a file, or from stdin if path is "-".
func readPlan(stdin io.Reader, path string) (*adminapi.Plan, error) {
	if path != "-" {
		// For Redis's RDB or AOF files, the error points to 'katakv import'.
		if err := refuseRedisPath(path); err != nil {
			return nil, err
		}
		f, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("read the plan: %w", err)
		}
		defer f.Close()
		stdin = f
	}
	data, err := io.ReadAll(io.LimitReader(stdin, maxPlanBytes))
	if err != nil {
		return nil, fmt.Errorf("read the plan: %w", err)
	}
	plan := &adminapi.Plan{}
	// Any JSON object decodes without an error, but only a plan has the epoch of the cluster map that it was made for.
	if err := json.Unmarshal(textfile.Decode(data), plan); err != nil || plan.Change.Epoch == 0 {
		return nil, fmt.Errorf("%s is not a plan: create one with 'katakv plan ... --json'", path)
	}
	return plan, nil
}
