package katakv

// FeatureLevel is the version of the formats and messages that all nodes of a cluster understand. The cluster map holds
// the cluster's level, which rises once all nodes support a higher one, and never falls. The package
// internal/base/feature lists the features above the minimum.
type FeatureLevel uint32

// MaxFeatureLevel is the highest level that this program supports.
const MaxFeatureLevel FeatureLevel = 17

// MinFeatureLevel is the lowest level at which this program serves data: that of the previous release, from which a
// cluster upgrades node by node. A cluster with a lower level is raised once all its nodes run this program.
const MinFeatureLevel FeatureLevel = 16
