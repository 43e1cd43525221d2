package layout

import "github.com/katakv/katakv"

// An entry stores the feature level of the newest format that it uses, and [Meta.Level] the highest of a shard's
// entries. These are the levels of the formats.
const (
	LevelEffects      katakv.FeatureLevel = 1
	LevelCollections  katakv.FeatureLevel = 4
	LevelHistory      katakv.FeatureLevel = 9
	LevelTransactions katakv.FeatureLevel = 10
	LevelTimelines    katakv.FeatureLevel = 11
	LevelAnnotations  katakv.FeatureLevel = 11
	LevelStandbyState katakv.FeatureLevel = 11
	LevelClockSteps   katakv.FeatureLevel = 13
	LevelLargeMemory  katakv.FeatureLevel = 13 // [Memory.Remembered] exceeds [MaxMemoryBytes]
	LevelSequences    katakv.FeatureLevel = 13
	LevelPagedStrings katakv.FeatureLevel = 15
	LevelTouches      katakv.FeatureLevel = 16
)
