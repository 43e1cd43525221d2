package tidy

import (
	"fmt"
	"regexp"
	"strconv"
)

const (
	levelsFile   = "featurelevel.go"
	featuresFile = "internal/base/feature/features.go"
)

var (
	minLevelConstant = regexp.MustCompile(`MinFeatureLevel FeatureLevel = (\d+)`)
	featureConstant  = regexp.MustCompile(`(\w+) +katakv\.FeatureLevel = (\d+)`)
)

// Features finds feature constants that are not above MinFeatureLevel. Every running cluster has such a feature, so its
// other branch is dead code.
func Features(t *Tree) []string {
	match := minLevelConstant.FindSubmatch(t.Files[levelsFile])
	if match == nil {
		return []string{levelsFile + ": MinFeatureLevel is missing"}
	}
	minimum, _ := strconv.Atoi(string(match[1])) // the pattern matches only digits
	var found []string
	for _, feature := range featureConstant.FindAllSubmatch(t.Files[featuresFile], -1) {
		level, _ := strconv.Atoi(string(feature[2]))
		if level <= minimum {
			found = append(found, fmt.Sprintf("%s: %s has level %d, which every cluster has: delete it, with the code "+
				"for lower levels", featuresFile, feature[1], level))
		}
	}
	return found
}
