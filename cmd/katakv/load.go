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
	"github.com/katakv/katakv/internal/ops/bulkload"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
)

type loadFlags struct {
	config    bulkload.Config
	statePath string
	restart   bool
	verify    bool
	asJSON    bool
}

func newLoadCommand() *cobra.Command {
	var f loadFlags
	cmd := &cobra.Command{
		Use:   "load FILE",
		Short: "Bulk-load or verify JSON, CSV or TSV records",
		Long: `Store each record in FILE under the key in its --key field. Use "-" for standard input. If a key
occurs more than once, the last record wins. Input is UTF-8, UTF-16 with a BOM, or as in --encoding,
and is stored as UTF-8. The format is detected from the content:

  one object per line               each line is stored unchanged
  an array, or multi-line objects   each object is stored on one line
  a listing from GET /v1/kv         keys and values are kept; --key is not needed
  CSV or TSV                        each row is stored as a JSON object of strings

The CSV header is the first row that names the --key column, and lines above it are skipped. With
--hash or --document, each row or object is stored as a hash or a JSON document instead of a string,
and replaces the key's previous value.

Listings omit the elements of collections and streams, so such records fail the load unless you pass
--skip-bad. Use 'katakv backup' to copy them.

Failed writes are retried through the next address. An interrupted load resumes after the last
acknowledged line, using a progress file that is deleted on success. To resume from standard input,
pass --state and repeat the whole input.

--verify compares every record through every address and writes nothing. The exit code is 1 if a
record differs.`,
		Example: `  katakv load packages.ndjson --key name --prefix pkg: --addr 127.0.0.1:7301,127.0.0.1:7302
  katakv load packages.ndjson --key name --prefix pkg: --addr 127.0.0.1:7301,127.0.0.1:7302 --verify
  zcat users.gz | katakv load - --key id
  katakv load users.csv --key id --prefix user: --hash
  katakv load prices.csv --key sku --columns sku,name,price --encoding windows-1252
  curl -s 'http://127.0.0.1:7401/v1/kv?prefix=user:&order=stored' | katakv load - --addr 127.0.0.1:8301`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.run(cmd.Context(), args[0], cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	addAddresses(cmd, &f.config.Addrs, discovery.Plain)
	flags.IntVar(&f.config.Database, "database", 0, "database number, 0 to 15")
	flags.StringVar(&f.config.Key, "key", "", "field or column to use as the key (required, except for a listing)")
	flags.StringVar(&f.config.Prefix, "prefix", "", "prefix to add to each key")
	flags.BoolVar(&f.config.Hash, "hash", false, "store records as hashes instead of JSON strings")
	flags.BoolVar(&f.config.Document, "document", false, "store records as JSON documents, for the JSON.* commands")
	flags.StringVar(&f.config.Encoding, "encoding", "", "encoding of the input, such as windows-1252 or utf-16le")
	csv := &f.config.CSV
	flags.StringVar(&csv.Delimiter, "delimiter", "", "CSV delimiter: one character, or 'tab' (default: detected)")
	flags.Int64Var(&csv.HeaderLine, "header-line", 0, "line number of the CSV header (default: detected)")
	flags.StringSliceVar(&csv.Columns, "columns", nil, "names for CSV without a header, or to replace --header-line")
	flags.BoolVar(&csv.NoQuotes, "no-quotes", false, "treat quotes in CSV as ordinary text")
	flags.BoolVar(&csv.PadRows, "pad-rows", false, "complete short CSV rows with empty cells")
	flags.BoolVar(&csv.SkipTotals, "skip-totals", false, "skip CSV rows with a label such as 'Total' or 'Sum'")
	flags.IntVar(&f.config.Connections, "connections", bulkload.DefaultConnections, "number of concurrent connections")
	flags.IntVar(&f.config.Pipeline, "pipeline", bulkload.DefaultPipeline, "records in flight per connection")
	flags.BoolVar(&f.config.SkipBad, "skip-bad", false, "report and skip invalid records")
	addProgressFlag(flags, &f.statePath, "progress file (default FILE.load-state)")
	flags.BoolVar(&f.restart, "restart", false, "ignore saved progress and start over")
	flags.BoolVar(&f.verify, "verify", false, "compare the records with the cluster instead of writing them")
	flags.DurationVar(&f.config.Timeout, "timeout", 10*time.Second, "request timeout")
	flags.DurationVar(&f.config.GiveUpAfter, "give-up-after", bulkload.DefaultGiveUpAfter,
		"fail after this long without progress")
	positive(flags, "connections", "pipeline", "timeout", "give-up-after")
	addJSONFlag(cmd, &f.asJSON)
	addAccess(cmd)
	return cmd
}

// run runs 'katakv load': it opens the file name, or stdin for "-", converts the text to UTF-8, and writes its records
// to the cluster or verifies them. It rejects Redis's RDB and AOF files, which need 'katakv import'.
func (f *loadFlags) run(ctx context.Context, name string, stdin io.Reader, stdout, stderr io.Writer) error {
	if f.verify && (f.statePath != "" || f.restart) {
		return usagef("--verify cannot be combined with --state, --resume or --restart")
	}
	for _, addr := range f.config.Addrs {
		if err := config.CheckDialable(addr); err != nil {
			return usagef("--addr: %w", err)
		}
	}
	if d := f.config.CSV.Delimiter; d == "tab" || d == `\t` {
		f.config.CSV.Delimiter = "\t"
	}
	f.config.Access = clientOptions(ctx, 0)
	in, size := stdin, int64(-1)
	if err := refuseRedisPath(name); err != nil && name != "-" {
		return fmt.Errorf("load: %w", err)
	}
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
		if f.statePath == "" && !namesDescriptor(name) {
			f.statePath = name + ".load-state"
		}
	}
	buffered := bufio.NewReader(in)
	_, _ = buffered.Peek(1) // fills the buffer with one read; bulkload.Text reports an error
	// Peek only at what has arrived: asking for more could block on a slow pipe.
	head, _ := buffered.Peek(min(buffered.Buffered(), redisfiles.HeadBytes))
	if err := refuseRedisData("-", redisfiles.FormatOf(head)); err != nil { // a pipe has no path to check
		return fmt.Errorf("load: %w", err)
	}
	in, converted, err := bulkload.Text(buffered, f.config.Encoding)
	if err != nil {
		return fmt.Errorf("load: %w", err)
	}
	f.config.Converted = converted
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
	if err := run(ctx, in, display, stdout); !errors.Is(err, bulkload.ErrNoKey) {
		return err
	}
	return usagef("%s is not a listing from GET /v1/kv: select the key field or column with --key", name)
}

// loadAnswer is the output of `katakv load --json`.
type loadAnswer struct {
	bulkload.Progress
	ResumedAtLine int64   `json:"resumedAtLine,omitempty"`
	Seconds       float64 `json:"seconds"`
	Error         string  `json:"error,omitempty"`
}

// runWrite writes the records of in to the cluster, and prints the result. If there is a progress file, it resumes from
// that file and keeps saving to it. The file is kept only after a failure from which a later run can resume.
func (f *loadFlags) runWrite(ctx context.Context, in io.Reader, display *loadDisplay, stdout io.Writer) error {
	state := bulkload.NewCheckpoint(ctx, f.statePath, &f.config)
	buffered := bufio.NewReaderSize(in, bulkload.CheckpointHeadBytes)
	if f.statePath != "" {
		if err := state.Begin(buffered, f.restart); err != nil {
			return err
		}
	}
	if f.config.From.Bytes > 0 {
		display.say("Resuming after line %d from %s (use --restart to start over).", f.config.From.Lines, f.statePath)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f.config.OnProgress = func(p bulkload.Progress) {
		display.show(p)
		if err := state.Save(p); err != nil {
			cancel(err) // without saved progress an interrupted load could not be resumed
		}
	}
	began := time.Now()
	progress, err := bulkload.Write(ctx, buffered, f.config)
	if errors.Is(err, context.Canceled) {
		err = errors.New("interrupted")
	}
	display.finish(progress)
	took := time.Since(began)
	incomplete := errors.Is(err, bulkload.ErrIncomplete)
	if err == nil || incomplete || progress.Bytes == 0 { // the whole input was loaded, or nothing: no progress to keep
		err = errors.Join(err, state.Remove())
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
		return fmt.Errorf("load: %w; the %d complete records were written", err, progress.Records)
	case err != nil && f.statePath != "" && progress.Lines > 0:
		return fmt.Errorf("load: %w (loaded up to line %d; run the command again to resume)", err, progress.Lines)
	case err != nil:
		return fmt.Errorf("load: %w", err)
	case f.asJSON:
		return nil
	}
	_, err = fmt.Fprintf(stdout, "%d records written in %.1f s, %.0f records/s; %d bad lines skipped, %d records "+
		"retried\n",
		progress.Records, took.Seconds(), float64(progress.Records)/max(took.Seconds(), 1e-9),
		progress.Bad, progress.Retries)
	return err
}

// runVerify runs 'katakv load --verify': it compares the records of in with the cluster, through every address, and
// prints the differences. It fails if any record is missing or different. If the input was cut off, it reports on the
// records before the cut and then fails.
func (f *loadFlags) runVerify(ctx context.Context, in io.Reader, display *loadDisplay, stdout io.Writer) error {
	f.config.OnProgress = display.show
	began := time.Now()
	report, err := bulkload.Verify(ctx, in, f.config)
	if err != nil && !errors.Is(err, bulkload.ErrIncomplete) {
		display.end()
		return fmt.Errorf("verify: %w", err)
	}
	display.finish(report.Progress)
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
		return errors.New("the stored data differs from the file")
	}
	if incomplete != nil {
		return fmt.Errorf("verify: %w; the complete records were compared", incomplete)
	}
	return nil
}
