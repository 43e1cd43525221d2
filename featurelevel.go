package katakv

// FeatureLevel is the version of the formats and messages that all nodes of a cluster understand. The cluster map holds
// the cluster's level, which rises once all nodes support a higher one, and never falls. The package
// internal/base/feature lists the features of each level.
type FeatureLevel uint32

// MaxFeatureLevel is the highest level that this program supports.
const MaxFeatureLevel FeatureLevel = 17
