package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/internal/base/bytesize"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy"
)

// copyFlags are the flags that imports and exports have in common. Each command registers those whose help differs.
type copyFlags struct {
	addrs          []string
	switchOver     bool
	writersStopped bool
	withoutRefused bool
	overwrite      bool
	yes            bool
	rate           string
	statePath      string
	restart        bool
	redis          redisFlags
	giveUpAfter    time.Duration
	asJSON         bool

	command        string // "import" or "export"
	display        *importDisplay
	state          *importState // nil if no progress is saved
	stdout, stderr io.Writer
	stdin          io.Reader // answers the question of --overwrite
}

// register adds the flags that import and export share and describe alike, including those for TLS and authentication
// to both Redis and the cluster. cmd.RunE must be set already, because [addAccess] wraps it.
func (f *copyFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVarP(&f.yes, "yes", "y", false, "with --overwrite: delete keys without a confirmation prompt")
	f.redis.register(cmd)
	flags.DurationVar(&f.giveUpAfter, "give-up-after", keycopy.DefaultGiveUpAfter,
		"fail after this long without progress")
	positive(flags, "give-up-after")
	addJSONFlag(cmd, &f.asJSON)
	addAccess(cmd)
}

// runE returns the RunE function of import or export. That function sets up the progress display, builds the key copy
// configuration from the flags that both commands share, and calls run with it and the command's argument, a URL or a
// file.
func (f *copyFlags) runE(run func(context.Context, string, keycopy.Config) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		rate, err := bytesize.Parse(f.rate)
		if err != nil {
			return usagef("--rate: %w", err)
		}
		f.stdin, f.stdout, f.stderr = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
		f.command, f.display = cmd.Name(), newImportDisplay(f.stderr)
		c := keycopy.Config{
			Rate: rate, Overwrite: f.overwrite, GiveUpAfter: f.giveUpAfter,
			OnProgress: f.display.show, OnNote: f.display.showNote, Save: func(keycopy.State) error { return nil },
		}
		if f.switchOver {
			c.Switch = &keycopy.Switch{WritersStopped: f.writersStopped, WithoutRefused: f.withoutRefused}
		}
		return run(cmd.Context(), args[0], c)
	}
}

// lockState chooses the path of the file in which an import or export saves its progress, and locks the file against
// concurrent runs. The default name contains the Redis's address, so that repeating the command finds the file again.
func (f *copyFlags) lockState(state *importState) (release func(), err error) {
	server := strings.NewReplacer(":", "-", "/", "-").Replace(state.source.Addr)
	state.path = cmp.Or(f.statePath, "katakv-"+f.command+"-"+server+".state")
	if release, err = state.lock(); err != nil {
		return nil, fmt.Errorf("%s: %w", f.command, err)
	}
	f.state = state
	return release, nil
}

// copy runs the import or export, and prints the result. If there is a state file, it resumes from that file, saves
// progress to it, and removes it only after a successful cutover. explain adds advice to an error.
func (f *copyFlags) copy(ctx context.Context, c keycopy.Config, explain func(error) error) (err error) {
	if f.state != nil {
		if c.State, err = f.state.load(f.restart); err != nil {
			return fmt.Errorf("%s: %w", f.command, err)
		}
		c.Save = f.state.save
	}
	progress, err := keycopy.Run(ctx, c)
	switch {
	case interrupted(ctx):
		err = errors.New("interrupted; run the command again to resume")
		if f.state != nil {
			err = fmt.Errorf("%w (%s)", err, f.state.path)
		}
	case err == nil && f.state != nil:
		err = f.state.remove()
	}
	return f.report(c.Switch, progress, explain(err))
}

// confirmation returns the callback that asks the user before --overwrite deletes and replaces keys. It returns nil,
// for no prompt, with --yes or without a terminal. target names what is overwritten.
func (f *copyFlags) confirmation(ctx context.Context, target string) func(keycopy.Overwriting) error {
	if f.yes || !isTerminal(f.stdin) || !isTerminal(f.stderr) {
		return nil
	}
	return func(o keycopy.Overwriting) error {
		question := fmt.Sprintf("%s has %s. --overwrite will DELETE %d of them, which the source lacks, "+
			"and replace the other %d. Continue?", target, english.Count(o.Keys, "key"), o.Deleted, o.Keys-o.Deleted)
		answered := make(chan error, 1)
		go func() { answered <- askYes(f.stdin, f.stderr, question) }() // Ctrl-C cannot interrupt the read
		select {
		case err := <-answered:
			return err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// importAnswer is the output of `katakv import --json` and `katakv export --json`.
type importAnswer struct {
	keycopy.Progress
	ClosedSeconds float64             `json:"closedSeconds,omitempty"`
	Reopen        []keycopy.Reopening `json:"reopen,omitempty"`
	Error         string              `json:"error,omitempty"`
}

// report prints the result of an import or export, as text or JSON, and returns err with advice on the flags that would
// help. s is the cutover, or nil if none was requested. Keys that the target rejected make the command fail, unless the
// user accepted that with --without-refused.
func (f *copyFlags) report(s *keycopy.Switch, p keycopy.Progress, err error) error {
	f.display.end()
	if err == nil && p.Refused > 0 && (s == nil || !s.WithoutRefused) {
		err = fmt.Errorf("%s %s rejected", english.Count(p.Refused, "key"), english.Plural(p.Refused, "was", "were"))
	}
	if errors.Is(err, keycopy.ErrInUse) {
		err = fmt.Errorf("%w; --overwrite allows that", err)
		if f.command == "import" {
			err = fmt.Errorf("%w, or choose another target database with --database", err)
		}
	}
	if errors.Is(err, keycopy.ErrSourceChanged) {
		err = fmt.Errorf("%w. The %s has stopped, and the %s keeps its data. Use that data, or replace it with what "+
			"the source has now by adding --restart --overwrite", err, f.command, targetNames[f.command])
	}
	if f.asJSON {
		answer := importAnswer{Progress: p}
		if s != nil {
			answer.ClosedSeconds, answer.Reopen = s.Closed.Seconds(), s.Reopen
		}
		if err != nil {
			answer.Error = err.Error()
		}
		if err := writeJSON(f.stdout, answer); err != nil {
			return err
		}
	} else if _, err := io.WriteString(f.stdout, importText(f.command, s, p)); err != nil {
		return err
	}
	if err != nil {
		return fmt.Errorf("%s: %w", f.command, err)
	}
	return nil
}
