package daemon

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/store/datadir"
)

// RecoverVariable chooses how a cluster of one node goes on after its data directory was refused. It is no setting, and
// [config.EnvName] returns its full name.
const RecoverVariable = "recover"

// The values of RecoverVariable, which end with the id of the refusal.
const retryChoice, emptyChoice = "retry-", "empty-"

// applyRecovery carries out the operator's choice after a refused start.
func applyRecovery(data string, logger *slog.Logger) error {
	id := datadir.Refusal(data)
	if id == "" {
		return nil
	}
	switch os.Getenv(config.EnvName(RecoverVariable)) {
	case retryChoice + id:
		logger.Warn("starting with the refused data, as chosen")
		return datadir.Retry(data)
	case emptyChoice + id:
		replaced, err := datadir.Abandon(data)
		if err == nil {
			logger.Warn("starting without the refused data, as chosen", "movedTo", filepath.Join(data, replaced))
		}
		return err
	}
	return nil
}

// openRestored is openNode for a data directory over which a copy may have been unpacked.
func openRestored(cfg *Config, ports *openPorts, logger *slog.Logger) (*node.Node, error) {
	replaced, err := datadir.UndoUnpacking(cfg.Data)
	if err != nil {
		return nil, err
	}
	if replaced != "" {
		logger.Warn("a copy was unpacked over the data directory: starting with its data, without the newer files",
			"movedTo", filepath.Join(cfg.Data, replaced))
	}
	return openNode(cfg, ports, logger)
}

// recordStart notes in the data directory that a cluster of one node has started, and reminds of replaced data.
func recordStart(n *node.Node, data string, logger *slog.Logger) error {
	if m := n.Topology().Map; m == nil || len(m.Nodes) > 1 {
		return nil
	}
	if replaced := datadir.Replaced(data); replaced != nil {
		logger.Warn("the data directory still has data that a restore has replaced: delete it when you no longer "+
			"need it", "in", data, "subdirectories", strings.Join(replaced, " "))
	}
	return errors.Join(datadir.MarkRun(data), datadir.ClearRefusal(data))
}

// adviseSingleNode replaces the advice to rejoin in the error of a start, if there is no other node to join. Each of
// its choices is one variable, because a container that does not start offers no shell. snapshot returns the choice
// that loads a snapshot, or "".
func adviseSingleNode(err error, cfg *Config, snapshot func() string) error {
	if err == nil || !strings.Contains(err.Error(), katakv.RejoinAdvice) {
		return err
	}
	if _, m, _ := datadir.Peek(cfg.Data); m != nil && len(m.Nodes) > 1 || m == nil && !cfg.StandsAlone() {
		if cfg.Listed() {
			return errors.New(strings.Replace(err.Error(), katakv.RejoinAdvice,
				"start it with an empty volume, so that it copies the data from the other nodes", 1))
		}
		return err
	}
	return errors.New(strings.Replace(err.Error(), katakv.RejoinAdvice, singleNodeChoices(err, cfg, snapshot), 1))
}

// singleNodeChoices records a refusal, and returns the choices that it leaves.
func singleNodeChoices(refusal error, cfg *Config, snapshot func() string) string {
	id, err := datadir.RecordRefusal(cfg.Data)
	if err != nil {
		return fmt.Sprintf("make the data directory writable (%v), and start again for the choices", err)
	}
	advice := "choose one and start again:"
	variable := config.EnvName(RecoverVariable) + "="
	if _, suspect := errors.AsType[*datadir.SuspectError](refusal); suspect {
		advice += "\n  - to start with this data as it is, provided that the disk works, set " +
			variable + retryChoice + id
	}
	switch choice := snapshot(); {
	case choice != "":
		advice += "\n  - " + choice
	case cfg.Redis != nil:
		advice += "\n  - to set this data aside, and to start with a backup that you put in " + cfg.Redis.Dir +
			" or else empty, set " + variable + emptyChoice + id
	default:
		advice += "\n  - to set this data aside, and to start empty for 'katakv restore', set " +
			variable + emptyChoice + id
	}
	return advice
}
