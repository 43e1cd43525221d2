package chaos

import (
	"bufio"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// Names of the files of a report. Those of one scenario are in a directory with its name.
const (
	pageName    = "index.html"
	resultsName = "results.json"
	historyName = "history.jsonl"
	drawingName = "linearizability.html"
)

//go:embed report.html
var pageText string

var page = template.Must(template.New(pageName).Funcs(template.FuncMap{
	"seconds": func(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) },
	"count":   func(r *Result, kind string) int { return r.Count(FaultKind(kind)) },
	"others": func(r *Result) int {
		return len(r.Faults) - r.Count(FaultKill, FaultPowerCut)
	},
	"timeline": timeline,
	"kept":     keptFiles,
}).Parse(pageText))

// WriteReport writes the results of a chaos run into dir, as results.json and index.html, and creates dir if absent.
// For each failed scenario it also saves the history, a drawing of the operations that are not linearizable, and the
// nodes' logs.
func WriteReport(dir string, results []*Result) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("create the report's directory: %w", err)
	}
	for _, r := range results {
		if len(r.Violations) == 0 && r.Trouble == "" {
			continue
		}
		if err := r.saveEvidence(filepath.Join(dir, r.Scenario)); err != nil {
			return fmt.Errorf("save the files of scenario %s: %w", r.Scenario, err)
		}
	}
	data, err := json.MarshalIndent(results, "", " ")
	if err != nil {
		return fmt.Errorf("encode the results: %w", err)
	}
	if err := os.WriteFile(filepath.Join(dir, resultsName), append(data, '\n'), 0o644); err != nil {
		return fmt.Errorf("write the results: %w", err)
	}
	err = writeFile(filepath.Join(dir, pageName), func(w io.Writer) error {
		return page.Execute(w, struct {
			Summary Summary
			Results []*Result
		}{Summarize(results), results})
	})
	if err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	return nil
}

// saveEvidence saves the evidence of a failed chaos scenario in dir: the clients' history, a drawing of the operations
// that are not linearizable if there are any, and each node's log. It saves as much as it can, and returns all errors.
func (r *Result) saveEvidence(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	err := writeFile(filepath.Join(dir, historyName), func(w io.Writer) error { return writeHistory(w, r.history) })
	if r.verdict != nil && len(r.verdict.Offending()) > 0 {
		err = errors.Join(err, writeFile(filepath.Join(dir, drawingName), r.verdict.WriteHTML))
	}
	logs, globErr := filepath.Glob(filepath.Join(r.dir, "cluster", "node-*", "log"))
	for _, log := range logs {
		err = errors.Join(err, copyFile(log, filepath.Join(dir, filepath.Base(filepath.Dir(log))+".log")))
	}
	return errors.Join(err, globErr)
}

// keptFiles returns the links that the HTML report shows for a failed scenario: the files that [Result.saveEvidence]
// has saved, relative to the page. A scenario that passed has none.
func keptFiles(r *Result) []string {
	if len(r.Violations) == 0 && r.Trouble == "" {
		return nil
	}
	files := []string{historyName}
	if r.verdict != nil && len(r.verdict.Offending()) > 0 {
		files = append(files, drawingName)
	}
	for id := 1; id <= r.Nodes; id++ {
		files = append(files, fmt.Sprintf("node-%d.log", id))
	}
	for i := range files {
		files[i] = r.Scenario + "/" + files[i]
	}
	return files
}

// writeFile creates a file and calls write with a buffered writer for it. It always closes the file.
func writeFile(path string, write func(io.Writer) error) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	return errors.Join(write(w), w.Flush(), f.Close())
}

func copyFile(from, to string) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	return writeFile(to, func(w io.Writer) error {
		_, err := io.Copy(w, f)
		return err
	})
}

// historyLine is one operation of history.jsonl. Times are in microseconds. An operation of unknown outcome has no
// return.
type historyLine struct {
	Client  int      `json:"client"`
	Call    int64    `json:"callMicros"`
	Return  int64    `json:"returnMicros,omitempty"`
	Command []string `json:"command"`
	Outcome string   `json:"outcome"`
	Reply   any      `json:"reply,omitempty"`
	Session int      `json:"session,omitempty"`
	Served  *served  `json:"served,omitempty"`
}

// served is how an operation was answered, if its client asked. An unknown age is left out.
type served struct {
	Shard string       `json:"shard"`
	Index katakv.Index `json:"index"`
	Node  string       `json:"node"`
	Level string       `json:"level"`
	Age   *int64       `json:"ageMicros,omitempty"`
}

// writeHistory writes the operations of a failed chaos scenario for debugging, one JSON object per line; see
// historyLine.
func writeHistory(w io.Writer, h check.History) error {
	encoder := json.NewEncoder(w)
	for i := range h {
		op := &h[i]
		line := historyLine{
			Client: op.Client, Session: op.Session, Call: op.Call.Microseconds(),
			Outcome: [...]string{
				katakv.OutcomeNotApplied: "not applied", katakv.OutcomeApplied: "applied",
				katakv.OutcomeUnknown: "unknown",
			}[op.Outcome],
		}
		// Only clients that test read levels ask how an operation was served. For others the index is zero.
		if by := &op.Served; by.Index != 0 {
			line.Served = &served{
				Shard: by.Shard.String(), Index: by.Index, Node: by.Node.String(),
				Level: by.Level.String(),
			}
			if by.Age != katakv.UnknownAge {
				line.Served.Age = new(by.Age.Microseconds())
			}
		}
		for _, arg := range arguments(op) {
			line.Command = append(line.Command, fmt.Sprint(arg))
		}
		if op.Return != check.Never {
			line.Return = op.Return.Microseconds()
		}
		if op.Outcome == katakv.OutcomeApplied {
			line.Reply = op.Reply.String()
		}
		if err := encoder.Encode(line); err != nil {
			return err
		}
	}
	return nil
}
