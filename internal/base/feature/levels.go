package feature

import "github.com/katakv/katakv"

// Each level has one name. The last one is [katakv.MaxFeatureLevel].
const (
	Level1 katakv.FeatureLevel = iota + 1
	Level2
	Level3
	Level4
	Level5
	Level6
	Level7
	Level8
	Level9
	Level10
	Level11
	Level12
	Level13
)
