package beyond

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/katakv/katakv/bench/internal/servers"
	"github.com/katakv/katakv/internal/base/bytesize"
)

// Run runs the benchmark. It prints each row to progress when it finishes, and the report to out at the end. A failed
// trial does not stop the others. If trials fail or ctx ends, Run cleans up, reports the finished rows, and returns an
// error.
func Run(ctx context.Context, options Options, out, progress io.Writer) error {
	specs, serversErr := options.servers()
	sets, setsErr := options.dataSets()
	if err := errors.Join(serversErr, setsErr, options.check()); err != nil {
		return err
	}
	results := &report{servers: specs}
	var failures []error
	for _, t := range planTrials(&options, specs, sets) {
		t.emit = func(s sample) {
			results.samples = append(results.samples, s)
			_, _ = fmt.Fprintln(progress, s)
		}
		err := t.run(ctx)
		if err != nil {
			name := fmt.Sprintf("round %d, %s disk, %s, %s", t.round+1, t.disks[0], t.set.name, t.server.Name)
			_, _ = fmt.Fprintf(progress, "%s: FAILED: %v\n", name, err)
			failures = append(failures, errors.New(name+": did not finish"))
		}
		if ctx.Err() != nil {
			failures = append(failures, context.Cause(ctx))
			break
		}
	}
	_, err := fmt.Fprintf(out, "Data: %.0f MB. Memory: %s. Delay: %v. Each row: %v. Rounds: %d.\n%s",
		float64(options.DataBytes)/1e6, bytesize.Format(options.MemoryBytes), options.Delay, options.Duration,
		options.Rounds, results)
	return errors.Join(append(failures, err)...)
}

// planTrials keeps the trials that are compared next to each other, because machines drift. Each round begins with
// another server.
func planTrials(options *Options, specs []servers.Spec, sets []dataSet) []*trial {
	var trials []*trial
	for round := range options.Rounds {
		for _, set := range sets {
			for _, disks := range options.diskGroups() {
				for i := range specs {
					server := specs[(round+i)%len(specs)]
					t := &trial{options: options, round: round, set: set, disks: disks, server: server}
					trials = append(trials, t)
				}
			}
		}
	}
	return trials
}
