package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/base/journey/otlp"
)

// tracing has the flags that ask for the journey of a command, and shows it: as a timeline, in the JSON output, or as
// an OpenTelemetry trace in a file.
type tracing struct {
	journey bool
	otlp    string
	out     func() io.Writer // where the timeline goes
	report  *journey.Report
}

func (t *tracing) register(cmd *cobra.Command) {
	t.out = cmd.ErrOrStderr
	cmd.Flags().BoolVar(&t.journey, "journey", false,
		"print a request trace to standard error")
	cmd.Flags().StringVar(&t.otlp, "otlp", "", "write the trace to this file in OpenTelemetry's OTLP/JSON format")
}

// wanted reports whether a flag asks for the journey.
func (t *tracing) wanted() bool { return t.journey || t.otlp != "" }

// sendTraced sends one command with the prefix KATA JOURNEY, shows its request trace (journey) even if the reply is an
// error, and returns the command's own reply. With asJSON it writes no timeline: addJourney adds the trace to the
// output. Failures after the answer has arrived wrap errNotShown, so that the user does not repeat a write that has
// completed.
func (t *tracing) sendTraced(ctx context.Context, conn *client.Conn, asJSON bool, args []any) (client.Value, error) {
	before := clock.Wall()
	answer, err := conn.Do(ctx, append([]any{"KATA", "JOURNEY"}, args...)...)
	if err != nil {
		return answer, err
	}
	elapsed := clock.Wall().Sub(before)
	reply, report, err := parseJourney(answer)
	if err != nil {
		return client.Value{}, fmt.Errorf("%w: %w", errNotShown, err)
	}
	t.report = &report
	if t.journey && !asJSON {
		if _, err := io.WriteString(t.out(), journey.Timeline(report)); err != nil {
			return client.Value{}, fmt.Errorf("%w: %w", errNotShown, err)
		}
	}
	if t.otlp != "" {
		if err := t.export(args[0].(string), before, elapsed); err != nil {
			return client.Value{}, fmt.Errorf("%w: %w", errNotShown, err)
		}
	}
	return reply, reply.Err()
}

// export writes the request trace to the --otlp file. before is when the command was sent, and elapsed is the
// round-trip time. The trace's times are relative to the command's arrival at the node, whose clock may differ from the
// client's. So the arrival is estimated, assuming equal network delay in both directions.
func (t *tracing) export(command string, before time.Time, elapsed time.Duration) error {
	trace := otlp.Trace{Name: command, Version: version}
	_, _ = rand.Read(trace.ID[:]) // never fails
	took := time.Duration(0)
	if n := len(t.report.Steps); n > 0 {
		took = t.report.Steps[n-1].At
	}
	trace.Start = before.Add(max(elapsed-took, 0) / 2).UnixNano()
	if err := os.WriteFile(t.otlp, append(otlp.Encode(trace, *t.report), '\n'), 0o644); err != nil {
		return fmt.Errorf("write the trace: %w", err)
	}
	return nil
}

// addJourney adds the request trace to answer, a command's JSON output, if --journey was given. Each step becomes an
// object whose fields are words or numbers, with names in camel case like the rest of the output.
func (t *tracing) addJourney(answer map[string]any) map[string]any {
	if !t.journey || t.report == nil {
		return answer
	}
	steps := make([]map[string]any, len(t.report.Steps))
	for i := range t.report.Steps {
		steps[i] = make(map[string]any)
		for _, f := range t.report.Steps[i].Fields(nil) {
			if f.Word != "" {
				steps[i][camelCase(f.Name)] = f.Word
			} else {
				steps[i][camelCase(f.Name)] = f.Number
			}
		}
	}
	answer["journey"] = map[string]any{"steps": steps, "dropped": t.report.Dropped}
	return answer
}

// camelCase turns a name such as at-us into atUs.
func camelCase(name string) string {
	first, rest, _ := strings.Cut(name, "-")
	if rest == "" {
		return first
	}
	return first + strings.ToUpper(rest[:1]) + camelCase(rest[1:])
}

var (
	// errNotShown means that the command itself was answered, and only its journey cannot be shown.
	errNotShown = errors.New("the command completed, but its trace cannot be shown")
	// errNoJourney is the error for a reply to KATA JOURNEY in an unknown form.
	errNoJourney = errors.New("unexpected reply to KATA JOURNEY: use the same version of katakv as the node")
)

// parseJourney splits the answer to KATA JOURNEY into the reply of the traced command and its journey.
func parseJourney(answer client.Value) (reply client.Value, report journey.Report, err error) {
	fields, _ := pairs(answer)
	reply, ok := fields["reply"]
	if !ok {
		return reply, report, errNoJourney
	}
	for _, elem := range fields["steps"].Elems {
		stepFields, ok := pairs(elem)
		if !ok {
			return reply, report, errNoJourney
		}
		var s journey.Step
		for name, value := range stepFields {
			s.Set(journey.Field{Name: name, Number: value.Int, Word: value.Text()})
		}
		report.Steps = append(report.Steps, s)
	}
	report.Dropped = int(fields["dropped"].Int)
	return reply, report, nil
}

// pairs reads a map. RESP2 sends it as an array of alternating names and values.
func pairs(value client.Value) (map[string]client.Value, bool) {
	if len(value.Elems)%2 != 0 || value.Kind != client.KindArray && value.Kind != client.KindMap {
		return nil, false
	}
	fields := make(map[string]client.Value, len(value.Elems)/2)
	for i := 0; i < len(value.Elems); i += 2 {
		fields[value.Elems[i].Text()] = value.Elems[i+1]
	}
	return fields, true
}
