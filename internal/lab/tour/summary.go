package tour

import (
	"fmt"
	"strings"
	"time"
)

// Fact is one measured result.
type Fact struct {
	Step  string // the name of the step that measured it
	What  string
	Value string // with its unit
}

// Summary is what a tour has shown.
type Summary struct {
	Version    string
	Date       time.Time
	Processors int
	Took       time.Duration
	// Ran are the completed steps, in their usual order.
	Ran   []string
	Facts []Fact
}

// record stores the facts that a step of the tour has measured, in place of those of an earlier run of that step. It
// rebuilds s.Ran in the usual order of the steps, since the user may run them in any order.
func (s *Summary) record(step string, facts []Fact) {
	kept := s.Facts[:0]
	for _, f := range s.Facts {
		if f.Step != step {
			kept = append(kept, f)
		}
	}
	s.Facts, s.Ran = kept, nil
	for i := range facts {
		facts[i].Step = step
	}
	s.Facts = append(s.Facts, facts...)
	for _, known := range steps {
		for _, f := range s.Facts {
			if f.Step == known.name {
				s.Ran = append(s.Ran, known.name)
				break
			}
		}
	}
}

// of returns the facts of a step.
func (s *Summary) of(step string) []Fact {
	var facts []Fact
	for _, f := range s.Facts {
		if f.Step == step {
			facts = append(facts, f)
		}
	}
	return facts
}

// conditions returns a sentence that says under which conditions the numbers were measured.
func (s *Summary) conditions() string {
	return fmt.Sprintf("Measured on %s by katakv %s: a cluster of processes on one machine with %d processors, in %v.",
		s.Date.Format(time.DateOnly), s.Version, s.Processors, s.Took.Round(time.Second))
}

// Markdown returns the summary as a page.
func (s *Summary) Markdown() string {
	var page strings.Builder
	page.WriteString("# A tour of KataKV\n\n" + s.conditions() + "\n")
	if len(s.Facts) == 0 {
		page.WriteString("\nNo step came to its end.\n")
	}
	for _, known := range steps {
		facts := s.of(known.name)
		if len(facts) == 0 {
			continue
		}
		fmt.Fprintf(&page, "\n## %s\n\n%s\n\n| measured | |\n| --- | --- |\n", known.title, known.lesson)
		for _, f := range facts {
			fmt.Fprintf(&page, "| %s | %s |\n", escape(f.What), escape(f.Value))
		}
		fmt.Fprintf(&page, "\nAgain: `katakv tour --steps %s`. By hand: `%s`.\n", known.name, known.byHand)
	}
	return page.String()
}

// escape escapes the column separator of a table.
func escape(text string) string { return strings.ReplaceAll(text, "|", `\|`) }

// show writes the summary on the screen.
func (s *Summary) show(on *screen) {
	on.heading("What you have seen")
	for _, known := range steps {
		facts := s.of(known.name)
		if len(facts) == 0 {
			continue
		}
		on.line("%s", on.paint(strong, known.title))
		rows := make([][]cell, len(facts))
		for i, f := range facts {
			rows[i] = []cell{{text: "  " + f.What}, {f.Value, accent}}
		}
		on.table(rows)
	}
	on.text("%s", s.conditions())
}
