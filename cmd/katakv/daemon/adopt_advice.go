package daemon

import (
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
)

// adviseOnFiles logs the choices that load Redis's files, for a node that starts with other data than theirs. current
// selects the files that have the node's data. generation is the node's, which a load has changed.
func (a *adoption) adviseOnFiles(
	f *adoptionFacts, current redisfiles.Selection, generation string, logger *slog.Logger,
) {
	primaryIsCurrent := current.RDB
	if a.settings.AppendOnly {
		primaryIsCurrent = current.AOF
	}
	choice := func(files []redisfiles.Fingerprint) string { return assignment(replaceChoice(generation, files)) }
	hasData := func(files []redisfiles.Fingerprint) bool { return len(redisfiles.Hashes(files)) > 0 }
	switch {
	case primaryIsCurrent, f.clustered, generation == "":
	case f.generation != generation:
		logger.Info("the restore is complete. Redis would load other data until the next snapshot replaces its files",
			"files", describeFiles(f.primary), "toLoadThemInstead", choice(f.primary))
	case len(f.primary) == 0:
		logger.Info("Redis would find no files to load, but KataKV has its own data",
			"toStartEmptyInstead", choice(nil))
	case !hasData(f.primary):
		logger.Warn("Redis's files are empty, so nothing is restored", "files", describeFiles(f.primary),
			"toStartEmptyInstead", choice(nil))
	default:
		logger.Warn("KataKV's data may be newer than Redis's files, so they are not loaded",
			"files", describeFiles(f.primary), "toLoadThemInstead", choice(f.primary))
	}
	switch {
	case len(f.beside) == 0, current.RDB, f.clustered, generation == "":
	case !hasData(f.beside):
		logger.Warn("these files are empty, so nothing is restored", "files", describeFiles(f.beside))
	case !redisfiles.SameData(f.beside, f.primary):
		logger.Info("the RDB file may have other data, and Redis would not load it either",
			"files", describeFiles(f.beside), "toLoadItInstead", choice(f.beside))
	}
}

// warnOfUnmatchedChoice reports a choice that this start does not carry out, and the kept files that could be loaded.
func warnOfUnmatchedChoice(f *adoptionFacts, generation string, logger *slog.Logger) {
	if f.choice == "" || f.choice == f.record.Chosen || f.isChosen() {
		return
	}
	if f.clustered && f.choice == f.replace() {
		logger.Warn(fmt.Sprintf("the choice %q in %s has no effect, because a member of a cluster cannot replace its "+
			"data: remove the variable", f.choice, adoptVariableName))
		return
	}
	var choices []string
	for _, kept := range f.record.Kept {
		_, err := os.Stat(kept.Location(f.dir))
		if err == nil && kept.Files != nil && !f.clustered {
			choices = append(choices, fmt.Sprintf("%s for %s of %s", replaceChoice(generation, kept.Files),
				kept.Location(f.dir), describeTime(kept.Written)))
		}
	}
	var details []any
	if choices != nil {
		details = []any{"choicesForKeptFiles", strings.Join(choices, ", ")}
	}
	logger.Warn(fmt.Sprintf("the choice %q in %s matches nothing, so it has no effect: its files are gone or have "+
		"changed, or the data was replaced since it was offered", f.choice, adoptVariableName), details...)
}
