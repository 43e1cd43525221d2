package scripting

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/lua"
)

// A stored participant of a transaction is executed again at the feature level of its trial, which can be any that a
// release has stored. Its scripts must take the same path again, also where they got an error: a script can catch one,
// and the transaction commits with it. These are the first levels whose trials had today's results.
const (
	trialWithShardChannels katakv.FeatureLevel = 12 // SPUBLISH
	trialWithLinearJSON    katakv.FeatureLevel = 13 // the memory that cjson.decode charges
	trialWithClock         katakv.FeatureLevel = 14 // os.clock
	trialWithValkeyNames   katakv.FeatureLevel = 15 // the variable server
	trialWithRole          katakv.FeatureLevel = 16 // the role in INFO, and errors for other sections
)

// runsBelow reports whether a script is executed below a feature level. Reads have no level.
func runsBelow(tx command.Tx, level katakv.FeatureLevel) bool {
	current := tx.FeatureLevel()
	return current != 0 && current < level
}

// requireLevel raises the error that a trial below the needed level got for a part of the Lua API.
func requireLevel(s *lua.State, what string, needed katakv.FeatureLevel) {
	tx := s.Host.(*scriptRun).tx
	if runsBelow(tx, needed) {
		raise(s, command.FeatureLevelError(what, needed, tx.FeatureLevel()).Error())
	}
}
