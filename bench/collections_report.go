package bench

import (
	"context"
	"fmt"
	"strings"
)

// collectionsReport has a row for each command and size.
type collectionsReport struct {
	rows  []string
	bytes string // a table of its own
}

// measure measures collections of a size, the first system being what the second is compared with.
func (r *collectionsReport) measure(ctx context.Context, options CollectionsOptions, size int, systems ...*system) error {
	made := map[string][]collection{}
	for i := range collectionLoads {
		l := &collectionLoads[i]
		if !options.wants(l) {
			continue
		}
		if made[l.key] == nil {
			for _, s := range systems {
				c, err := s.fillCollection(ctx, l.key, l.key, size)
				if err == nil && size >= largeElements {
					err = s.settle(ctx)
				}
				if err != nil {
					return err
				}
				made[l.key] = append(made[l.key], c)
			}
		}
		for _, c := range made[l.key] {
			if err := c.prepare(ctx, l, size, options.Connections); err != nil {
				return err
			}
		}
		var values, ratios [4][]float64
		for range options.Rounds {
			var m [2][4]float64
			for at, c := range made[l.key] {
				var err error
				if m[at], err = c.load(ctx, l, size, options.Connections, timing{options.Warmup, options.Duration}); err != nil {
					return err
				}
			}
			for column := range values {
				values[column] = append(values[column], m[1][column])
				ratios[column] = append(ratios[column], m[1][column]/m[0][column])
			}
		}
		row := fmt.Sprintf("| %s | %d |", l.name, size)
		for column := range values {
			value, ratio := newRange(values[column]), newRange(ratios[column])
			row += fmt.Sprintf(" %.*f, %.2fx (%.2f to %.2f) |", digits(value.Median), value.Median, ratio.Median, ratio.Min, ratio.Max)
		}
		r.rows = append(r.rows, row+"\n")
		_, _ = fmt.Fprintln(options.Progress, row)
	}
	return nil
}

func (r *collectionsReport) table() string {
	if len(r.rows) == 0 {
		return strings.TrimSpace(r.bytes) + "\n"
	}
	return "| command | elements | operations/s | CPU us an operation | p50 ms | p99 ms |\n| --- | --- | --- | --- | --- | --- |\n" + strings.Join(r.rows, "") + r.bytes
}
