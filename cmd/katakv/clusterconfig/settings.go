package clusterconfig

import (
	"errors"
	"fmt"
	"strings"

	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command/cdc"
)

// Parse combines NAME=VALUE arguments into one atomic change.
func Parse(args []string) (_ placement.Change, err error) {
	steps := make([]placement.Change, len(args))
	for i, arg := range args {
		if steps[i], err = parseSetting(arg); err != nil {
			return placement.Change{}, err
		}
	}
	return placement.Combine(steps...), nil
}

// parseSetting converts one NAME=VALUE argument of `katakv set` into a change of the cluster map. For an invalid value,
// the error has the parser's advice if there is any, and otherwise the setting's syntax and usage. It omits a value
// that may contain a secret.
func parseSetting(arg string) (placement.Change, error) {
	name, value, ok := strings.Cut(arg, "=")
	if !ok {
		return placement.Change{}, fmt.Errorf("%q is not a setting: use NAME=VALUE", arg)
	}
	names := make([]string, len(placement.SettingTable))
	for i, s := range placement.SettingTable {
		if names[i] = s.Name; s.Name != name {
			continue
		}
		change, err := s.Parse(value)
		if err == nil {
			err = checkText(change)
		}
		if advice, ok := errors.AsType[placement.AdviceError](err); ok {
			return placement.Change{}, fmt.Errorf("%s cannot be %s: %w", name, value, advice)
		}
		if _, ok := errors.AsType[placement.SecretError](err); ok {
			return placement.Change{}, fmt.Errorf("%s: %w", name, err)
		}
		if err != nil {
			return placement.Change{},
				fmt.Errorf("%s cannot be %q: write %s=%s: %s", name, value, name, s.Kind(), s.Usage)
		}
		return change, nil
	}
	return placement.Change{}, fmt.Errorf("unknown cluster setting %q: use one of %s",
		name, strings.Join(names, ", "))
}

// checkText validates the values that the cluster map stores as text, because their parsers are in packages above
// placement.
func checkText(c placement.Change) error {
	switch {
	case c.SetArchive != nil && c.SetArchive.Archive != "":
		if _, err := archive.ParseLocation(c.SetArchive.Archive); err != nil {
			return placement.SecretError(err.Error())
		}
	case c.SetFeedStreams != nil:
		if _, err := cdc.ParseFeedStreams(c.SetFeedStreams.FeedStreams, 0); err != nil {
			return placement.AdviceError(err.Error())
		}
	}
	return nil
}
