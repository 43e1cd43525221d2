package scale

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/katakv/katakv"
)

const (
	// defaultShare and maxShare are the parts of the machine's CPUs that the largest cluster gets by default, and at
	// most. Clients need about half as much CPU time as the nodes.
	defaultShare, maxShare = 0.5, 0.7
	// minQuota is the kernel's minimum of 1 ms in a quotaPeriod. maxQuota keeps a node well within its one thread.
	minQuota, maxQuota = 0.05, 0.5
	// quotaPeriod is short, so that a node without quota pauses for less than a heartbeat.
	quotaPeriod = 20 * time.Millisecond
	// minNodes gives all sizes the same replication factor.
	minNodes = 3
)

// Options describe a run.
type Options struct {
	// Binary is the katakv executable, and Dir where its data goes.
	Binary, Dir string
	// Sizes are the numbers of nodes. The first is the baseline.
	Sizes []int
	// CPUs is what the machine has, and Quota what each node gets of them; zero means a default.
	CPUs  int
	Quota float64
	// Rows is a regular expression for the names of the workloads.
	Rows                     string
	ClientsPerNode, Pipeline int
	Duration                 time.Duration
	Rounds                   int
}

// complete checks the options, and sets the default quota.
func (o *Options) complete() error {
	sorted := slices.Compact(slices.Sorted(slices.Values(o.Sizes)))
	if len(sorted) == 0 || len(sorted) < len(o.Sizes) || sorted[0] < minNodes || slices.Max(sorted) > katakv.MaxNodes {
		return fmt.Errorf("-nodes needs different sizes from %d to %d", minNodes, katakv.MaxNodes)
	}
	if o.Rounds < 1 || o.Duration <= 0 || o.ClientsPerNode < 1 || o.Pipeline < 2 {
		return errors.New("-rounds, -duration and -clients must be positive, and -pipeline at least 2")
	}
	nodes, cpus := float64(slices.Max(sorted)), float64(o.CPUs)
	if o.Quota == 0 {
		o.Quota = max(minQuota, min(defaultShare*cpus/nodes, maxQuota))
	}
	if !(o.Quota >= minQuota && o.Quota <= maxQuota) {
		return fmt.Errorf("-quota must be from %v to %v", minQuota, maxQuota)
	}
	if o.Quota*nodes > maxShare*cpus {
		return fmt.Errorf("%v nodes with %.2f CPUs each leave too little of %d CPUs to the clients: "+
			"lower -quota or -nodes", nodes, o.Quota, o.CPUs)
	}
	return nil
}

// workload is one kind of load.
type workload struct {
	command, port string
	pipeline      int
}

func (w workload) String() string {
	if w.pipeline > 1 {
		return fmt.Sprintf("%s, pipeline of %d, %s port", w.command, w.pipeline, w.port)
	}
	return fmt.Sprintf("%s, %s port", w.command, w.port)
}

// workloads returns those that Rows selects. Reads come first, so that they meet no compactions of the writes.
func (o *Options) workloads() ([]workload, error) {
	rows, err := regexp.Compile(o.Rows)
	if err != nil {
		return nil, fmt.Errorf("-rows: %w", err)
	}
	var selected []workload
	for _, command := range []string{"GET", "SET"} {
		for _, port := range []string{"cluster", "plain"} {
			for _, pipeline := range []int{1, o.Pipeline} {
				w := workload{command, port, pipeline}
				if rows.MatchString(w.String()) {
					selected = append(selected, w)
				}
			}
		}
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("-rows %q matches no workload", o.Rows)
	}
	return selected, nil
}
