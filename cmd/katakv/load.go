package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/ops/load"
)

// plainProgressInterval is the time between two lines of progress where the output is not a terminal.
const plainProgressInterval = 5 * time.Second

type loadFlags struct {
	config    load.Config
	statePath string
	restart   bool
	verify    bool
	asJSON    bool
}

func newLoadCommand() *cobra.Command {
	var f loadFlags
	cmd := &cobra.Command{
		Use:   "load FILE",
		Short: "Load records in bulk from JSON or from a listing, or verify them",
		Long: `Write each line of FILE, a JSON object, under the key that one of its fields names ("-" reads standard
input). The value is the line, byte for byte.

A listing of a cluster, as GET /v1/kv writes it, needs no --key: each record keeps its key and its value, text or not.
A listing does not have the elements of hashes, lists, sets, sorted sets and streams: the load is refused if there are
any, unless --skip-bad leaves them out; 'katakv backup' copies them. A JSON list of objects, and objects that span
lines, are read too; then the value is the object on one line. The text is UTF-8, or UTF-16 as Windows writes it,
which is stored as UTF-8.

An interrupted load resumes after the last acknowledged line when it is started again with the same FILE. Its progress
is kept in FILE.load-state, or in the file that --resume names, and removed at the end. Standard input needs --resume
for that, and the same input from its beginning.

Nodes may die and return meanwhile: writes that failed are sent again through the next address, which is safe since they
are the same. Each record should have a key of its own; if several have the same key, the last line wins.

With --verify nothing is written: every record is read back through every address and compared byte for byte. The
exit code is 1 when any differs.`,
		Example: `  katakv load packages.ndjson --key name --prefix pkg: --addr 127.0.0.1:7301,127.0.0.1:7302
  katakv load packages.ndjson --key name --prefix pkg: --addr 127.0.0.1:7301,127.0.0.1:7302 --verify
  zcat users.gz | katakv load - --key id
  python3 -c 'import csv,json;[print(json.dumps(r)) for r in csv.DictReader(open(0,encoding="utf-8-sig",newline=""))]' \
    <users.csv | katakv load - --key id
  curl -s 'http://127.0.0.1:7401/v1/kv?prefix=user:' | katakv load - --addr 127.0.0.1:8301`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.run(cmd.Context(), args[0], cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	addAddresses(cmd, &f.config.Addrs, discovery.Plain)
	flags.IntVar(&f.config.Database, "database", 0, "database, 0 to 15")
	flags.StringVar(&f.config.Key, "key", "", "field that names the key (required, but for a listing)")
	flags.StringVar(&f.config.Prefix, "prefix", "", "put before each key")
	flags.IntVar(&f.config.Connections, "connections", load.DefaultConnections, "connections at once")
	flags.IntVar(&f.config.Pipeline, "pipeline", load.DefaultPipeline, "records that each connection has in flight")
	flags.BoolVar(&f.config.SkipBad, "skip-bad", false, "count lines that are no records, and go on")
	flags.StringVar(&f.statePath, "resume", "", "file that keeps the progress of the load (default FILE.load-state)")
	flags.BoolVar(&f.restart, "restart", false, "begin at the first line, whatever an earlier load has done")
	flags.BoolVar(&f.verify, "verify", false, "read every record back through every address instead")
	flags.DurationVar(&f.config.Timeout, "timeout", 10*time.Second, "how long to wait for one answer")
	flags.DurationVar(&f.config.GiveUpAfter, "give-up-after", load.DefaultGiveUpAfter,
		"how long to try without any success")
	positive(flags, "connections", "pipeline", "timeout", "give-up-after")
	addJSONFlag(cmd, &f.asJSON)
	addAccess(cmd)
	return cmd
}

func (f *loadFlags) run(ctx context.Context, name string, stdin io.Reader, stdout, stderr io.Writer) error {
	if f.verify && (f.statePath != "" || f.restart) {
		return usagef("--verify reads everything: it does not go with --resume or --restart")
	}
	for _, addr := range f.config.Addrs {
		if err := config.CheckDialled(addr); err != nil {
			return usagef("--addr: %w", err)
		}
	}
	f.config.Access = clientOptions(ctx, 0)
	in, size := stdin, int64(-1)
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return fmt.Errorf("load: %w", err)
		}
		defer func() { _ = file.Close() }()
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			size = info.Size()
		}
		in = file
		if f.statePath == "" {
			f.statePath = name + ".load-state"
		}
	}
	in, converted, err := load.Text(in)
	if err != nil {
		return fmt.Errorf("load: %w", err)
	}
	if converted {
		size = -1 // the size of the converted text is unknown
	}
	display := newLoadDisplay(stderr, size)
	f.config.ProgressInterval = plainProgressInterval
	if display.terminal {
		f.config.ProgressInterval = 200 * time.Millisecond
	}
	run := f.runWrite
	if f.verify {
		run = f.runVerify
	}
	if err := run(ctx, in, display, stdout); !errors.Is(err, load.ErrNoKey) {
		return err
	}
	return usagef("%s is no listing of GET /v1/kv: name the field that holds the key with --key", name)
}

// loadAnswer is the output of `katakv load --json`.
type loadAnswer struct {
	load.Progress
	ResumedAtLine int64   `json:"resumedAtLine,omitempty"`
	Seconds       float64 `json:"seconds"`
	Error         string  `json:"error,omitempty"`
}

func (f *loadFlags) runWrite(ctx context.Context, in io.Reader, display *loadDisplay, stdout io.Writer) error {
	state := loadState{path: f.statePath, config: &f.config, target: func() (string, error) {
		// The progress must be saved even after the load was interrupted.
		return loadTarget(context.WithoutCancel(ctx), &f.config)
	}}
	buffered := bufio.NewReaderSize(in, stateHeadBytes)
	if state.path != "" {
		if err := state.begin(buffered, f.restart); err != nil {
			return err
		}
	}
	if f.config.From.Bytes > 0 {
		display.say("Resuming after line %d, as %s says (--restart begins anew).", f.config.From.Lines, state.path)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f.config.OnProgress = func(p load.Progress) {
		display.show(p)
		if err := state.save(p); err != nil {
			cancel(err) // without saved progress an interrupted load could not be resumed
		}
	}
	began := time.Now()
	progress, err := load.Write(ctx, buffered, f.config)
	if errors.Is(err, context.Canceled) {
		err = errors.New("interrupted")
	}
	display.end()
	took := time.Since(began)
	incomplete := errors.Is(err, load.ErrIncomplete)
	if err == nil || incomplete || progress.Bytes == 0 { // the whole input was loaded, or nothing: no progress to keep
		err = errors.Join(err, state.remove())
	}
	if f.asJSON {
		answer := loadAnswer{Progress: progress, ResumedAtLine: f.config.From.Lines, Seconds: took.Seconds()}
		if err != nil {
			answer.Error = err.Error()
		}
		if err := writeJSON(stdout, answer); err != nil {
			return err
		}
	}
	switch {
	case incomplete:
		return fmt.Errorf("load: %w; the %d records that are there were written", err, progress.Records)
	case err != nil && state.path != "" && progress.Lines > 0:
		return fmt.Errorf("load: %w (everything up to line %d is there; start it again to go on)", err, progress.Lines)
	case err != nil:
		return fmt.Errorf("load: %w", err)
	case f.asJSON:
		return nil
	}
	_, err = fmt.Fprintf(stdout, "%d records written in %.1f s, %.0f records/s; "+
		"%d bad lines skipped, %d records sent again\n",
		progress.Records, took.Seconds(), float64(progress.Records)/max(took.Seconds(), 1e-9),
		progress.Bad, progress.Retries)
	return err
}

func (f *loadFlags) runVerify(ctx context.Context, in io.Reader, display *loadDisplay, stdout io.Writer) error {
	f.config.OnProgress = display.show
	began := time.Now()
	report, err := load.Verify(ctx, in, f.config)
	display.end()
	if err != nil && !errors.Is(err, load.ErrIncomplete) {
		return fmt.Errorf("verify: %w", err)
	}
	incomplete := err
	differ := report.Missing+report.Different > 0
	if f.asJSON {
		if err := writeJSON(stdout, report); err != nil {
			return err
		}
	} else {
		for _, d := range report.Differences {
			_, _ = fmt.Fprintf(stdout, "line %d, key %q at %s: %s\n", d.Line, d.Key, d.Addr, d.Problem)
		}
		if _, err := fmt.Fprintf(stdout, "%d records compared through %d addresses in %.1f s: "+
			"%d missing, %d different; %d bad lines skipped\n",
			report.Records, len(f.config.Addrs),
			time.Since(began).Seconds(), report.Missing, report.Different, report.Bad); err != nil {
			return err
		}
	}
	if differ {
		if f.asJSON {
			return errSilent
		}
		return errors.New("what is stored is not what the file says")
	}
	if incomplete != nil {
		return fmt.Errorf("verify: %w; the records that are there were compared", incomplete)
	}
	return nil
}
